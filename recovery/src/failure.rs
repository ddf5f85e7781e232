//! Why a command came to nothing, in words that say what to do. No I/O.

use kube::core::Status;

const DAILY_ROLE: &str = "lifeboat-daily";

/// What a person may not do, as the API server would check it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessRight {
    /// Such as `list`.
    pub verb: &'static str,
    /// Plural of the resource, with its subresource.
    pub resource: String,
    /// Its API group; empty for the core's.
    pub group: String,
    /// Where; `None` for the whole cluster.
    pub namespace: Option<String>,
}

impl AccessRight {
    /// The chart's ClusterRole that has it, where one does. The name begins with that of the release.
    pub fn role(&self) -> Option<&'static str> {
        if self.group != lifeboat_crds::GROUP {
            return None;
        }
        Some(match (self.verb, self.resource.as_str()) {
            ("get" | "list" | "watch", _) => "lifeboat-view",
            ("approve", _) => "lifeboat-restore-approver",
            ("open", _) => "lifeboat-backup-opener",
            ("create", "etcdbackups" | "etcdrestores") | ("patch", "etcdbackups" | "etcdbackupschedules") => DAILY_ROLE,
            _ => "lifeboat-edit",
        })
    }
}

impl std::fmt::Display for AccessRight {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { verb, resource, group, namespace } = self;
        write!(f, "{verb} {resource}")?;
        if !group.is_empty() {
            write!(f, ".{group}")?;
        }
        match namespace {
            Some(namespace) => write!(f, " in namespace {namespace}"),
            None => write!(f, " in the whole cluster"),
        }
    }
}

/// Why a command, or a part of it, came to nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandFailure {
    /// The command line cannot be used as it is.
    #[error("{0}")]
    Usage(String),
    /// The person has not the right to do it.
    #[error("missing permission: {0}{hint}", hint = role_hint(.0))]
    MissingRight(AccessRight),
    /// What was named does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The API server refuses it, for another reason.
    #[error("the API server rejected the request: {0}")]
    Refused(String),
    /// The API server does not answer.
    #[error("cannot reach the API server: {0}")]
    Unreachable(String),
    /// It went otherwise than it should.
    #[error("{0}")]
    NotDone(String),
}

impl CommandFailure {
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) => 2,
            Self::MissingRight(_) | Self::NotFound(_) | Self::Refused(_) | Self::Unreachable(_) | Self::NotDone(_) => 1,
        }
    }

    /// What became of a request that needs `right`.
    pub fn of_request(error: &kube::Error, right: AccessRight) -> Self {
        match error {
            kube::Error::Api(status) => Self::of_status(status, right),
            other => Self::Unreachable(with_causes(other)),
        }
    }

    fn of_status(status: &Status, right: AccessRight) -> Self {
        let Status { message, code, .. } = status;
        // A policy or a webhook forbids things, too, and has words of its own.
        if *code == 403 && message.contains("\" cannot ") && message.contains(" resource \"") {
            return Self::MissingRight(right);
        }
        match code {
            401 => Self::NotDone(
                "the API server did not accept your credentials: log in again, or choose another --context".to_owned(),
            ),
            404 => Self::NotFound(message.clone()),
            code if message.is_empty() => Self::Refused(format!("HTTP {code}")),
            _ => Self::Refused(message.clone()),
        }
    }
}

fn role_hint(right: &AccessRight) -> String {
    match right.role() {
        // An admission policy limits what this role may write.
        Some(DAILY_ROLE) => format!(
            " (the ClusterRole {DAILY_ROLE} is enough to back up, pin, pause, resume and plan a restore; other \
             changes need lifeboat-edit, which is equivalent to cluster-admin)"
        ),
        Some(role) => format!(" (granted by the ClusterRole {role})"),
        None => String::new(),
    }
}

/// An error and what lies below it: "client error (Connect)" alone says nothing.
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut words = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let more = error.to_string();
        if !words.contains(&more) {
            words = format!("{words}: {more}");
        }
        cause = error.source();
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn right(verb: &'static str, namespace: Option<&str>) -> AccessRight {
        let group = lifeboat_crds::GROUP.to_owned();
        AccessRight { verb, resource: "etcdbackups".into(), group, namespace: namespace.map(str::to_owned) }
    }

    #[test]
    fn a_missing_right_is_told_from_a_refusal() {
        let of = |message: &str, code| {
            let status = Status::failure(message, "").with_code(code);
            CommandFailure::of_request(&kube::Error::Api(Box::new(status)), right("patch", Some("lifeboat")))
        };
        let forbidden = r#"etcdbackups.etcd.lifeboat.dev is forbidden: User "jo" cannot patch resource "etcdbackups""#;
        let missing = of(forbidden, 403);
        for words in ["patch etcdbackups.etcd.lifeboat.dev in namespace lifeboat", "lifeboat-daily", "lifeboat-edit"] {
            assert!(missing.to_string().contains(words), "{missing}");
        }
        assert_eq!(right("delete", None).role(), Some("lifeboat-edit"));
        let policy = "ValidatingAdmissionPolicy 'x' denied request: user jo may not set spec.approval";
        assert_eq!(of(policy, 403), CommandFailure::Refused(policy.to_owned()));
        let webhook = r#"admission webhook "strict" denied the request: images cannot be latest"#;
        assert_eq!(of(webhook, 403), CommandFailure::Refused(webhook.to_owned()));
        assert!(matches!(of("", 404), CommandFailure::NotFound(_)));
        assert!(of("Unauthorized", 401).to_string().contains("log in"));
        assert_eq!(of("", 500), CommandFailure::Refused("HTTP 500".to_owned()));
    }

    #[test]
    fn a_right_names_where_it_is_missing_and_who_has_it() {
        assert!(right("list", None).to_string().ends_with("in the whole cluster"));
        assert_eq!(right("approve", None).role(), Some("lifeboat-restore-approver"));
        assert_eq!(AccessRight { group: String::new(), ..right("list", None) }.role(), None);
    }
}
