//! What can go wrong between this agent and its etcd, as outcomes with what to do about them. Pure.

use std::path::PathBuf;
use std::time::Duration;

use tonic::{Code, Status};

/// Whom etcd takes this master for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdUser {
    /// The client certificate.
    pub certificate: PathBuf,
    /// Its common name, which is the name of etcd's user; empty where it has none.
    pub name: String,
}

/// The outcome of a call to etcd that did not do what was asked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EtcdError {
    /// A certificate, key or CA file cannot be read or used.
    #[error("{path} cannot be used to connect to etcd: {words}")]
    Credentials {
        /// The file.
        path: PathBuf,
        words: String,
    },
    /// The URL is not one to connect to.
    #[error("{url:?} is not a valid etcd URL ({words}): use the form https://127.0.0.1:2379")]
    BadUrl { url: String, words: String },
    /// Nobody listens there, or the connection broke before there was an answer.
    #[error(
        "etcd at {url} cannot be reached ({words}): check that the etcd pod is running with `crictl ps -a | grep etcd`"
    )]
    Unreachable {
        url: String,
        /// The system's words.
        words: String,
    },
    /// It took the connection and closed it without a word.
    #[error(
        "etcd at {url} closed the connection without responding ({words}). This happens if etcd expects https or a \
         different client certificate, or if it is shutting down. Check the log of the etcd pod"
    )]
    Closed {
        url: String,
        /// The system's words.
        words: String,
    },
    /// No answer in time.
    #[error(
        "etcd at {url} did not respond within {} s: check that the etcd pod is running with `crictl ps -a | grep etcd`",
        .within.as_secs()
    )]
    NoAnswer {
        url: String,
        /// How long it was waited for.
        within: Duration,
    },
    /// TLS failed: one side does not accept the other's certificate.
    #[error(
        "the TLS connection to etcd at {url} failed because a certificate was rejected ({words}). Check the CA, the \
         client certificate and its validity dates against etcd's --trusted-ca-file. On kubeadm, run `kubeadm certs \
         check-expiration`"
    )]
    Untrusted {
        url: String,
        /// The TLS library's words.
        words: String,
    },
    /// The member sees no leader.
    #[error(
        "etcd at {url} has no leader, so its data may be out of date: check that a majority of the members is running \
         with `etcdctl endpoint status --cluster`"
    )]
    NoLeader { url: String },
    /// etcd has users, and this master is none that may do what was asked. Asking again does not help.
    #[error("{}", denied_words(.url, .words, .users))]
    Denied {
        url: String,
        /// etcd's words.
        words: String,
        /// The users that this master is, by its certificates.
        users: Vec<EtcdUser>,
    },
    /// etcd answered, and refused.
    #[error("etcd at {url} refused the request: {words}")]
    Refused {
        url: String,
        /// etcd's words.
        words: String,
    },
    /// The stream is open and no byte comes.
    #[error("etcd at {url} stopped sending its snapshot: no data for {} s, after {received} bytes", .within.as_secs())]
    NoProgress {
        url: String,
        /// How long it was waited for.
        within: Duration,
        /// What had come until then.
        received: u64,
    },
    /// The whole transfer takes too long; a slow reader makes etcd's file grow.
    #[error(
        "reading the snapshot from etcd at {url} timed out after {} s, at {received} of {total} bytes: increase \
         limits.transferSeconds or limits.bytesPerSecond, or check why this node is slow",
        .limit.as_secs()
    )]
    TooSlow {
        url: String,
        limit: Duration,
        /// What had come until then.
        received: u64,
        /// What was to come.
        total: u64,
    },
    /// The rate asked for cannot carry this database within the limit, so nothing is read.
    #[error(
        "reading {total} bytes at {rate} bytes per second would exceed the time limit of {} s: increase \
         limits.bytesPerSecond or limits.transferSeconds",
        .limit.as_secs()
    )]
    RateTooLow {
        limit: Duration,
        rate: u64,
        /// What was to come.
        total: u64,
    },
    /// The stream broke.
    #[error("the snapshot transfer from etcd at {url} was interrupted after {received} bytes: {words}")]
    Broken {
        url: String,
        /// What had come until then.
        received: u64,
        words: String,
    },
}

