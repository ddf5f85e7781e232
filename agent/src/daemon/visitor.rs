//! One connection to the port at which the agent opens, verifies and sends backups. No read or write waits
//! indefinitely for the plugin.

use std::io;
use std::time::Duration;

use lifeboat_crds::opening::OpeningAnswer;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// A request holds a name and some keys.
const MAX_REQUEST_BYTES: u64 = 256 << 10;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// A plugin that accepts no message for this long is considered gone.
const WRITE_TIMEOUT: Duration = Duration::from_secs(120);
/// Proxies between a laptop and the API server close idle connections.
pub const KEEP_ALIVE: Duration = Duration::from_secs(10);

pub struct OpeningVisitor<S = TcpStream> {
    connection: BufReader<S>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> OpeningVisitor<S> {
    pub fn new(connection: S) -> Self {
        Self { connection: BufReader::new(connection) }
    }

    pub async fn read_request<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut line = Vec::new();
        let mut limited = (&mut self.connection).take(MAX_REQUEST_BYTES);
        timeout(REQUEST_TIMEOUT, limited.read_until(b'\n', &mut line)).await??;
        Ok(serde_json::from_slice(&line)?)
    }

    /// Sends a line of JSON.
    pub async fn tell(&mut self, answer: &(impl Serialize + Sync)) -> io::Result<()> {
        let line = serde_json::to_string(answer)? + "\n";
        self.send(line.as_bytes()).await
    }

    /// After an error, a part of the message may have been sent, so nothing else may follow.
    pub async fn send(&mut self, message: &[u8]) -> io::Result<()> {
        timeout(WRITE_TIMEOUT, self.connection.write_all(message)).await?
    }

    /// Waits for `something`, and keeps the connection alive meanwhile. Fails as soon as the plugin has left.
    pub async fn wait_for<T>(&mut self, something: impl Future<Output = T>) -> io::Result<T> {
        let mut something = std::pin::pin!(something);
        loop {
            tokio::select! {
                biased;
                done = &mut something => return Ok(done),
                () = self.left() => return Err(io::ErrorKind::ConnectionAborted.into()),
                () = sleep(KEEP_ALIVE) => self.tell(&OpeningAnswer::Waiting).await?,
            }
        }
    }

    /// Waits until the plugin closes the connection. The caller limits the time.
    pub async fn left(&mut self) {
        while self.connection.fill_buf().await.is_ok_and(|received| !received.is_empty()) {
            let received = self.connection.buffer().len();
            self.connection.consume(received);
        }
    }
}
