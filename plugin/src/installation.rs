//! Where Lifeboat is installed: agents make an EtcdMember each, in its namespace and in no other.

use std::collections::BTreeSet;

use k8s_openapi::api::apps::v1::Deployment;
use kube::Client;
use kube::api::DynamicObject;
use lifeboat_crds::EtcdMember;

use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;

/// The namespace of the documentation's commands.
const USUAL: &str = "lifeboat";
/// The chart's operator.
pub const OPERATOR: &str = "app.kubernetes.io/part-of=lifeboat,app.kubernetes.io/component=operator";

/// Finds the namespace; `context` is that of the kubeconfig.
pub async fn find_installation(client: &Client, context: &str) -> Result<ClusterConnection, CommandFailure> {
    let at = |namespace: &str| ClusterConnection::new(client.clone(), namespace.to_owned());
    let anywhere = at(context);
    let found = match anywhere.list_everywhere::<EtcdMember>("").await {
        Ok(members) if members.is_empty() => namespaces(&anywhere.list_everywhere::<Deployment>(OPERATOR).await?),
        Ok(members) => namespaces(&members),
        Err(missing @ CommandFailure::MissingRight(_)) => {
            // Who may look at one namespace only is mostly at home there.
            for namespace in [context, USUAL] {
                match at(namespace).list::<EtcdMember>("").await {
                    Ok(members) if !members.is_empty() => return Ok(at(namespace)),
                    Err(down @ CommandFailure::Unreachable(_)) => return Err(down),
                    Ok(_) | Err(_) => {}
                }
            }
            return Err(CommandFailure::NotDone(format!(
                "{missing}. Alternatively, set Lifeboat's namespace in your context: `kubectl config set-context \
                 --current --namespace=NAMESPACE`"
            )));
        }
        Err(other) => return Err(other),
    };
    if found.contains(context) {
        return Ok(at(context));
    }
    choose(&found).map(|namespace| at(&namespace))
}

fn namespaces(objects: &[DynamicObject]) -> BTreeSet<String> {
    objects.iter().filter_map(|object| object.metadata.namespace.clone()).collect()
}

/// The one, or why there is none.
fn choose(found: &BTreeSet<String>) -> Result<String, CommandFailure> {
    let mut names = found.iter();
    match (names.next(), names.next()) {
        (Some(only), None) => Ok(only.clone()),
        (None, _) => Err(CommandFailure::NotFound(
            "no Lifeboat agent or operator was found in any namespace: specify the namespace of the installation with \
             -n"
            .to_owned(),
        )),
        (Some(_), Some(_)) => {
            let all: Vec<&str> = found.iter().map(String::as_str).collect();
            Err(CommandFailure::Usage(format!(
                "Lifeboat is installed in several namespaces ({}): choose one with -n, or set it as the namespace of \
                 your context",
                all.join(", ")
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_only_installation_is_meant_and_of_several_none() {
        let of = |names: &[&str]| choose(&names.iter().map(|name| (*name).to_owned()).collect());
        assert_eq!(of(&["backups"]), Ok("backups".to_owned()));
        assert!(matches!(of(&[]), Err(CommandFailure::NotFound(_))));
        assert!(matches!(of(&["a", "b"]), Err(CommandFailure::Usage(words)) if words.contains("a, b")));
    }
}
