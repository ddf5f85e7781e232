//! What Azure Blob and Google Cloud Storage have in common: a request that is signed, sent, waited for and asked again,
//! and a page of a listing. What is refused, and why, is read by each for itself. `object_store` gives the credentials
//! and signs; the requests are our own, because it keeps neither the stores' words nor their clock, and renames what is
//! stored. Network I/O.

use std::error::Error;
use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use aws_smithy_types::body::SdkBody;
use backon::{BackoffBuilder as _, ExponentialBuilder};
use bytes::Bytes;
use futures::StreamExt as _;
use http::header::{CONTENT_LENGTH, CONTENT_RANGE, DATE};
use http::{HeaderMap, Method, Request, Response};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use object_store::client::{
    HttpClient as SignerClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{BackoffConfig, ClientOptions, RetryConfig};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::{Instant, timeout};

use crate::body::read_body;
use crate::causes::{describe_causes, proxy_refusal, shorten, tls_refusal};
use crate::error::StoreError;
use crate::http::{HttpClient, SendError, StoreTimeouts};
use crate::key::ObjectKey;
use crate::listing::PAGE_ENTRIES;
use crate::object::{ObjectMeta, ObjectStream};
use crate::store::{ListPage, ListRequest, ListedObject, ObjectStore};

/// Largest answer that is read into memory: a page of names is far below.
const LARGEST_ANSWER: usize = 16 << 20;
/// Quick tries of one call; outages longer than that are for [`crate::retry`].
const ATTEMPTS: usize = 5;
/// What stands for itself in a URL.
const PLAIN: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The same in the name of an object that stands in a path.
const PLAIN_PATH: &AsciiSet = &PLAIN.remove(b'/');

/// Text as it stands in a query, or where a slash would end it.
pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, PLAIN).to_string()
}

/// The name of an object as the end of a path.
pub(crate) fn encode_path(name: &str) -> String {
    utf8_percent_encode(name, PLAIN_PATH).to_string()
}

/// Puts on a request what proves who asks.
#[async_trait]
pub(crate) trait RequestAuthorizer: Debug + Send + Sync {
    async fn authorize(&self, request: &mut HttpRequest) -> Result<(), StoreError>;
}

/// One service, as requests and messages know it.
#[derive(Debug)]
pub(crate) struct CloudService {
    /// The field of a location's spec.
    pub(crate) kind: &'static str,
    /// As the store describes itself.
    pub(crate) store: String,
    pub(crate) endpoint: String,
    pub(crate) http: HttpClient,
    pub(crate) timeouts: StoreTimeouts,
    pub(crate) identity: Box<dyn RequestAuthorizer>,
}

/// For how long an answer is waited for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResponseTimeout {
    /// As for any call without a large body.
    Small,
    /// As long as the body moves.
    Data,
    /// The store may have to put parts together first.
    Completing,
}

/// A request before it is signed.
#[derive(Debug, Clone)]
pub(crate) struct CloudRequest {
    pub(crate) method: Method,
    pub(crate) url: String,
    pub(crate) headers: Vec<(&'static str, String)>,
    /// Sent one after another.
    pub(crate) body: Vec<Bytes>,
    pub(crate) wait: ResponseTimeout,
    /// Whether it may be asked again after an answer that was lost. A create may not: our own first try would come back
    /// as "already exists", and the caller could not tell. `create_once` can.
    pub(crate) is_repeatable: bool,
}

impl CloudRequest {
    pub(crate) fn new(method: Method, url: String) -> Self {
        Self { method, url, headers: Vec::new(), body: Vec::new(), wait: ResponseTimeout::Small, is_repeatable: true }
    }

