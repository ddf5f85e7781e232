//! A location described in a file: the YAML of an EtcdBackupLocation, with its Secret and ConfigMap in the same file,
//! or files in place of them.
//!
//! Reads the file and those it names; opens the store, asks it nothing.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use lifeboat_crds::reference::{KeySelector, ObjectName};
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupLocationSpec};
use lifeboat_storage::{AzureKeys, DirectoryStore, GcsKey, ObjectStore, S3Credentials, StoreError};
use serde::de::DeserializeOwned;
use serde_norway::Value;
use zeroize::Zeroizing;

use super::documents::{decode_text, kind_of, name_of, namespace_of, parse_objects};
use crate::location::bucket::{BucketKeys, LocationBucket};
use crate::location::{LocationError, StoreAccess, certificates_of, parse_keys};

/// Keys of the store from the environment.
#[derive(clap::Args)]
pub struct StoreKeyArguments {
    #[arg(long, env = "AWS_ACCESS_KEY_ID", hide = true, hide_env_values = true)]
    aws_access_key_id: Option<String>,
    #[arg(long, env = "AWS_SECRET_ACCESS_KEY", hide = true, hide_env_values = true)]
    aws_secret_access_key: Option<String>,
    #[arg(long, env = "AWS_SESSION_TOKEN", hide = true, hide_env_values = true)]
    aws_session_token: Option<String>,
    #[arg(long, env = "AZURE_STORAGE_ACCOUNT", hide = true, hide_env_values = true)]
    azure_storage_account: Option<String>,
    #[arg(long, env = "AZURE_STORAGE_KEY", hide = true, hide_env_values = true)]
    azure_storage_key: Option<String>,
    #[arg(long, env = "AZURE_STORAGE_SAS_TOKEN", hide = true, hide_env_values = true)]
    azure_storage_sas_token: Option<String>,
    #[arg(long, env = "AZURE_STORAGE_CONNECTION_STRING", hide = true, hide_env_values = true)]
    azure_storage_connection_string: Option<String>,
    #[arg(long, env = "AZURE_TENANT_ID", hide = true, hide_env_values = true)]
    azure_tenant_id: Option<String>,
    #[arg(long, env = "AZURE_CLIENT_ID", hide = true, hide_env_values = true)]
    azure_client_id: Option<String>,
    #[arg(long, env = "AZURE_CLIENT_SECRET", hide = true, hide_env_values = true)]
    azure_client_secret: Option<String>,
    #[arg(long, env = "GOOGLE_APPLICATION_CREDENTIALS", hide = true, hide_env_values = true)]
    google_application_credentials: Option<String>,
}

impl StoreKeyArguments {
    /// None: those of the location's file are all there is.
    pub const fn none() -> Self {
        Self {
            aws_access_key_id: None,
            aws_secret_access_key: None,
            aws_session_token: None,
            azure_storage_account: None,
            azure_storage_key: None,
            azure_storage_sas_token: None,
            azure_storage_connection_string: None,
            azure_tenant_id: None,
            azure_client_id: None,
            azure_client_secret: None,
            google_application_credentials: None,
        }
    }

    /// Those for a bucket, if there are any.
    fn of(&self, bucket: LocationBucket<'_>) -> Result<Option<BucketKeys>, LocationFileError> {
        match bucket {
            LocationBucket::S3(_) => Ok(self.aws().map(BucketKeys::S3)),
            LocationBucket::Azure(_) => {
                let azure = [
                    ("AZURE_STORAGE_ACCOUNT", &self.azure_storage_account),
                    ("AZURE_STORAGE_KEY", &self.azure_storage_key),
                    ("AZURE_STORAGE_SAS_TOKEN", &self.azure_storage_sas_token),
                    ("AZURE_STORAGE_CONNECTION_STRING", &self.azure_storage_connection_string),
                    ("AZURE_TENANT_ID", &self.azure_tenant_id),
                    ("AZURE_CLIENT_ID", &self.azure_client_id),
                    ("AZURE_CLIENT_SECRET", &self.azure_client_secret),
                ];
                let entries = azure.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?)));
                match AzureKeys::read(entries) {
                    Ok(keys) => Ok(Some(BucketKeys::Azure(keys))),
                    Err(StoreError::CredentialsMissing { .. }) => Ok(None),
                    Err(error) => {
                        Err(LocationFileError::Keys { path: "the environment".into(), words: error.to_string() })
                    }
                }
            }
            LocationBucket::Gcs(_) => {
                let path = self.google_application_credentials.as_ref().filter(|path| !path.is_empty());
                path.map(|path| read_keys(bucket, Path::new(path))).transpose()
            }
        }
    }

    fn aws(&self) -> Option<S3Credentials> {
        Some(S3Credentials {
            access_key_id: self.aws_access_key_id.clone()?,
            secret_access_key: self.aws_secret_access_key.clone()?,
            session_token: self.aws_session_token.clone().filter(|token| !token.is_empty()),
        })
    }
}

