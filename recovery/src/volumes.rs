//! What became of the volume of a claim that was deleted. No I/O.

use serde_json::Value;

use super::fields::text_at;
use super::identity::ObjectIdentity;

/// What there is to bind a claim to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VolumeFate {
    /// The claim has it, or will have it by itself.
    Bound,
    /// It is there, and kept for the claim of before, which nobody else can be.
    Released,
    /// Another claim has it.
    Taken,
    /// It does not exist.
    Gone,
}

/// Decides from the claim and the volume as they live, if they do. `comes_back` says that the volume is created anew.
pub fn decide_volume(
    claim: &ObjectIdentity,
    living_claim: Option<&Value>,
    volume: Option<&Value>,
    comes_back: bool,
) -> VolumeFate {
    let Some(volume) = volume else { return if comes_back { VolumeFate::Bound } else { VolumeFate::Gone } };
    let holder = |field: &str| text_at(volume, &["spec", "claimRef", field]);
    let is_free = holder("name").is_empty();
    if !is_free && (holder("namespace"), holder("name")) != (&claim.namespace, &claim.name) {
        return VolumeFate::Taken;
    }
    let uid = living_claim.map_or("", |claim| text_at(claim, &["metadata", "uid"]));
    if holder("uid").is_empty() || holder("uid") == uid { VolumeFate::Bound } else { VolumeFate::Released }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_volume_is_given_only_to_the_claim_that_had_it() {
        let claim = ObjectIdentity::of(&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"namespace": "shop", "name": "data"}}));
        let volume =
            |name: &str, uid: &str| json!({"spec": {"claimRef": {"namespace": "shop", "name": name, "uid": uid}}});
        let living = json!({"metadata": {"uid": "2"}});
        for (volume, living, expected) in [
            (Some(volume("data", "1")), None, VolumeFate::Released),
            (Some(volume("data", "1")), Some(&living), VolumeFate::Released),
            (Some(volume("data", "2")), Some(&living), VolumeFate::Bound),
            (Some(volume("data", "")), None, VolumeFate::Bound),
            (Some(volume("other", "1")), None, VolumeFate::Taken),
            (Some(json!({"spec": {}})), None, VolumeFate::Bound),
            (None, None, VolumeFate::Gone),
        ] {
            assert_eq!(decide_volume(&claim, living, volume.as_ref(), false), expected, "{volume:?}");
        }
    }
}