    pub(crate) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(crate) fn once(self) -> Self {
        Self { is_repeatable: false, ..self }
    }
}

/// Why a question was not answered.
#[derive(Debug)]
pub(crate) enum RequestFailure {
    /// The service said no.
    Answer { status: u16, headers: HeaderMap, body: String },
    /// It said nothing, or nobody could be asked.
    Silence(StoreError),
}

impl RequestFailure {
    /// The time by the service's clock. A refusal has a date too, and a wrong clock is a likely reason of it.
    pub(crate) fn time(&self) -> Option<Timestamp> {
        match self {
            Self::Answer { headers, .. } => time_of(headers),
            Self::Silence(_) => None,
        }
    }

    /// Whether the same question may be answered in a moment. Too many requests were not carried out.
    fn is_worth_repeating(&self, is_repeatable: bool) -> bool {
        match self {
            Self::Answer { status: 429, .. } => true,
            Self::Answer { status, .. } => is_repeatable && matches!(status, 408 | 500 | 502..=504),
            Self::Silence(error) => is_repeatable && error.is_worth_retrying(),
        }
    }
}

impl CloudService {
    pub(crate) fn unavailable(&self, words: String) -> StoreError {
        StoreError::Unavailable { store: self.store.clone(), words }
    }

    pub(crate) fn corrupt(&self, key: &ObjectKey, words: String) -> StoreError {
        StoreError::Corrupt { store: self.store.clone(), key: key.clone(), words }
    }

    /// Asks, and again where that makes sense, until there is the head of a successful answer.
    pub(crate) async fn ask(&self, question: &CloudRequest) -> Result<Response<Incoming>, RequestFailure> {
        let begun = Instant::now();
        let mut pauses = ExponentialBuilder::new()
            .with_min_delay(Duration::from_millis(200))
            .with_max_delay(Duration::from_secs(3))
            .with_max_times(ATTEMPTS - 1)
            .with_jitter()
            .build();
        loop {
            let refusal = match self.ask_once(question).await {
                Ok(answer) => return Ok(answer),
                Err(refusal) => refusal,
            };
            let pause = pauses.next().filter(|_| begun.elapsed() < self.timeouts.small);
            match pause {
                Some(pause) if refusal.is_worth_repeating(question.is_repeatable) => tokio::time::sleep(pause).await,
                Some(_) | None => return Err(refusal),
            }
        }
    }

    /// The same, with the whole answer.
    pub(crate) async fn ask_whole(&self, question: &CloudRequest) -> Result<(HeaderMap, Bytes), RequestFailure> {
        let (head, body) = self.ask(question).await?.into_parts();
        Ok((head.headers, self.read_whole(body).await.map_err(RequestFailure::Silence)?))
    }

    async fn read_whole(&self, body: Incoming) -> Result<Bytes, StoreError> {
        match timeout(self.timeouts.small, Limited::new(body, LARGEST_ANSWER).collect()).await {
            Ok(Ok(body)) => Ok(body.to_bytes()),
            Ok(Err(error)) => {
                Err(self.unavailable(format!("the response was interrupted: {}", describe_causes(error.as_ref()))))
            }
            Err(_elapsed) => Err(self.unavailable("timed out while reading the response".to_owned())),
        }
    }

