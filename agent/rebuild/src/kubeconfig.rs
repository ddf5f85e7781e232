//! Changes the kubeconfigs that kubeadm makes, which have one cluster and at most one user.

use std::path::Path;

use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::encoding::read_text_file;
use lifeboat_master::host::yaml::parse_yaml;
use lifeboat_master::kubeadm::master::kubeconfig_path;
use serde_json::{Value, json};

use crate::error::RebuildError;

pub fn with_server(kubeconfig: &str, endpoint: &str) -> Result<String, RebuildError> {
    with_field(kubeconfig, "/clusters/0/cluster/server", json!(format!("https://{endpoint}")))
}

/// `file` holds certificate and key.
pub fn with_client_file(kubeconfig: &str, file: &Path) -> Result<String, RebuildError> {
    with_field(kubeconfig, "/users/0/user", json!({"client-certificate": file, "client-key": file}))
}

/// Whole or not at all, unlike `kubeadm init phase kubelet-finalize`.
pub fn edit_kubelets(edit: impl FnOnce(&str) -> Result<String, RebuildError>) -> Result<(), RebuildError> {
    let path = kubeconfig_path("kubelet");
    let text = read_text_file(&path).map_err(RebuildError::unreadable(&path))?;
    Ok(crashsafe::replace_file(&path, edit(&text)?.as_bytes(), PRIVATE)?)
}

fn with_field(kubeconfig: &str, pointer: &str, value: Value) -> Result<String, RebuildError> {
    let mut kubeconfig: Value = parse_yaml(kubeconfig).map_err(RebuildError::failed)?;
    *kubeconfig
        .pointer_mut(pointer)
        .ok_or_else(|| RebuildError::Failed(format!("a kubeconfig has no field {pointer}")))? = value;
    serde_norway::to_string(&kubeconfig).map_err(RebuildError::failed)
}
