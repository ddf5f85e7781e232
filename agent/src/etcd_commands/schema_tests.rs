//! `docs/reference/host-files.schema.json` is what the types say. `LIFEBOAT_WRITE_SCHEMA=1` writes it (`make gen`).

use std::path::Path;

use lifeboat_archives::archives::{JudgedArchive, ListedArchive};
use lifeboat_master::data_volume::command_result::CommandResult;
use lifeboat_restore::file::order::FileOrderDocument;
use lifeboat_restore::file::outcome::FileRestoreResult;
use lifeboat_restore::host_restores::local_status::LocalRestoreStatus;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use super::backup_report::BackupReport;
use super::inspect::InspectedFile;
use super::pod::ManifestChange;
use super::reinitialize::ReinitializeReceipt;
use super::restore::FileRestoreReport;
use super::status::EtcdStatusReport;
use crate::kit::DisasterKit;
use crate::restore_commands::ShownPlan;

fn generate() -> Value {
    let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
    let order = generator.subschema_for::<FileOrderDocument>();
    let command_result = generator.subschema_for::<CommandResult>();
    let backup = generator.subschema_for::<BackupReport>();
    let pod = generator.subschema_for::<ManifestChange>();
    let status = generator.subschema_for::<EtcdStatusReport<'static>>();
    let kit = generator.subschema_for::<DisasterKit>();
    let files = json!({
        "restore.db.order": order,
        "restore-result": generator.subschema_for::<FileRestoreResult>(),
        "command-result": command_result,
        "lifeboat/restore-ID/order": order,
    });
    let proof = generator.subschema_for::<lifeboat_cli::transfer::VerificationReport>();
    let output = json!({
        "backup create": backup,
        "backup list": generator.subschema_for::<Vec<ListedArchive<'static>>>(),
        "backup describe": generator.subschema_for::<ListedArchive<'static>>(),
        "backup verify": proof,
        "backup download": proof,
        "backup fetch": proof,
        "backup retention": generator.subschema_for::<Vec<JudgedArchive>>(),
        "restore plan": generator.subschema_for::<ShownPlan<'static>>(),
        "restore start": generator.subschema_for::<ShownPlan<'static>>(),
        "restore status": generator.subschema_for::<Vec<LocalRestoreStatus>>(),
        "etcd backup": backup,
        "etcd restore": generator.subschema_for::<FileRestoreReport>(),
        "etcd inspect": generator.subschema_for::<InspectedFile>(),
        "etcd reinitialize": generator.subschema_for::<ReinitializeReceipt>(),
        "etcd reinitialize --wait": command_result,
        "member repair": command_result,
        "member repair --detach": generator.subschema_for::<ReinitializeReceipt>(),
        "etcd status": status,
        "etcd validate": status,
        "kit": kit,
        "etcd-pod install": pod,
        "etcd-pod uninstall": pod,
    });
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Files and output (-o json) of Lifeboat's tools on a master",
        "files": files,
        "output": output,
        "$defs": generator.definitions(),
    })
}

#[test]
fn the_schema_of_files_and_output_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/host-files.schema.json");
    let text = serde_json::to_string_pretty(&generate()).unwrap() + "\n";
    if std::env::var_os("LIFEBOAT_WRITE_SCHEMA").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    let found = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(found == text, "{} is out of date: `make gen` writes it", path.display());
}