    async fn ask_once(&self, question: &CloudRequest) -> Result<Response<Incoming>, RequestFailure> {
        let CloudRequest { method, url, headers, body, wait, is_repeatable: _ } = question;
        let length: u64 = body.iter().map(|piece| piece.len() as u64).sum();
        let mut builder = Request::builder().method(method).uri(url);
        for (name, value) in headers {
            builder = builder.header(*name, value);
        }
        if *method == Method::PUT || *method == Method::POST {
            builder = builder.header(CONTENT_LENGTH, length);
        }
        let mut request = builder.body(HttpRequestBody::empty()).map_err(|error| {
            RequestFailure::Silence(StoreError::InvalidConfiguration {
                words: format!("{}: {error}; check spec.{}", self.store, self.kind),
            })
        })?;
        self.identity.authorize(&mut request).await.map_err(RequestFailure::Silence)?;
        let request = request.map(|_| body_of(body.clone()));
        let late = || RequestFailure::Silence(self.unavailable(format!("{} did not answer in time", self.endpoint)));
        let answer = match wait {
            ResponseTimeout::Small => {
                timeout(self.timeouts.small, self.http.send(request, None)).await.map_err(|_| late())?
            }
            ResponseTimeout::Completing => {
                timeout(self.timeouts.data * 3, self.http.send(request, None)).await.map_err(|_| late())?
            }
            ResponseTimeout::Data => self.http.send(request, Some(self.timeouts.silence(length))).await,
        };
        let answer = answer.map_err(|error| RequestFailure::Silence(self.silence(&error)))?;
        if answer.status().is_success() {
            return Ok(answer);
        }
        let (head, body) = answer.into_parts();
        let status = head.status.as_u16();
        if let Some(proxy) = self.http.reading_proxy(&self.endpoint)
            && let Some(error) = proxy_refusal(&proxy, &self.store, (status, is_html(&head.headers)))
        {
            return Err(RequestFailure::Silence(error));
        }
        let body = self.read_whole(body).await.unwrap_or_default();
        let body = String::from_utf8_lossy(&body).into_owned();
        Err(RequestFailure::Answer { status, headers: head.headers, body })
    }

    fn silence(&self, error: &SendError) -> StoreError {
        tls_refusal(self.kind, (&self.store, &self.endpoint), error)
            .unwrap_or_else(|| self.unavailable(format!("{}: {}", self.endpoint, describe_causes(error))))
    }

    /// What an answer with an object's bytes, or its head alone, says: how many come, and of what. `version` is the
    /// header that tells one content from another.
    pub(crate) fn meta_of(&self, headers: &HeaderMap, version: &str) -> Result<(u64, ObjectMeta), StoreError> {
        let lengths = lengths_of(headers);
        let (length, size) =
            lengths.ok_or_else(|| self.unavailable("the response has no valid content length".to_owned()))?;
        let etag = text_of(headers, version).map(str::to_owned);
        let last_modified = text_of(headers, "last-modified").and_then(parse_http_date);
        Ok((length, ObjectMeta { size, etag, checksum: None, last_modified }))
    }

    /// The bytes of an object from `offset` on; `question` asks for all of them.
    pub(crate) async fn get_from(
        &self,
        store: &dyn ObjectStore,
        question: CloudRequest,
        (key, offset): (&ObjectKey, u64),
        version: &str,
        outcome: impl Fn(RequestFailure) -> StoreError + Send,
    ) -> Result<ObjectStream, StoreError> {
        let question = if offset > 0 { question.header("range", format!("bytes={offset}-")) } else { question };
        let answer = match self.ask(&question).await {
            Ok(answer) => answer,
            Err(RequestFailure::Answer { status: 416, .. }) => return empty_rest(store, key, offset).await,
            Err(refusal) => return Err(outcome(refusal)),
        };
        let (length, meta) = self.meta_of(answer.headers(), version)?;
        if length + offset != meta.size {
            return Err(StoreError::NotSupported { what: format!("{} ignores range requests", self.store) });
        }
        let body = read_body(answer.into_body(), length, self.timeouts.stall, (&self.store, key));
        Ok(ObjectStream { meta, body })
    }

    /// The service's clock, from any answer.
    pub(crate) async fn ask_time(&self, url: String) -> Result<Option<Timestamp>, RequestFailure> {
        match self.ask_whole(&CloudRequest::new(Method::GET, url)).await {
            Ok((headers, _)) => Ok(time_of(&headers)),
            Err(refusal) => match refusal.time() {
                Some(time) => Ok(Some(time)),
                None => Err(refusal),
            },
        }
    }

