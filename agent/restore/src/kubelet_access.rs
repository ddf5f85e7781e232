//! Lets the API server reach kubelets again if the restored data lacks kubeadm's binding for that (docs/adr/068).

use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec};
use k8s_openapi::api::rbac::v1::{ClusterRoleBinding, RoleRef, Subject};
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use lifeboat_master::kubeadm::kubelet_binding::{BINDING, ROLE, USER};

const RBAC: &str = "rbac.authorization.k8s.io";

/// Creates the binding as kubeadm does. Returns false if it exists.
pub async fn create_kubelet_binding(client: &Client) -> kube::Result<bool> {
    let bindings: Api<ClusterRoleBinding> = Api::all(client.clone());
    // A webhook that is down would refuse even a request that changes nothing.
    if bindings.get_opt(BINDING).await?.is_some() {
        return Ok(false);
    }
    let user = Subject { api_group: Some(RBAC.into()), kind: "User".into(), name: USER.into(), namespace: None };
    let binding = ClusterRoleBinding {
        metadata: ObjectMeta { name: Some(BINDING.into()), ..ObjectMeta::default() },
        role_ref: RoleRef { api_group: RBAC.into(), kind: "ClusterRole".into(), name: ROLE.into() },
        subjects: Some(vec![user]),
    };
    match bindings.create(&PostParams::default(), &binding).await {
        // Another node was faster.
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(false),
        created => created.map(|_| true),
    }
}

/// Creates the binding unless some other one gives the API server access. Returns whether it did.
pub async fn restore_kubelet_access(client: &Client) -> kube::Result<bool> {
    let attributes = ResourceAttributes {
        verb: Some("get".into()),
        resource: Some("nodes".into()),
        subresource: Some("proxy".into()),
        ..ResourceAttributes::default()
    };
    let spec = SubjectAccessReviewSpec {
        user: Some(USER.into()),
        resource_attributes: Some(attributes),
        ..SubjectAccessReviewSpec::default()
    };
    let review = SubjectAccessReview { spec, ..SubjectAccessReview::default() };
    let review: SubjectAccessReview = Api::all(client.clone()).create(&PostParams::default(), &review).await?;
    if review.status.is_some_and(|status| status.allowed) { Ok(false) } else { create_kubelet_binding(client).await }
}
