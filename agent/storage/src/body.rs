//! The bytes of an object as an answer brings them. Network I/O.

use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use http_body::Body;
use http_body_util::BodyExt as _;
use tokio::time::timeout;

use crate::causes::describe_causes;
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::object::ObjectBody;

/// A body that ends in an error unless exactly `length` bytes arrive, and does not stop for `stall` on the way.
pub(crate) fn read_body<B>(body: B, length: u64, stall: Duration, (store, key): (&str, &ObjectKey)) -> ObjectBody
where
    B: Body<Data = Bytes> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let state = Some((body, length, store.to_owned(), key.clone()));
    futures::stream::unfold(state, move |state| async move {
        let (mut body, left, store, key) = state?;
        loop {
            let words = match timeout(stall, body.frame()).await {
                Ok(Some(Ok(frame))) => {
                    let Ok(chunk) = frame.into_data() else { continue };
                    let Some(left) = left.checked_sub(chunk.len() as u64) else {
                        let words = format!("it is longer than the expected {length} bytes");
                        return Some((Err(StoreError::Corrupt { store, key, words }), None));
                    };
                    return Some((Ok(chunk), Some((body, left, store, key))));
                }
                Ok(None) if left == 0 => return None,
                Ok(None) => format!("the response ended {left} bytes before the expected length of {length} bytes"),
                Ok(Some(Err(error))) => {
                    let words = describe_causes(error.into().as_ref());
                    // The SDK of S3 compares while it reads.
                    if words.to_ascii_lowercase().contains("checksum mismatch") {
                        return Some((Err(StoreError::Corrupt { store, key, words }), None));
                    }
                    format!("the response was interrupted: {words}")
                }
                Err(_elapsed) => format!("no data arrived for {} s", stall.as_secs()),
            };
            return Some((Err(StoreError::Unavailable { store, words }), None));
        }
    })
    .boxed()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures::stream;
    use http_body_util::StreamBody;
    use hyper::body::Frame;

    use super::*;
    use crate::error::ErrorClass;

    type Chunk = Result<&'static str, &'static str>;

    /// What becomes of these chunks where five bytes were announced.
    async fn read(chunks: Vec<Chunk>, then_stalls: bool) -> Result<String, StoreError> {
        let frames = chunks.into_iter().map(|chunk| chunk.map(|text| Frame::data(Bytes::from(text))));
        let rest = if then_stalls { stream::pending().boxed() } else { stream::empty().boxed() };
        let body = StreamBody::new(stream::iter(frames).chain(rest));
        let key = ObjectKey::parse("k").unwrap();
        let mut chunks = read_body(body, 5, Duration::from_secs(20), ("s", &key));
        let mut whole = String::new();
        while let Some(chunk) = chunks.next().await {
            whole += std::str::from_utf8(&chunk?).unwrap();
        }
        Ok(whole)
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_is_as_long_as_it_was_announced_or_an_error() {
        assert_eq!(read(vec![Ok("he"), Ok("llo")], false).await.unwrap(), "hello");
        for (chunks, stalls, class, words) in [
            (vec![Ok("hello"), Ok("!")], false, ErrorClass::Corrupt, "longer"),
            (vec![Ok("hell")], false, ErrorClass::Unavailable, "1 bytes before"),
            (vec![Ok("he"), Err("connection reset")], false, ErrorClass::Unavailable, "connection reset"),
            (vec![Ok("he"), Err("Checksum mismatch")], false, ErrorClass::Corrupt, "mismatch"),
            (vec![Ok("he")], true, ErrorClass::Unavailable, "no data arrived for 20 s"),
        ] {
            let error = read(chunks, stalls).await.unwrap_err();
            assert!(error.class() == class && error.to_string().contains(words), "{error}");
        }
    }
}