/// What an error asks of whoever meets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EtcdErrorClass {
    /// The member cannot be used now; another may, and this one later.
    Unavailable,
    /// The member refuses us until somebody changes files or settings on its node.
    Access,
    /// etcd's users are set up so that this master is refused, by every member alike: no waiting helps.
    Denied,
    /// The transfer failed under way; the next try may do better.
    Transfer,
    /// What was asked for cannot be done, by any member.
    Request,
}

impl EtcdError {
    /// What it asks for.
    pub const fn class(&self) -> EtcdErrorClass {
        match self {
            Self::Unreachable { .. } | Self::Closed { .. } | Self::NoAnswer { .. } | Self::NoLeader { .. } => {
                EtcdErrorClass::Unavailable
            }
            Self::Credentials { .. } | Self::BadUrl { .. } | Self::Untrusted { .. } | Self::Refused { .. } => {
                EtcdErrorClass::Access
            }
            Self::Denied { .. } => EtcdErrorClass::Denied,
            Self::NoProgress { .. } | Self::TooSlow { .. } | Self::Broken { .. } => EtcdErrorClass::Transfer,
            Self::RateTooLow { .. } => EtcdErrorClass::Request,
        }
    }

    /// Whether etcd's users are set up so that asking again, here or on another master, does not help.
    pub const fn is_denied(&self) -> bool {
        matches!(self, Self::Denied { .. })
    }

    /// The cause in the words of whoever reported it, without our advice.
    pub fn words(&self) -> String {
        match self {
            Self::Credentials { words, .. }
            | Self::BadUrl { words, .. }
            | Self::Unreachable { words, .. }
            | Self::Closed { words, .. }
            | Self::Untrusted { words, .. }
            | Self::Denied { words, .. }
            | Self::Refused { words, .. }
            | Self::Broken { words, .. } => words.clone(),
            Self::NoAnswer { .. }
            | Self::NoLeader { .. }
            | Self::NoProgress { .. }
            | Self::TooSlow { .. }
            | Self::RateTooLow { .. } => self.to_string(),
        }
    }

    /// The outcome behind an error of the client library.
    pub fn from_client(url: &str, error: &etcd_client::Error) -> Self {
        use etcd_client::Error;
        let url = url.to_owned();
        match error {
            Error::GRpcStatus(status) if is_denied(status) => {
                Self::Denied { url, words: status.message().to_owned(), users: Vec::new() }
            }
            Error::GRpcStatus(status) => Self::from_words(url, status.message(), &chain(status)),
            Error::InvalidUri(error) => Self::BadUrl { url, words: error.to_string() },
            Error::InvalidArgs(words) => Self::BadUrl { url, words: words.clone() },
            Error::TransportError(error) => Self::from_words(url, "transport error", &chain(error)),
            Error::IoError(error) => Self::Unreachable { url, words: error.to_string() },
            other => Self::Refused { url, words: other.to_string() },
        }
    }

    /// The library's errors carry their causes as text only where it counts, so the words decide.
    fn from_words(url: String, message: &str, chain: &ErrorChain) -> Self {
        let ErrorChain { words, is_tls, is_transport } = chain;
        if message.contains("no leader") {
            return Self::NoLeader { url };
        }
        // TLS 1.3 lets a server refuse a certificate after the client began to speak; whether its alert or the broken
        // pipe is seen first is chance.
        let says = |signs: &[&str]| signs.iter().any(|sign| words.to_ascii_lowercase().contains(sign));
        let is_tls = *is_tls || says(&["fatal alert", "peer certificate"]);
        let is_closed = says(&["broken pipe", "connection reset", "connection closed", "end of file"]);
        match (is_tls, is_transport) {
            (true, _) => Self::Untrusted { url, words: words.clone() },
            (false, true) if is_closed => Self::Closed { url, words: words.clone() },
            (false, true) => Self::Unreachable { url, words: words.clone() },
            (false, false) => Self::Refused { url, words: message.to_owned() },
        }
    }
}