/// The keys in a file, as the store's own tools have it.
fn read_keys(bucket: LocationBucket<'_>, path: &Path) -> Result<BucketKeys, LocationFileError> {
    let text = Zeroizing::new(read(path)?);
    let unfit = |error: StoreError| LocationFileError::Keys { path: path.to_owned(), words: error.to_string() };
    match bucket {
        LocationBucket::S3(_) => parse_credentials(path, &text).map(BucketKeys::S3),
        LocationBucket::Azure(_) => AzureKeys::parse(&text).map(BucketKeys::Azure).map_err(unfit),
        LocationBucket::Gcs(_) => GcsKey::parse(&text).map(BucketKeys::Gcs).map_err(unfit),
    }
}

impl std::fmt::Debug for StoreKeyArguments {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StoreKeys(redacted)")
    }
}

/// Why a location's file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LocationFileError {
    /// A file cannot be read.
    #[error("{path} cannot be read: {source}", path = .path.display())]
    Unreadable {
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// It is not what it should be.
    #[error("{path} is not the YAML of an EtcdBackupLocation: {words}", path = .path.display())]
    NotALocation {
        path: PathBuf,
        /// What is wrong.
        words: String,
    },
    /// It describes several.
    #[error("{path} describes several locations: pass --location-name with one of {names}", path = .path.display())]
    Several {
        path: PathBuf,
        /// What they are called.
        names: String,
    },
    /// It describes others.
    #[error("{path} has no location named {wanted:?}; locations in this file: {names}", path = .path.display())]
    NoSuchName { path: PathBuf, wanted: String, names: String },
    #[error(
        "{root} (spec.directory.path in {path}) is not a directory on this machine: check that it is mounted",
        root = .root.display(),
        path = .path.display()
    )]
    NoDirectory {
        /// The location's file.
        path: PathBuf,
        /// What it names.
        root: PathBuf,
    },
    /// No keys for the store.
    #[error(
        "no credentials for the store: set {variables}, or save the credentials in a file and set \
         spec.{field}.credentialsFile in {path} to that file, or add the Secret to the location file (the Secret is \
         not read from the API server)",
        path = .path.display()
    )]
    NoKeys {
        /// The location's file.
        path: PathBuf,
        /// The part of its spec that describes the store.
        field: &'static str,
        /// What the store's own tools read.
        variables: &'static str,
    },
    /// The file with the keys is none, or cannot be used.
    #[error("{path}: {words}", path = .path.display())]
    Keys {
        path: PathBuf,
        /// What is wrong with it.
        words: String,
    },
    /// No certificate of the store.
    #[error(
        "the store's CA is in a ConfigMap (spec.{field}.caBundleRef of {path}), which cannot be read without an API \
         server: add the ConfigMap to the location file, set spec.{field}.caBundleFile to a PEM file, or remove \
         caBundleRef if this machine already trusts the store",
        path = .path.display()
    )]
    NoCa {
        /// The location's file.
        path: PathBuf,
        /// The part of its spec that describes the store.
        field: &'static str,
    },
    /// The file with the keys lacks one.
    #[error("{path} has no line {key}=…", path = .path.display())]
    NoKey {
        path: PathBuf,
        /// What is missing.
        key: &'static str,
    },
}

/// A location as its file describes it.
#[derive(Debug)]
pub struct LocationFile {
    path: PathBuf,
    name: Option<String>,
    spec: EtcdBackupLocationSpec,
    credentials_file: Option<PathBuf>,
    ca_bundle_file: Option<PathBuf>,
    directory: Option<PathBuf>,
    /// Keys of the Secret, and certificates of the ConfigMap, that the same file holds.
    secret: Option<BucketKeys>,
    config_map: Option<String>,
}

const KIND: &str = "EtcdBackupLocation";

impl LocationFile {
    /// Reads a file that describes one location. Blocking, a few small files.
    pub fn read(path: &Path) -> Result<Self, LocationFileError> {
        Self::read_named(path, None)
    }

    /// The same, of several the one of that name.
    pub fn read_named(path: &Path, wanted: Option<&str>) -> Result<Self, LocationFileError> {
        let objects = read_objects(path)?;
        let locations = locations_in(path, &objects)?;
        let names = || {
            let names: Vec<&str> = locations.iter().map(|location| name_of(location).unwrap_or("(no name)")).collect();
            names.join(", ")
        };
        let meant: Vec<&Value> =
            locations.iter().copied().filter(|found| wanted.is_none() || name_of(found) == wanted).collect();
        match (meant.as_slice(), wanted) {
            ([only], _) => Self::of(path, only, &objects),
            ([], Some(wanted)) => {
                Err(LocationFileError::NoSuchName { path: path.to_owned(), wanted: wanted.to_owned(), names: names() })
            }
            (_, None) => Err(LocationFileError::Several { path: path.to_owned(), names: names() }),
            (_, Some(wanted)) => Err(LocationFileError::NotALocation {
                path: path.to_owned(),
                words: format!("it describes {wanted:?} more than once"),
            }),
        }
    }