    /// What people read of a refusal that has a code.
    pub(crate) fn quote(status: u16, code: &str, message: &str) -> String {
        shorten(&match (code, message) {
            ("", "") => format!("HTTP {status}"),
            (code, "") => code.to_owned(),
            ("", message) => format!("HTTP {status}: {message}"),
            (code, message) => format!("{code}: {message}"),
        })
    }
}

fn body_of(pieces: Vec<Bytes>) -> SdkBody {
    match <[Bytes; 1]>::try_from(pieces) {
        Ok([only]) => SdkBody::from(only),
        Err(pieces) if pieces.is_empty() => SdkBody::empty(),
        Err(pieces) => {
            let mut pieces = pieces.into_iter();
            let body = http_body_util::StreamBody::new(futures::stream::poll_fn(move |_| {
                std::task::Poll::Ready(pieces.next().map(|piece| Ok::<_, HttpError>(hyper::body::Frame::data(piece))))
            }));
            SdkBody::from_body_1_x(body)
        }
    }
}

/// The time of an answer, by the service's clock.
fn time_of(headers: &HeaderMap) -> Option<Timestamp> {
    parse_http_date(headers.get(DATE)?.to_str().ok()?)
}

/// `Wed, 23 Dec 2026 18:22:41 GMT`.
pub(crate) fn parse_http_date(text: &str) -> Option<Timestamp> {
    DateTimeParser::new().parse_timestamp(text).ok()
}

/// The same way back.
pub(crate) fn format_http_date(time: Timestamp) -> String {
    time.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string()
}

pub(crate) fn text_of<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// Whether an answer is a page for people.
pub(crate) fn is_html(headers: &HeaderMap) -> bool {
    text_of(headers, "content-type").is_some_and(|kind| kind.starts_with("text/html"))
}

/// The length of an answer's body, and of the object that it is of: they differ where it begins in the middle.
fn lengths_of(headers: &HeaderMap) -> Option<(u64, u64)> {
    let length = text_of(headers, CONTENT_LENGTH.as_str())?.parse().ok()?;
    let total = match text_of(headers, CONTENT_RANGE.as_str()) {
        Some(range) => range.rsplit_once('/')?.1.parse().ok()?,
        None => length,
    };
    Some((length, total))
}

/// What follows the last byte of an object: nothing, if it ends there.
pub(crate) async fn empty_rest(
    store: &dyn ObjectStore,
    key: &ObjectKey,
    offset: u64,
) -> Result<ObjectStream, StoreError> {
    let meta = store.head(key).await?;
    if meta.size == offset {
        return Ok(ObjectStream { meta, body: futures::stream::empty().boxed() });
    }
    let words = format!("it has only {} bytes, but byte {offset} was requested", meta.size);
    Err(StoreError::Corrupt { store: store.describe(), key: key.clone(), words })
}

/// CRC32 of what a store holds under a key: all of it is read.
pub(crate) async fn read_crc32(store: &dyn ObjectStore, key: &ObjectKey) -> Result<u32, StoreError> {
    let mut body = store.get(key).await?.body;
    let mut crc32 = crc32fast::Hasher::new();
    while let Some(chunk) = body.next().await {
        crc32.update(&chunk?);
    }
    Ok(crc32.finalize())
}

/// What a service lists, by the full names that it has.
#[derive(Debug, Default)]
pub(crate) struct ListedNames {
    pub(crate) objects: Vec<(String, u64, Option<Timestamp>)>,
    pub(crate) groups: Vec<String>,
}

impl ListedNames {
    /// Forgets what lies below a directory.
    pub(crate) fn drop_below(&mut self, directory: &str) {
        self.objects.retain(|(name, ..)| !name.starts_with(directory));
        self.groups.retain(|group| !group.starts_with(directory));
    }

