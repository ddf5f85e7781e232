use super::*;

const CONFIGURATION: &str = include_str!("../../../tests/data/at-rest/encryption.yaml");

/// Key in etcd, UID and stored bytes of one object for each provider.
fn stored() -> [(&'static [u8], &'static str, Vec<u8>); 3] {
    let mut words = include_str!("../../../tests/data/at-rest/values.txt").split_whitespace();
    let mut next = || words.next().unwrap();
    std::array::from_fn(|_| (next().as_bytes(), next(), STANDARD.decode(next()).unwrap()))
}

#[test]
fn what_an_api_server_stored_is_read_however_the_file_was_saved() {
    for text in [CONFIGURATION.to_owned(), format!("\u{feff}---\n{CONFIGURATION}---\n").replace('\n', "\r\n")] {
        let keys = AtRestKeys::parse(text.as_bytes()).unwrap();
        for (path, uid, value) in stored() {
            assert_eq!(read_object(&keys.decrypt(path, &value).unwrap()).unwrap().uid.as_deref(), Some(uid));
        }
    }
}

#[test]
fn no_other_key_of_the_same_name_reads_it() {
    for number in 0..1000 {
        let keys = AtRestKeys::parse(CONFIGURATION.replace("secret: MDEy", &format!("secret: {number:04}")).as_bytes())
            .unwrap();
        for (path, _, value) in stored() {
            assert!(
                matches!(keys.decrypt(path, &value), Err(DecryptError::NoKey(label)) if label.ends_with(":v1:key1"))
            );
        }
    }
}

#[test]
fn a_value_that_is_cut_off_is_not_read() {
    let keys = AtRestKeys::parse(CONFIGURATION.as_bytes()).unwrap();
    for (path, _, value) in stored() {
        assert!(("k8s:enc:".len()..value.len()).all(|length| keys.decrypt(path, &value[..length]).is_err()));
    }
}

#[test]
fn a_kms_is_known_by_its_name_and_no_error_repeats_the_file() {
    let keys = AtRestKeys::parse(b"resources: [{providers: [{kms: {name: vault}}]}]").unwrap();
    assert_eq!(keys.decrypt(b"", b"k8s:enc:kms:v2:vault:x"), Err(DecryptError::Kms("vault".into())));
    assert_eq!(keys.decrypt(b"", b"k8s:enc:kms:v2:other:x"), Err(DecryptError::NoKey("kms:v2:other".into())));
    assert!(!AtRestKeys::parse(b"resources: hush").err().unwrap().contains("hush"));
}
