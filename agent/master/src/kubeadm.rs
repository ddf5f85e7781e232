//! What a master of kubeadm consists of besides etcd's data: its static pods (`master`), the files that they need
//! (`files`), the keys among those (`keys`), and what kubeadm keeps in the cluster (`stored`). Reads only.

pub mod files;
pub mod keys;
pub mod kubelet_binding;
pub mod master;
pub mod mounts;
pub mod stored;
pub mod stored_admission;
