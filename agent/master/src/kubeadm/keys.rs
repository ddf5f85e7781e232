//! Whether a master's private keys are those of its certificates and tokens. Pure; no error repeats a key.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sha2::{Digest, Sha256};

use super::files::HostFiles;
use super::master::{AUTHORITIES, KubeadmMaster};

/// kubeadm signs with the first certificate of a CA's file, which holds two while the CA is rotated.
pub fn check_authorities(master: &KubeadmMaster, files: &HostFiles) -> Result<(), String> {
    for name in AUTHORITIES {
        let [certificate, key] = ["crt", "key"].map(|ending| master.pki.join(format!("{name}.{ending}")));
        let certified = files.get(&certificate).map(|file| certified_keys(&file.content)).unwrap_or_default();
        if certified.first() != Some(&public_key(files, &key)?) {
            return Err(format!(
                "{} is not the key of the first certificate in {}, so kubeadm cannot issue certificates with them",
                key.display(),
                certificate.display()
            ));
        }
    }
    Ok(())
}

/// The `kid` of the tokens that the API server signs (kubernetes, pkg/serviceaccount, `keyIDFromPublicKey`).
pub fn signing_key_id(master: &KubeadmMaster, files: &HostFiles) -> Result<String, String> {
    let path = master.api_server.host_path_of("service-account-signing-key-file");
    let key = public_key(files, &path.unwrap_or_else(|| master.pki.join("sa.key")))?;
    Ok(URL_SAFE_NO_PAD.encode(Sha256::digest(key)))
}

/// The public keys of the certificates in a PEM file, as SubjectPublicKeyInfo.
pub fn certified_keys(pem: &[u8]) -> Vec<Vec<u8>> {
    let key_of =
        |der: CertificateDer<'_>| Some(x509_parser::parse_x509_certificate(&der).ok()?.1.public_key().raw.to_vec());
    CertificateDer::pem_slice_iter(pem).map_while(Result::ok).filter_map(key_of).collect()
}

fn public_key(files: &HostFiles, path: &Path) -> Result<Vec<u8>, String> {
    let private = files.get(path).and_then(|file| PrivateKeyDer::from_pem_slice(&file.content).ok());
    let public = private.and_then(|key| Some(any_supported_type(&key).ok()?.public_key()?.to_vec()));
    public.ok_or_else(|| {
        format!(
            "{} is not a supported PEM-encoded private key (RSA of 2048 to 4096 bits, P-256, P-384)",
            path.display()
        )
    })
}