    /// Reads every location that a file describes.
    pub fn read_all(path: &Path) -> Result<Vec<Self>, LocationFileError> {
        let objects = read_objects(path)?;
        locations_in(path, &objects)?.into_iter().map(|location| Self::of(path, location, &objects)).collect()
    }

    fn of(path: &Path, location: &Value, objects: &[Value]) -> Result<Self, LocationFileError> {
        let wrong = |words: String| LocationFileError::NotALocation { path: path.to_owned(), words };
        let name = name_of(location).map(str::to_owned);
        let mut spec = location.get("spec").cloned().ok_or_else(|| wrong("it has no spec".to_owned()))?;
        remove_nulls(&mut spec);
        let beside = |file: String| path.parent().unwrap_or(Path::new("")).join(file);
        let mut take_of_bucket =
            |field: &str| ["s3", "azure", "gcs"].iter().find_map(|kind| take(&mut spec, kind, field)).map(beside);
        let credentials_file = take_of_bucket("credentialsFile");
        let ca_bundle_file = take_of_bucket("caBundleFile");
        let directory = take(&mut spec, "directory", "path").map(beside);
        let mut unknown = Vec::new();
        let spec: EtcdBackupLocationSpec =
            serde_ignored::deserialize(spec, |field| unknown.push(format!("spec.{field}").replace(".?", "")))
                .map_err(|error: serde_norway::Error| wrong(error.to_string()))?;
        // A typo would be another place, or another way into it, without a word.
        if !unknown.is_empty() {
            return Err(wrong(format!("unknown field {}: check the spelling", unknown.join(", "))));
        }
        let bucket = LocationBucket::of(&spec);
        if bucket.is_none() && (spec.directory.is_none() || spec.provider() != "Directory") {
            return Err(wrong("set exactly one of s3, azure, gcs, directory".to_owned()));
        }
        if spec.directory.is_some() && directory.is_none() {
            return Err(wrong("set spec.directory.path to where the directory is mounted on this machine".to_owned()));
        }
        let (mut secret, mut config_map) = (None, None);
        if let Some(bucket) = bucket
            && let Some(ObjectName { name }) = bucket.credentials_secret_ref()
            && credentials_file.is_none()
            && let Some(found) = find::<Secret>(objects, location, "Secret", name).map_err(wrong)?
        {
            secret = Some(bucket.read_secret(name, &found).map_err(|error| wrong(error.to_string()))?);
        }
        if let Some(KeySelector { name, key }) = bucket.and_then(|bucket| bucket.ca_bundle_ref())
            && ca_bundle_file.is_none()
            && let Some(found) = find::<ConfigMap>(objects, location, "ConfigMap", name).map_err(wrong)?
        {
            config_map = certificates_of(&found, key).map(|ca| String::from_utf8_lossy(&ca).into_owned());
        }
        let path = path.to_owned();
        Ok(Self { path, name, spec, credentials_file, ca_bundle_file, directory, secret, config_map })
    }

    /// What is odd about where it leads, in words: a blank that nobody sees is a part of the name.
    pub fn whitespace_warning(&self) -> Option<String> {
        let bucket =
            LocationBucket::of(&self.spec).map(|bucket| (format!("spec.{}.prefix", bucket.field()), bucket.prefix()));
        let directory = self.spec.directory.as_ref();
        let directory = directory.map(|place| ("spec.directory.subPath".to_owned(), place.sub_path.as_str()));
        let (field, value) = bucket.or(directory)?;
        let path = self.path.display();
        (value.trim() != value).then(|| {
            format!(
                "{field} of {path} is {value:?}, which starts or ends with whitespace: change it to {:?}",
                value.trim()
            )
        })
    }

    /// The object, as an API server would hold it; one without a name has that of its file.
    pub fn location(&self) -> EtcdBackupLocation {
        let stem = || self.path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        EtcdBackupLocation::new(&self.name.clone().unwrap_or_else(stem), self.spec.clone())
    }

    pub fn name(&self) -> String {
        self.location().metadata.name.unwrap_or_default()
    }

    /// Opens the store.
    pub async fn open(&self, keys: &StoreKeyArguments) -> Result<Arc<dyn ObjectStore>, super::ArchiveError> {
        match &self.directory {
            Some(root) if !root.is_dir() => {
                Err(LocationFileError::NoDirectory { path: self.path.clone(), root: root.clone() }.into())
            }
            Some(_) | None => self.open_unchecked(keys).await,
        }
    }

    /// The same, also where a directory is not there at present: then each use fails until it is.
    pub async fn open_unchecked(&self, keys: &StoreKeyArguments) -> Result<Arc<dyn ObjectStore>, super::ArchiveError> {
        let Self { spec, directory, .. } = self;
        match (LocationBucket::of(spec), &spec.directory, directory) {
            (Some(bucket), _, _) => {
                let (keys, ca) = (self.keys(bucket, keys)?, self.ca()?);
                Ok(bucket.connect(keys, ca).await?)
            }
            (None, Some(described), Some(root)) => {
                let sub_path = Some(described.sub_path.as_str()).filter(|path| !path.is_empty());
                let root = std::path::absolute(root)
                    .map_err(|source| LocationFileError::Unreadable { path: root.clone(), source })?;
                Ok(Arc::new(DirectoryStore::new(&described.mount, root, sub_path)?))
            }
            (None, _, _) => Err(LocationError::NotUnderstood.into()),
        }
    }