    /// Keeps the first entries; tells the least name behind them, where there is more.
    pub(crate) fn cut(&mut self, most: usize, has_more: bool) -> Option<String> {
        let names = self.objects.iter().map(|(name, ..)| name).chain(&self.groups);
        let mut names: Vec<&str> = names.map(String::as_str).collect();
        names.sort_unstable();
        let is_cut = names.len() > most;
        names.truncate(most);
        let last = (*names.last()?).to_owned();
        self.objects.retain(|(name, ..)| *name <= last);
        self.groups.retain(|group| *group <= last);
        let behind = match last.strip_suffix('/').filter(|_| self.groups.contains(&last)) {
            // The character after a slash.
            Some(group) => format!("{group}0"),
            // No name of ours has a character before the blank.
            None => format!("{last} "),
        };
        (is_cut || has_more).then_some(behind)
    }

    /// The entries of the page that was asked for: below the prefix, and behind the text that it starts after.
    pub(crate) fn into_page(self, prefix: &str, request: &ListRequest) -> ListPage {
        let is_behind = |name: &str| request.start_after.as_deref().is_none_or(|after| name > after);
        let mut page = ListPage::default();
        for (name, size, last_modified) in self.objects {
            match name.strip_prefix(prefix) {
                Some(own) if !is_behind(own) => {}
                Some(own) => match ObjectKey::parse(own) {
                    Ok(key) => page.objects.push(ListedObject { key, size, last_modified }),
                    Err(_) => page.foreign += 1,
                },
                None => page.foreign += 1,
            }
        }
        for group in self.groups {
            match group.strip_prefix(prefix) {
                Some(own) if is_behind(own) => page.prefixes.push(own.to_owned()),
                Some(_) => {}
                None => page.foreign += 1,
            }
        }
        page
    }
}

/// The group in which a listing begins, where something of it lies behind the text that the listing starts after.
pub(crate) async fn first_group(store: &dyn ObjectStore, request: &ListRequest) -> Result<Option<String>, StoreError> {
    let ListRequest { prefix, start_after: Some(after), delimiter: true, cursor: None } = request else {
        return Ok(None);
    };
    let Some((group, _)) = after.strip_prefix(prefix.as_str()).and_then(|rest| rest.split_once('/')) else {
        return Ok(None);
    };
    let group = format!("{prefix}{group}/");
    let mut within = ListRequest { start_after: Some(after.clone()), ..ListRequest::under(group.clone()) };
    loop {
        let page = store.list(&within).await?;
        if !page.objects.is_empty() {
            return Ok(Some(group));
        }
        let Some(next) = page.next else { return Ok(None) };
        within.cursor = Some(next);
    }
}

/// The most entries that a page is asked for, as text.
pub(crate) fn page_entries() -> String {
    PAGE_ENTRIES.to_string()
}

/// How `object_store` reaches the services that give tokens: by our own client.
#[derive(Debug, Clone)]
pub(crate) struct TokenHttp {
    pub(crate) http: HttpClient,
    pub(crate) patience: Duration,
}

/// How often it asks them: what lasts longer is for whoever asked us.
pub(crate) fn token_retries() -> RetryConfig {
    RetryConfig { backoff: BackoffConfig::default(), max_retries: 2, retry_timeout: Duration::from_secs(10) }
}

impl HttpConnector for TokenHttp {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<SignerClient> {
        Ok(SignerClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for TokenHttp {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let failed = |kind, error: Box<dyn Error + Send + Sync>| HttpError::new_boxed(kind, error);
        let request = request.map(|body| SdkBody::from(body.as_bytes().cloned().unwrap_or_default()));
        let asked = async {
            let answer =
                self.http.send(request, None).await.map_err(|error| failed(HttpErrorKind::Connect, error.into()))?;
            let (head, body) = answer.into_parts();
            let body = Limited::new(body, LARGEST_ANSWER).collect().await;
            let body = body.map_err(|error| failed(HttpErrorKind::Interrupted, error))?;
            Ok(HttpResponse::from_parts(head, HttpResponseBody::from(body.to_bytes())))
        };
        timeout(self.patience, asked)
            .await
            .unwrap_or_else(|elapsed| Err(failed(HttpErrorKind::Timeout, elapsed.into())))
    }
}

/// What a person should look at where there is no token.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TokenCheck {
    /// Keys were given: they count once the service answers.
    Keys(&'static str),
    /// None were, so that the machine itself was asked, which may never answer.
    NoKeys(&'static str),
}

/// What a failure to get a token means.
pub(crate) fn token_failure(store: &str, error: &(dyn Error + 'static), check: TokenCheck) -> StoreError {
    let (store, words) = (store.to_owned(), format!("no token could be obtained: {}", describe_causes(error)));
    let (TokenCheck::Keys(looked_at) | TokenCheck::NoKeys(looked_at)) = check;
    // Neither its type nor the status is public.
    let is_refused = ["status code: 400", "status code: 401", "status code: 403", "status code: 404"];
    if is_refused.iter().any(|sign| words.contains(sign)) {
        return StoreError::AccessDenied { store, words, check: looked_at };
    }
    let words = match check {
        TokenCheck::Keys(_) => words,
        TokenCheck::NoKeys(_) => format!("{words}; check {looked_at}"),
    };
    StoreError::Unavailable { store, words }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(crate) mod tests {
    use std::sync::{Arc, Mutex};

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// A service that gives tokens, on loopback: answers each path with its document, and notes what was asked.
    pub(crate) async fn give_tokens(
        answers: &'static [(&'static str, &'static str)],
    ) -> (String, Arc<Mutex<Vec<String>>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&asked);
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let (mut request, mut buffer) = (String::new(), [0_u8; 4096]);
                while !is_whole(&request) {
                    match client.read(&mut buffer).await.unwrap() {
                        0 => break,
                        read => request += &String::from_utf8_lossy(&buffer[..read]),
                    }
                }
                let path = request.split([' ', '?']).nth(1).unwrap_or_default().to_owned();
                let body = answers.iter().find(|(known, _)| *known == path).map(|(_, body)| *body);
                let status = if body.is_some() { "200 OK" } else { "401 Unauthorized" };
                let body = body.unwrap_or("who are you?");
                let head = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", body.len());
                noted.lock().unwrap().push(request);
                client.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
            }
        });
        (url, asked)
    }

