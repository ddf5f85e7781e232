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
    let (_dir, path) =
        written("spec: {s3: {bucket: etcd-backups, endpoint: 'https://s3.example', credentialsSecretRef: {name: s}}}");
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
    let (_dir, path) =
        written("kind: List\nitems: [{kind: Secret}, {kind: EtcdBackupLocation, spec: {s3: {bucket: etcd-backups}}}]");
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