    /// Where its directory is on this machine.
    pub const fn directory(&self) -> Option<&PathBuf> {
        self.directory.as_ref()
    }

    /// Whether another file describes the same place, by whatever name and keys.
    pub fn is_same_place(&self, other: &Self) -> bool {
        let place = |file: &Self| {
            let bucket =
                LocationBucket::of(&file.spec).map(|bucket| bucket.place().map(|part| part.map(str::to_owned)));
            let root = file.directory.as_ref().and_then(|root| std::path::absolute(root).ok());
            (bucket, root, file.spec.directory.as_ref().map(|directory| directory.sub_path.clone()))
        };
        place(self) == place(other)
    }

    /// The same location in files that need nothing else. The first is the location's own.
    pub fn portable_files(&self, keys: &StoreKeyArguments) -> Result<Vec<PortableFile>, LocationFileError> {
        let Self { path, spec, directory, .. } = self;
        let keys = match LocationBucket::of(spec) {
            Some(bucket) => self.keys(bucket, keys)?,
            None => None,
        };
        let ca = self.ca()?;
        let absolute = |root: &PathBuf| {
            std::path::absolute(root).map_err(|source| LocationFileError::Unreadable { path: root.clone(), source })
        };
        let directory = directory.as_ref().map(absolute).transpose()?;
        let reach = StoreAccess { keys, ca, directory };
        portable_files(&self.location(), &reach)
            .map_err(|error| LocationFileError::NotALocation { path: path.clone(), words: error.to_string() })
    }

    /// The certificates that the store is known by, where the location names any.
    pub fn ca(&self) -> Result<Option<String>, LocationFileError> {
        let needing = LocationBucket::of(&self.spec).filter(|bucket| bucket.ca_bundle_ref().is_some());
        match (&self.ca_bundle_file, &self.config_map) {
            (Some(path), _) => read(path).map(Some),
            (None, Some(ca)) => Ok(Some(ca.clone())),
            (None, None) => match needing {
                Some(bucket) => Err(LocationFileError::NoCa { path: self.path.clone(), field: bucket.field() }),
                None => Ok(None),
            },
        }
    }

    /// Keys from the file that the location names, else from the Secret beside it, else from the environment, else
    /// whatever the SDK finds (an instance role), unless the location is one with a Secret: a role would then be
    /// somebody else.
    fn keys(
        &self,
        bucket: LocationBucket<'_>,
        keys: &StoreKeyArguments,
    ) -> Result<Option<BucketKeys>, LocationFileError> {
        if let Some(path) = &self.credentials_file {
            return read_keys(bucket, path).map(Some);
        }
        if let Some(secret) = &self.secret {
            return Ok(Some(secret.clone()));
        }
        match keys.of(bucket)? {
            Some(keys) => Ok(Some(keys)),
            None if bucket.credentials_secret_ref().is_some() => Err(LocationFileError::NoKeys {
                path: self.path.clone(),
                field: bucket.field(),
                variables: bucket.variables(),
            }),
            None => Ok(None),
        }
    }
}

