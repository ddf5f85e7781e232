//! A network of loopback alone: what runs in it reaches nothing else, whatever a backup tells it to call.
//!
//! Linux gives networks to threads, and a thread's to what it starts. So one thread enters a new one, and starts
//! programs and opens connections there for everybody else. Programs end with that thread.

use std::io;
use std::sync::mpsc;

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, recv, send, socket_with};
use rustix::thread::UnshareFlags;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

type NetworkTask = Box<dyn FnOnce(&Runtime) + Send>;

/// The network, for as long as it lives.
#[derive(Clone, Debug)]
pub struct LoopbackNetwork {
    tasks: mpsc::Sender<NetworkTask>,
}

impl LoopbackNetwork {
    /// Makes one.
    pub fn make() -> io::Result<Self> {
        let (tasks, wanted) = mpsc::channel::<NetworkTask>();
        let (entered, has_entered) = mpsc::sync_channel(1);
        std::thread::Builder::new().name("loopback".to_owned()).spawn(move || {
            let runtime =
                enter_new_network().and_then(|()| tokio::runtime::Builder::new_current_thread().enable_all().build());
            let (runtime, outcome) = match runtime {
                Ok(runtime) => (Some(runtime), Ok(())),
                Err(error) => (None, Err(error)),
            };
            let _ = entered.send(outcome);
            if let Some(runtime) = runtime {
                wanted.into_iter().for_each(|task| task(&runtime));
            }
        })?;
        has_entered.recv().map_err(io::Error::other)??;
        Ok(Self { tasks })
    }

    /// Does something within the network, one thing after the other.
    pub async fn run<T: Send + 'static>(&self, task: impl AsyncFnOnce() -> T + Send + 'static) -> io::Result<T> {
        let (answer, outcome) = oneshot::channel();
        let task = Box::new(move |runtime: &Runtime| {
            let _ = answer.send(runtime.block_on(task()));
        });
        self.tasks.send(task).map_err(|_ended| io::Error::other("the thread of the network namespace has exited"))?;
        outcome.await.map_err(io::Error::other)
    }
}

fn enter_new_network() -> io::Result<()> {
    // The function that takes its place is unsafe for the sake of another flag, which parts threads from their files.
    #[expect(deprecated)]
    rustix::thread::unshare(UnshareFlags::NEWNET)?;
    raise_loopback()
}

/// `ip link set lo up`, which is not in every container: one message to the kernel, and its answer.
fn raise_loopback() -> io::Result<()> {
    const RTM_NEWLINK: u16 = 16;
    const REQUEST_WITH_ANSWER: u16 = 1 | 4;
    const LOOPBACK: i32 = 1;
    const IFF_UP: u32 = 1;
    let mut message = Vec::with_capacity(32);
    // Header: length, type, flags, sequence, sender.
    message.extend(32_u32.to_ne_bytes());
    message.extend(RTM_NEWLINK.to_ne_bytes());
    message.extend(REQUEST_WITH_ANSWER.to_ne_bytes());
    message.extend([0; 8]);
    // Interface: family and type left open, index, flags, which flags are meant.
    message.extend([0; 4]);
    message.extend(LOOPBACK.to_ne_bytes());
    message.extend(IFF_UP.to_ne_bytes());
    message.extend(IFF_UP.to_ne_bytes());
    // No protocol is NETLINK_ROUTE.
    let socket = socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
    send(&socket, &message, SendFlags::empty())?;
    let mut answer = [0_u8; 256];
    recv(&socket, answer.as_mut_slice(), RecvFlags::empty())?;
    match i32::from_ne_bytes([answer[16], answer[17], answer[18], answer[19]]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[tokio::test]
    async fn only_what_runs_within_is_reached_from_within() {
        // Only root may make networks; the process tier runs as root and opens backups.
        if !rustix::process::geteuid().is_root() {
            return;
        }
        let outside = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = outside.local_addr().unwrap();
        let network = LoopbackNetwork::make().unwrap();
        let refused = network.run(async move || TcpStream::connect(address)).await.unwrap().unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        let inside = network.run(async || TcpListener::bind("127.0.0.1:6443")).await.unwrap().unwrap();
        network.run(async || TcpStream::connect("127.0.0.1:6443")).await.unwrap().unwrap();
        drop(inside);
        // 192.0.2.0/24 is nobody's: here there is no way out at all.
        let lost = network.run(async || TcpStream::connect("192.0.2.1:443")).await.unwrap().unwrap_err();
        assert_eq!(lost.kind(), io::ErrorKind::NetworkUnreachable);
    }
}
