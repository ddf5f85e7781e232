//! Ports of a master's loopback, reached through the API server: the agent's pod shares the master's network.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Client};
use tokio::io::{AsyncRead, AsyncWrite, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::failure::{AccessRight, CommandFailure};

/// The way to one master.
#[derive(Clone)]
pub struct AgentTunnel {
    pods: Api<Pod>,
    pod: String,
    right: AccessRight,
}

/// A port of this machine that leads to one of the master, until dropped.
pub struct ForwardedPort {
    pub number: u16,
    _carrying: JoinSet<()>,
}

impl AgentTunnel {
    /// Through the pod of this name. Nothing is asked yet.
    pub fn new(client: Client, namespace: &str, pod: String) -> Self {
        let right = AccessRight {
            verb: "create",
            resource: "pods/portforward".to_owned(),
            group: String::new(),
            namespace: Some(namespace.to_owned()),
        };
        Self { pods: Api::namespaced(client, namespace), pod, right }
    }

    /// One connection to a port of the master.
    pub async fn connect(&self, port: u16) -> Result<impl AsyncRead + AsyncWrite + Unpin + use<>, CommandFailure> {
        let forwarding = self.pods.portforward(&self.pod, &[port]).await;
        let mut forwarder = forwarding.map_err(|error| CommandFailure::of_request(&error, self.right.clone()))?;
        let silent = || CommandFailure::NotDone(format!("cannot open a port-forward to pod {}, port {port}", self.pod));
        let stream = forwarder.take_stream(port).ok_or_else(silent)?;
        if let Some(complaint) = forwarder.take_error(port) {
            // A port at which nobody listens would be silent for ever.
            tokio::spawn(async move {
                if complaint.await.is_some() {
                    forwarder.abort();
                }
            });
        }
        Ok(stream)
    }

    /// Serves a port of the master on this machine.
    pub async fn forward(self, port: u16) -> io::Result<ForwardedPort> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let number = listener.local_addr()?.port();
        let mut carrying = JoinSet::new();
        carrying.spawn(async move {
            // Ends with this task, and this task with whoever holds the port.
            let mut connections = JoinSet::new();
            loop {
                while connections.try_join_next().is_some() {}
                match listener.accept().await {
                    Ok((reader, _)) => drop(connections.spawn(carry(self.clone(), reader, port))),
                    // There are no files left; some connection will end.
                    Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
                }
            }
        });
        Ok(ForwardedPort { number, _carrying: carrying })
    }
}

/// Whoever reads sees a connection that ends, and asks again.
async fn carry(tunnel: AgentTunnel, mut reader: TcpStream, port: u16) {
    if let Ok(mut master) = tunnel.connect(port).await {
        let _ = reader.set_nodelay(true);
        let _ = copy_bidirectional(&mut reader, &mut master).await;
    }
}