/// A file's name, and what is to be in it.
pub type PortableFile = (&'static str, Zeroizing<String>);

/// A location in files that [`LocationFile::read`] needs nothing else beside. The first is the location's own.
pub fn portable_files(
    location: &EtcdBackupLocation,
    reach: &StoreAccess,
) -> Result<Vec<PortableFile>, serde_norway::Error> {
    let StoreAccess { keys, ca, directory } = reach;
    let kind = LocationBucket::of(&location.spec).map_or("directory", |bucket| bucket.field());
    let mut bare =
        EtcdBackupLocation::new(location.metadata.name.as_deref().unwrap_or_default(), location.spec.clone());
    bare.metadata.annotations = None;
    let mut document = serde_norway::to_value(&bare)?;
    let mut files = Vec::new();
    let mut part = |name: &str, field: &str, value: String| {
        let spec = document.get_mut("spec").and_then(|spec| spec.get_mut(name)).and_then(Value::as_mapping_mut);
        if let Some(mapping) = spec {
            mapping.insert(field.into(), value.into());
        }
    };
    if let Some(keys) = keys {
        files.push(("keys", keys.to_text()));
        part(kind, "credentialsFile", "keys".to_owned());
    }
    if let Some(ca) = ca {
        files.push(("ca.pem", Zeroizing::new(ca.clone())));
        part(kind, "caBundleFile", "ca.pem".to_owned());
    }
    if let Some(root) = directory {
        part("directory", "path", root.to_string_lossy().into_owned());
    }
    let text = serde_norway::to_string(&document)?;
    files.insert(0, ("location.yaml", Zeroizing::new(text)));
    Ok(files)
}

fn read_objects(path: &Path) -> Result<Vec<Value>, LocationFileError> {
    let wrong = |words: String| LocationFileError::NotALocation { path: path.to_owned(), words };
    let example = if path.is_dir() {
        Some(format!("directory: {{mount: nfs, path: {}}}", path.display()))
    } else {
        path.to_str().and_then(|path| path.strip_prefix("s3:/")).map(|_| "s3: {bucket: …, prefix: …}".to_owned())
    };
    if let Some(example) = example {
        return Err(wrong(format!(
            "create a location file that contains `spec: {{{example}}}`, and pass the path of that file"
        )));
    }
    let bytes =
        std::fs::read(path).map_err(|source| LocationFileError::Unreadable { path: path.to_owned(), source })?;
    parse_objects(&bytes).map_err(wrong)
}

/// The locations among what a file holds, at least one; people leave the kind out.
fn locations_in<'o>(path: &Path, objects: &'o [Value]) -> Result<Vec<&'o Value>, LocationFileError> {
    let is_location = |object: &&Value| kind_of(object).map_or(object.get("spec").is_some(), |kind| kind == KIND);
    let locations: Vec<&Value> = objects.iter().filter(is_location).collect();
    if !locations.is_empty() {
        return Ok(locations);
    }
    let mut kinds: Vec<&str> = objects.iter().filter_map(kind_of).collect();
    kinds.dedup();
    let words = match kinds.as_slice() {
        [] => "it has neither kind nor spec".to_owned(),
        kinds => format!("it contains only {}", kinds.join(", ")),
    };
    Err(LocationFileError::NotALocation { path: path.to_owned(), words })
}

/// The object of that kind and name that a location means, if the file holds it: one of its own namespace, and of
/// several the last, as they would be applied.
fn find<K: DeserializeOwned>(objects: &[Value], location: &Value, kind: &str, name: &str) -> Result<Option<K>, String> {
    let own = namespace_of(location);
    let is_near = |object: &Value| own.zip(namespace_of(object)).is_none_or(|(own, other)| own == other);
    let is_meant = |object: &&Value| kind_of(object) == Some(kind) && name_of(object) == Some(name) && is_near(object);
    let Some(found) = objects.iter().rfind(is_meant) else { return Ok(None) };
    if found.get("sops").is_some() {
        return Err(format!("{kind} {name:?} in it is encrypted: decrypt the file first with `sops --decrypt`"));
    }
    let read = serde_norway::from_value(found.clone());
    read.map(Some).map_err(|error| format!("{kind} {name:?} in it cannot be read: {error}"))
}

/// Takes out what is said to be nothing, as an API server does: what has a default gets that.
fn remove_nulls(value: &mut Value) {
    if let Some(fields) = value.as_mapping_mut() {
        fields.retain(|_, field| !field.is_null());
        fields.iter_mut().for_each(|(_, field)| remove_nulls(field));
    }
}

fn read(path: &Path) -> Result<String, LocationFileError> {
    let unreadable = |source| LocationFileError::Unreadable { path: path.to_owned(), source };
    let bytes = std::fs::read(path).map_err(unreadable)?;
    decode_text(&bytes).map_err(|words| unreadable(io::Error::other(words)))
}

/// Takes a text out of a part of the spec: fields that only a file has.
fn take(spec: &mut Value, part: &str, field: &str) -> Option<String> {
    let mapping = spec.get_mut(part)?.as_mapping_mut()?;
    mapping.remove(field)?.as_str().map(str::to_owned)
}

