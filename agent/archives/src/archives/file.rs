//! A location described in a file: the YAML of an EtcdBackupLocation, with its Secret and ConfigMap in the same file,
//! or files in place of them.
//!
//! Reads the file and those it names; opens the store, asks it nothing.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use lifeboat_cli::input::{MAX_INPUT_BYTES, find_paste_error, is_invisible, is_smart_quote, read_input};
use lifeboat_crds::reference::{KeySelector, ObjectName};
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupLocationSpec};
use lifeboat_storage::{AzureKeys, DirectoryStore, GcsKey, ObjectStore, S3Credentials, StoreError};
use serde::de::DeserializeOwned;
use serde_norway::Value;
use zeroize::Zeroizing;

use super::documents::{decode_text, kind_of, name_of, namespace_of, parse_objects};
use crate::location::bucket::{BucketKeys, LocationBucket};
use crate::location::key_file::{KeyFileError, assignments, parse_keys};
use crate::location::{LocationError, StoreAccess, certificates_of};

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
    let text = read(path)?;
    let unfit = |error: StoreError| LocationFileError::Keys { path: path.to_owned(), words: error.to_string() };
    match bucket {
        LocationBucket::S3(_) => parse_credentials(path, &text).map(BucketKeys::S3),
        LocationBucket::Azure(_) => {
            let entries: Vec<(String, String)> = assignments(&text).collect();
            let entries = entries.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            AzureKeys::read(entries).map(BucketKeys::Azure).map_err(unfit)
        }
        LocationBucket::Gcs(_) => {
            GcsKey::parse(&text).map(BucketKeys::Gcs).map_err(|error| match find_paste_error(&text) {
                Some(words) => LocationFileError::Keys { path: path.to_owned(), words },
                None => unfit(error),
            })
        }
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
/// A location file may be the export of a whole namespace.
const MAX_LOCATION_BYTES: u64 = 4 << 20;

impl LocationFile {
    /// Reads a file that describes one location. Blocking, a few small files.
    pub fn read(path: &Path) -> Result<Self, LocationFileError> {
        Self::read_named(path, None)
    }

    /// The same, of several the one of that name.
    pub fn read_named(path: &Path, wanted: Option<&str>) -> Result<Self, LocationFileError> {
        parse_with(path, &read_location(path)?, |objects| Self::select(path, objects, wanted))
    }

    fn select(path: &Path, objects: &[Value], wanted: Option<&str>) -> Result<Self, LocationFileError> {
        let locations = locations_in(path, objects)?;
        let names = || {
            let names: Vec<&str> = locations.iter().map(|location| name_of(location).unwrap_or("(no name)")).collect();
            names.join(", ")
        };
        let meant: Vec<&Value> =
            locations.iter().copied().filter(|found| wanted.is_none() || name_of(found) == wanted).collect();
        match (meant.as_slice(), wanted) {
            ([only], _) => Self::of(path, only, objects),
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
        Self::parse_all(path, &read_location(path)?)
    }

    /// Like [`Self::read_all`], for the content of a file. Reads no files.
    pub fn parse_all(path: &Path, content: &[u8]) -> Result<Vec<Self>, LocationFileError> {
        parse_with(path, content, |objects| {
            locations_in(path, objects)?.into_iter().map(|location| Self::of(path, location, objects)).collect()
        })
    }

    fn of(path: &Path, location: &Value, objects: &[Value]) -> Result<Self, LocationFileError> {
        let wrong = |words: String| LocationFileError::NotALocation { path: path.to_owned(), words };
        let name = name_of(location).map(str::to_owned);
        let mut spec = location.get("spec").cloned().ok_or_else(|| wrong("it has no spec".to_owned()))?;
        remove_nulls(&mut spec);
        let beside = |file: String| resolve_beside(path, &file);
        let mut take_of_bucket =
            |field: &str| ["s3", "azure", "gcs"].iter().find_map(|kind| take(&mut spec, kind, field)).map(beside);
        let credentials_file = take_of_bucket("credentialsFile");
        let ca_bundle_file = take_of_bucket("caBundleFile");
        let directory = take(&mut spec, "directory", "path").map(beside);
        if let Some(field) = ["s3", "azure", "gcs"].iter().find_map(|kind| find_pasted_value(kind, spec.get(kind)?)) {
            return Err(wrong(format!("spec.{field} contains an invisible character or a typographic quotation mark")));
        }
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
        if value.trim().contains(is_pasted_character) {
            return Some(format!(
                "{field} of {path} is {value:?}, which contains an invisible character or a typographic quotation \
                 mark: if that is not intended, type the value again"
            ));
        }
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
            (Some(path), _) => read(path).map(|text| Some(text.as_str().to_owned())),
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

fn read_location(path: &Path) -> Result<Zeroizing<Vec<u8>>, LocationFileError> {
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
    read_input(path, MAX_LOCATION_BYTES)
        .map_err(|source| LocationFileError::Unreadable { path: path.to_owned(), source })
}

/// Gives the objects of a file to `select`. If it fails on a file that was damaged by copying, reports the damage.
fn parse_with<T>(
    path: &Path,
    content: &[u8],
    select: impl FnOnce(&[Value]) -> Result<T, LocationFileError>,
) -> Result<T, LocationFileError> {
    let wrong = |words: String| LocationFileError::NotALocation { path: path.to_owned(), words };
    let text = decode_text(content).map_err(wrong)?;
    select(&parse_objects(&text).map_err(wrong)?).map_err(|error| match error {
        LocationFileError::NotALocation { words, .. } => wrong(find_paste_error(&text).unwrap_or(words)),
        other => other,
    })
}

/// The path of a file that a location file names. No shell has expanded a leading `~`.
fn resolve_beside(location: &Path, file: &str) -> PathBuf {
    let beside = location.parent().unwrap_or(Path::new("")).join(file);
    match file.strip_prefix("~/").zip(std::env::home_dir()) {
        Some((rest, home)) if !beside.exists() => home.join(rest),
        Some(_) | None => beside,
    }
}

fn is_pasted_character(character: char) -> bool {
    is_invisible(character) || is_smart_quote(character) || (character.is_whitespace() && !character.is_ascii())
}

/// The first field whose value was damaged by copying. Backups may exist under such a prefix, so that only gets a
/// warning.
fn find_pasted_value(name: &str, value: &Value) -> Option<String> {
    if let Some(text) = value.as_str() {
        return (name != "prefix" && text.contains(is_pasted_character)).then(|| name.to_owned());
    }
    let field = value.as_mapping()?.iter().find_map(|(key, value)| find_pasted_value(key.as_str()?, value))?;
    Some(format!("{name}.{field}"))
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
    // The parser's message would quote the value, which may be a key.
    read.map(Some).map_err(|_| {
        format!(
            "{kind} {name:?} in it is invalid: write each entry as `name: value` with a space after the colon, put \
             numbers in quotes, and encode the values of a Secret's `data` in base64"
        )
    })
}

/// Takes out what is said to be nothing, as an API server does: what has a default gets that.
fn remove_nulls(value: &mut Value) {
    if let Some(fields) = value.as_mapping_mut() {
        fields.retain(|_, field| !field.is_null());
        fields.iter_mut().for_each(|(_, field)| remove_nulls(field));
    }
}

fn read(path: &Path) -> Result<Zeroizing<String>, LocationFileError> {
    let unreadable = |source| LocationFileError::Unreadable { path: path.to_owned(), source };
    let bytes = read_input(path, MAX_INPUT_BYTES).map_err(unreadable)?;
    decode_text(&bytes).map_err(|words| unreadable(io::Error::other(words)))
}

/// Takes a text out of a part of the spec: fields that only a file has.
fn take(spec: &mut Value, part: &str, field: &str) -> Option<String> {
    let mapping = spec.get_mut(part)?.as_mapping_mut()?;
    mapping.remove(field)?.as_str().map(str::to_owned)
}

/// Keys in a file, by whichever tool it was written.
fn parse_credentials(path: &Path, text: &str) -> Result<S3Credentials, LocationFileError> {
    parse_keys(text).map_err(|error| match error {
        KeyFileError::Missing(key) => LocationFileError::NoKey { path: path.to_owned(), key },
        other => LocationFileError::Keys { path: path.to_owned(), words: other.to_string() },
    })
}

#[cfg(test)]
mod tests;