/// Whether etcd's authentication speaks (server/auth, api/v3rpc/rpctypes/error.go).
fn is_denied(status: &Status) -> bool {
    match status.code() {
        Code::PermissionDenied | Code::Unauthenticated => true,
        // Asked without a certificate, or with one whose name is no user's.
        _ => ["user name is empty", "user name not found", "user not found"]
            .iter()
            .any(|words| status.message().contains(words)),
    }
}

/// What is refused to whom, and what to grant.
fn denied_words(url: &str, words: &str, users: &[EtcdUser]) -> String {
    let refused = format!("etcd at {url} has authentication enabled and refused the request ({words})");
    let Some(EtcdUser { certificate: _, name }) = users.iter().find(|user| !user.name.is_empty()) else {
        return format!(
            "{refused}: etcd identifies users by their client certificate, and none was presented. Configure etcd to \
             serve https with --client-cert-auth, or run `etcdctl auth disable`"
        );
    };
    let all: Vec<String> =
        users.iter().map(|user| format!("user {:?} ({})", user.name, user.certificate.display())).collect();
    format!(
        "{refused}. This node's certificates identify it as {}. Taking a snapshot requires the root role: run `etcdctl \
         user add {name} --no-password` if the user does not exist yet, then `etcdctl user grant-role {name} root`",
        all.join(", "),
    )
}

/// The causes of an error.
struct ErrorChain {
    words: String,
    is_tls: bool,
    is_transport: bool,
}

/// Follows the causes of an error down to the last, whose words say most; looks for TLS and sockets on the way.
fn chain(error: &(dyn std::error::Error + 'static)) -> ErrorChain {
    let mut chain = ErrorChain { words: error.to_string(), is_tls: false, is_transport: false };
    let mut cause = error.source();
    while let Some(error) = cause {
        chain.is_transport = true;
        chain.words = error.to_string();
        chain.is_tls |= is_tls(error);
        cause = error.source();
    }
    chain
}

/// Whether TLS failed. An I/O error is no cause of what it wraps, and may wrap another: `source` leaves both out.
fn is_tls(error: &(dyn std::error::Error + 'static)) -> bool {
    let inner = error.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref);
    error.is::<rustls::Error>() || inner.is_some_and(|inner| is_tls(inner))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_say_what_to_do() {
        let url = "https://127.0.0.1:2379".to_owned();
        let silent = EtcdError::NoAnswer { url: url.clone(), within: Duration::from_secs(5) };
        assert_eq!(
            silent.to_string(),
            "etcd at https://127.0.0.1:2379 did not respond within 5 s: check that the etcd pod is running with \
             `crictl ps -a | grep etcd`"
        );
        let slow = EtcdError::TooSlow { url, limit: Duration::from_secs(90), received: 7, total: 9 };
        assert!(slow.to_string().contains("limits.transferSeconds"), "{slow}");
    }

    #[test]
    fn a_refusal_by_etcds_users_is_told_from_any_other_and_names_whom_to_grant_what() {
        let of = |status: Status| EtcdError::from_client("https://a:1", &etcd_client::Error::GRpcStatus(status));
        for denied in [
            Status::permission_denied("etcdserver: permission denied"),
            Status::unauthenticated("etcdserver: invalid auth token"),
            Status::invalid_argument("etcdserver: user name is empty"),
            Status::unknown("auth: user not found"),
            Status::failed_precondition("etcdserver: user name not found"),
        ] {
            assert_eq!(of(denied).class(), EtcdErrorClass::Denied);
        }
        let other = of(Status::invalid_argument("etcdserver: key is not provided"));
        assert!(matches!(other, EtcdError::Refused { .. }), "{other}");
        let user = |name: &str| EtcdUser { certificate: format!("/pki/{name}.crt").into(), name: name.into() };
        let denied = |users| EtcdError::Denied { url: "u".into(), words: "no".into(), users }.to_string();
        let words = denied(vec![user("health"), user("api")]);
        assert!(words.contains("/pki/health.crt") && words.contains("/pki/api.crt"), "{words}");
        assert!(words.contains("grant-role health root"), "{words}");
        assert!(denied(vec![]).contains("--client-cert-auth"));
    }
}