/// Keys in a file, by whichever tool it was written.
fn parse_credentials(path: &Path, text: &str) -> Result<S3Credentials, LocationFileError> {
    parse_keys(text).map_err(|key| LocationFileError::NoKey { path: path.to_owned(), key })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(text: &str) -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("location.yaml");
        std::fs::write(&path, text).unwrap();
        (dir, path)
    }

    const NO_KEYS: StoreKeyArguments = StoreKeyArguments::none();

    #[test]
    fn a_place_is_the_same_whatever_it_is_called_and_opened_with() {
        let read = |text: &str| {
            let (_dir, path) = written(text);
            LocationFile::read(&path).unwrap()
        };
        let bucket = read("metadata: {name: a}\nspec: {s3: {bucket: backups, prefix: prod}}");
        assert!(bucket.is_same_place(&read("spec: {s3: {bucket: backups, prefix: prod, credentialsFile: keys}}")));
        assert!(!bucket.is_same_place(&read("spec: {s3: {bucket: backups, prefix: test}}")));
        let directory = read("spec: {directory: {mount: nfs, path: /srv/backups}}");
        assert!(directory.is_same_place(&read("spec: {directory: {mount: usb, path: /srv/backups}}")));
        assert!(!directory.is_same_place(&bucket));
        assert!(!directory.is_same_place(&read("spec: {directory: {mount: nfs, path: /srv/other}}")));
    }

    #[tokio::test]
    async fn a_portable_copy_opens_the_same_store_with_nothing_beside_it() {
        let text = "metadata: {name: offsite}\nspec: {s3: {bucket: etcd-backups, prefix: prod, endpoint: \
                    'https://s3.example', credentialsSecretRef: {name: s}}}";
        let (_dir, path) = written(text);
        let from_environment = StoreKeyArguments {
            aws_access_key_id: Some("a".into()),
            aws_secret_access_key: Some("b".into()),
            aws_session_token: Some("c".into()),
            ..StoreKeyArguments::none()
        };
        let copy = tempfile::tempdir().unwrap();
        for (name, text) in LocationFile::read(&path).unwrap().portable_files(&from_environment).unwrap() {
            std::fs::write(copy.path().join(name), text.as_bytes()).unwrap();
        }
        let read = LocationFile::read(&copy.path().join("location.yaml")).unwrap();
        assert_eq!(read.location().metadata.name.as_deref(), Some("offsite"));
        assert_eq!(read.open(&NO_KEYS).await.unwrap().describe(), "s3://etcd-backups/prod");
        let keys = std::fs::read_to_string(copy.path().join("keys")).unwrap();
        assert_eq!(keys, "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\nAWS_SESSION_TOKEN=c\n");
    }

    #[tokio::test]
    async fn the_object_from_git_becomes_a_store_with_files_in_place_of_secrets() {
        let text = "apiVersion: etcd.lifeboat.dev/v1alpha1\nkind: EtcdBackupLocation\nmetadata: {name: \
                    offsite}\nspec:\n  s3: {bucket: etcd-backups, prefix: prod, endpoint: 'https://s3.example', \
                    credentialsSecretRef: {name: s}, credentialsFile: keys}\n";
        let (dir, path) = written(text);
        std::fs::write(dir.path().join("keys"), "# mine\nexport AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=\"b\"\n")
            .unwrap();
        let store = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap();
        assert_eq!(store.describe(), "s3://etcd-backups/prod");
        std::fs::write(dir.path().join("keys"), "AWS_ACCESS_KEY_ID=a\n").unwrap();
        let error = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap_err();
        assert!(error.to_string().contains("AWS_SECRET_ACCESS_KEY"), "{error}");
    }

    /// As an executor of a restore finds them on its host.
    #[tokio::test]
    async fn portable_copies_of_clouds_open_the_same_store() {
        let google = concat!(
            r#"{"type": "external_account", "audience": "a", "subject_token_type": "t", "token_url": "#,
            r#""https://sts.example", "credential_source": {"file": "/nowhere"}}"#
        );
        for (spec, keys, place) in [
            (
                "azure: {account: backups, container: etcd, credentialsFile: mine, credentialsSecretRef: {name: s}}",
                "AZURE_STORAGE_KEY=aHVzaA==\n",
                "https://backups.blob.core.windows.net/etcd",
            ),
            ("gcs: {bucket: etcd-backups, prefix: prod, credentialsFile: mine}", google, "gs://etcd-backups/prod"),
        ] {
            let (dir, path) = written(&format!("metadata: {{name: offsite}}\nspec: {{{spec}}}"));
            assert!(LocationFile::read(&path).unwrap().portable_files(&NO_KEYS).is_err(), "the file is looked at");
            std::fs::write(dir.path().join("mine"), keys).unwrap();
            let copy = tempfile::tempdir().unwrap();
            for (name, text) in LocationFile::read(&path).unwrap().portable_files(&NO_KEYS).unwrap() {
                std::fs::write(copy.path().join(name), text.as_bytes()).unwrap();
            }
            let read = LocationFile::read(&copy.path().join("location.yaml")).unwrap();
            assert_eq!(read.open(&NO_KEYS).await.unwrap().describe(), place);
        }
        let (_dir, path) = written("spec: {azure: {container: etcd, credentialsSecretRef: {name: s}}}");
        let error = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap_err();
        assert!(error.to_string().contains("spec.azure.credentialsFile") && error.exit_code() == 4, "{error}");
    }

    #[test]
    fn keys_are_read_as_people_have_them() {
        let own = "aws_access_key_id = a\naws_secret_access_key = b\n";
        for (text, is_read) in [
            ("\u{feff}AWS_ACCESS_KEY_ID=a\r\nAWS_SECRET_ACCESS_KEY=b\r\n".to_owned(), true),
            (format!("[default]\n{own}"), true),
            (format!("# mine\n[prod]\n{own}"), true),
            (format!("[test]\naws_access_key_id = x\n\n[default]\n{own}[other]\naws_access_key_id = y\n"), true),
            (format!("[test]\n{own}[prod]\n{own}"), false),
        ] {
            let (_dir, path) = written(&text);
            let read = read(&path).and_then(|text| parse_credentials(&path, &text));
            let keys = read.map(|keys| (keys.access_key_id, keys.secret_access_key));
            assert_eq!(keys.ok(), is_read.then(|| ("a".to_owned(), "b".to_owned())), "{text}");
        }
    }

    #[tokio::test]
    async fn a_secret_cannot_be_read_and_the_way_out_is_told() {
        let (_dir, path) = written(
            "spec: {s3: {bucket: etcd-backups, endpoint: 'https://s3.example', credentialsSecretRef: {name: s}}}",
        );
        let error = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap_err();
        assert!(error.to_string().contains("credentialsFile") && error.exit_code() == 4, "{error}");
    }

    /// As `kubectl get etcdbl -o yaml` writes it.
    #[tokio::test]
    async fn a_ca_in_a_configmap_cannot_be_read_and_the_way_out_is_told() {
        let s3 = "bucket: etcd-backups, endpoint: 'https://s3.example', caBundleRef: {name: ca, key: ca.crt}";
        let (dir, path) = written(&format!("spec: {{s3: {{{s3}}}}}"));
        let error = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap_err();
        assert!(error.to_string().contains("spec.s3.caBundleFile") && error.exit_code() == 4, "{error}");
        assert!(LocationFile::read(&path).unwrap().portable_files(&NO_KEYS).is_err());
        std::fs::write(dir.path().join("ca.pem"), "none").unwrap();
        std::fs::write(&path, format!("spec: {{s3: {{{s3}, caBundleFile: ca.pem}}}}")).unwrap();
        let error = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap_err().to_string();
        assert!(!error.contains("ConfigMap"), "the file is looked at: {error}");
    }

    #[test]
    fn a_field_that_no_location_has_is_refused() {
        for (text, field) in [
            ("spec: {s3: {bucket: etcd-backups, prefx: demo}}", "spec.s3.prefx"),
            ("spec: {s3: {bucket: etcd-backups}, acessMode: ReadOnly}", "spec.acessMode"),
            ("spec: {directory: {mount: nfs, path: /x, subpath: y}}", "spec.directory.subpath"),
        ] {
            let (_dir, path) = written(text);
            let error = LocationFile::read(&path).unwrap_err().to_string();
            assert!(error.contains(&format!("unknown field {field}")), "{error}");
        }
        // What the API server adds is no typo.
        let (_dir, path) = written(
            "apiVersion: etcd.lifeboat.dev/v1alpha1\nkind: EtcdBackupLocation\nmetadata: {name: offsite, uid: u}\n\
             spec: {accessMode: ReadWrite, s3: {bucket: etcd-backups, forcePathStyle: true}}\nstatus: {provider: S3}",
        );
        assert!(LocationFile::read(&path).is_ok());
    }

    #[tokio::test]
    async fn a_directory_needs_its_place_on_this_machine() {
        let (dir, path) = written("spec: {directory: {mount: nfs, subPath: etcd}}");
        let error = LocationFile::read(&path).unwrap_err();
        assert!(error.to_string().contains("spec.directory.path"), "{error}");
        std::fs::write(&path, "spec: {directory: {mount: nfs, subPath: etcd, path: shelf}}").unwrap();
        std::fs::create_dir(dir.path().join("shelf")).unwrap();
        assert!(LocationFile::read(&path).unwrap().open(&NO_KEYS).await.is_ok());
        std::fs::remove_dir(dir.path().join("shelf")).unwrap();
        let error = LocationFile::read(&path).unwrap().open(&NO_KEYS).await.unwrap_err();
        assert!(error.to_string().contains("check that it is mounted") && error.exit_code() == 4, "{error}");
    }

    #[test]
    fn a_list_as_kubectl_writes_it_is_read() {
        let (_dir, path) = written(
            "kind: List\nitems: [{kind: Secret}, {kind: EtcdBackupLocation, spec: {s3: {bucket: etcd-backups}}}]",
        );
        assert!(LocationFile::read(&path).is_ok());
    }

    #[test]
    fn of_several_locations_one_is_to_be_named() {
        let item = |name: &str| {
            format!("{{kind: EtcdBackupLocation, metadata: {{name: {name}}}, spec: {{s3: {{bucket: {name}}}}}}}")
        };
        let (_dir, path) = written(&format!("kind: List\nitems: [{}, {}]", item("offsite"), item("onsite")));
        let error = LocationFile::read(&path).unwrap_err();
        assert!(error.to_string().ends_with("pass --location-name with one of offsite, onsite"), "{error}");
        assert_eq!(crate::archives::ArchiveError::from(error).exit_code(), 4);
        assert_eq!(LocationFile::read_named(&path, Some("onsite")).unwrap().name(), "onsite");
        let error = LocationFile::read_named(&path, Some("nosuch")).unwrap_err().to_string();
        assert!(error.ends_with("no location named \"nosuch\"; locations in this file: offsite, onsite"), "{error}");
        assert_eq!(LocationFile::read_all(&path).unwrap().len(), 2);
    }

    /// As the README has it, in one file with the schedule.
    #[tokio::test]
    async fn keys_and_ca_come_from_the_secret_and_the_configmap_of_the_same_file() {
        let location = "kind: EtcdBackupLocation\nmetadata: {name: offsite}\nspec: {s3: {bucket: etcd-backups, \
                        endpoint: 'https://s3.example', credentialsSecretRef: {name: offsite}, \
                        caBundleRef: {name: ca, key: ca.crt}}}\n";
        let others = "---\nkind: ConfigMap\nmetadata: {name: ca}\ndata: {ca.crt: PEM}\n---\n\
                      kind: EtcdBackupSchedule\nspec: {}\n---\n";
        for (data, is_whole) in [
            ("stringData: {AWS_ACCESS_KEY_ID: a, AWS_SECRET_ACCESS_KEY: b}", true),
            ("data: {AWS_ACCESS_KEY_ID: YQ==, AWS_SECRET_ACCESS_KEY: Yg==}", true),
            // As the API server takes it.
            ("data: {AWS_ACCESS_KEY_ID: eA==, AWS_SECRET_ACCESS_KEY: Yg==}\nstringData: {AWS_ACCESS_KEY_ID: a}", true),
            // With the line breaks of `echo a | base64`.
            ("data: {AWS_ACCESS_KEY_ID: YQo=, AWS_SECRET_ACCESS_KEY: Ygo=}", true),
            // Velero's.
            ("stringData: {cloud: \"[default]\\naws_access_key_id=a\\naws_secret_access_key=b\\n\"}", true),
            ("stringData: {AWS_ACCESS_KEY_ID: a}", false),
        ] {
            let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: offsite}}\n{data}\n");
            let (_dir, path) = written(&format!("{location}{others}{secret}"));
            let read = LocationFile::read(&path);
            if !is_whole {
                assert!(read.unwrap_err().to_string().contains("has no key AWS_SECRET_ACCESS_KEY"));
                continue;
            }
            let files = read.unwrap().portable_files(&NO_KEYS).unwrap();
            let text = |name: &str| files.iter().find(|(file, _)| *file == name).unwrap().1.to_string();
            assert_eq!(text("keys"), "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n");
            assert_eq!(text("ca.pem"), "PEM");
        }
    }

    #[test]
    fn what_a_template_left_empty_is_not_there() {
        let (_dir, path) = written(
            "kind: EtcdBackupLocation\nmetadata: {name: offsite}\nspec:\n  accessMode:\n  encryption: null\n  s3:\n    \
             bucket: etcd-backups\n    prefix:\n    region: ~\n    forcePathStyle: null\n",
        );
        let location = LocationFile::read(&path).unwrap().location();
        assert_eq!(location.spec.s3.unwrap().prefix, "");
    }

    /// Clusters' namespaces in one file, as Git has them.
    #[test]
    fn a_secret_is_that_of_the_locations_own_namespace() {
        let secret = |namespace: &str, key: &str| {
            format!(
                "---\nkind: Secret\nmetadata: {{name: s{namespace}}}\nstringData: {{AWS_ACCESS_KEY_ID: {key}, \
                 AWS_SECRET_ACCESS_KEY: b}}\n"
            )
        };
        let location = "---\nkind: EtcdBackupLocation\nmetadata: {name: offsite, namespace: prod}\n\
                        spec: {s3: {bucket: etcd-backups, credentialsSecretRef: {name: s}}}\n";
        for (others, expected) in [
            (secret(", namespace: prod", "a") + &secret(", namespace: test", "x"), "a"),
            (secret("", "x") + &secret("", "a"), "a"),
        ] {
            let (_dir, path) = written(&format!("{others}{location}"));
            let keys = LocationFile::read(&path).unwrap().secret.unwrap().to_text();
            assert!(keys.contains(&format!("AWS_ACCESS_KEY_ID={expected}\n")), "{expected}");
        }
        let sealed = secret("", "ENC") + "sops: {version: 3.9.0}\n";
        let (_dir, path) = written(&format!("{sealed}{location}"));
        assert!(LocationFile::read(&path).unwrap_err().to_string().contains("sops --decrypt"));
    }

    #[test]
    fn a_blank_that_nobody_sees_is_told_of() {
        for (spec, doubt) in [
            ("s3: {bucket: etcd-backups, prefix: 'demo '}", Some("change it to \"demo\"")),
            ("directory: {mount: nfs, path: /x, subPath: ' demo'}", Some("spec.directory.subPath")),
            ("s3: {bucket: etcd-backups, prefix: demo}", None),
        ] {
            let (_dir, path) = written(&format!("spec: {{{spec}}}"));
            let words = LocationFile::read(&path).unwrap().whitespace_warning();
            assert!(words.as_deref().unwrap_or("none").contains(doubt.unwrap_or("none")), "{words:?}");
        }
    }

    #[test]
    fn other_files_are_refused_with_words() {
        for text in ["hello", "kind: Secret\nspec: {}", "spec: {}", "spec: {s3: {prefix: x}}"] {
            let (_dir, path) = written(text);
            let error = LocationFile::read(&path).unwrap_err().to_string();
            assert!(error.contains("EtcdBackupLocation"), "{error}");
        }
    }
}