    fn is_whole(request: &str) -> bool {
        let Some((head, body)) = request.split_once("\r\n\r\n") else { return false };
        let length =
            head.lines().find_map(|line| line.to_ascii_lowercase().strip_prefix("content-length: ")?.parse().ok());
        body.len() >= length.unwrap_or(0)
    }

    pub(crate) fn token_http() -> TokenHttp {
        let patience = Duration::from_secs(5);
        TokenHttp { http: HttpClient::new(Vec::new(), patience).unwrap(), patience }
    }

    #[test]
    fn pages_are_cut_where_the_next_one_can_go_on() {
        let names = |objects: &[&str], groups: &[&str]| ListedNames {
            objects: objects.iter().map(|name| ((*name).to_owned(), 0, None)).collect(),
            groups: groups.iter().map(|name| (*name).to_owned()).collect(),
        };
        assert_eq!(names(&["a", "c"], &["b/"]).cut(3, false), None);
        assert_eq!(names(&["a", "c"], &["b/"]).cut(3, true).as_deref(), Some("c "));
        let mut cut = names(&["a", "c"], &["b/"]);
        assert_eq!(cut.cut(2, false).as_deref(), Some("b0"), "behind everything in the group");
        assert_eq!((cut.objects.len(), cut.groups.len()), (1, 1));
        assert_eq!(
            names(&["a/"], &[]).cut(3, true).as_deref(),
            Some("a/ "),
            "an object that is called like a directory"
        );
    }

    #[test]
    fn dates_are_read_as_services_write_them() {
        let time = parse_http_date("Wed, 23 Dec 2026 18:36:51 GMT").unwrap();
        assert_eq!(time.to_string(), "2026-12-23T18:36:51Z");
        assert_eq!(format_http_date(time), "Wed, 23 Dec 2026 18:36:51 GMT");
    }
}
