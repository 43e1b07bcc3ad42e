//! Copies files through both sides' storage servers, which know where the bytes belong.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ennead_database::{Connection, Error, Password, Sql, sql};
use ennead_host::redaction::Redaction;
use ennead_host::with_causes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http_body_util::BodyExt as _;
use reqwest::{Body, Client, ClientBuilder, Method, RequestBuilder, Response, Url};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

const AT_ONCE: usize = 4;
const SILENCE_MAX: Duration = Duration::from_mins(10);

const OBJECTS: &str = "SELECT bucket_id || '/' || name AS path, metadata ->> 'size' AS size,
    metadata ->> 'mimetype' AS content_type, metadata ->> 'cacheControl' AS cache_control,
    extract(epoch FROM updated_at)::float8 AS updated FROM storage.objects";
/// Holds for the row of a file's current version. A bucket with versions also has rows for earlier
/// ones, and for deletions. Older servers lack these columns.
const IS_CURRENT: &str = "to_jsonb(objects) ->> 'archived_at' IS NULL
    AND to_jsonb(objects) -> 'is_delete_marker' IS DISTINCT FROM 'true'";

#[derive(Debug, Deserialize)]
struct Object {
    path: String,
    size: Option<String>,
    content_type: Option<String>,
    cache_control: Option<String>,
    updated: Option<f64>,
}

/// A project's storage server.
pub struct Storage {
    client: Client,
    /// The project's address, such as `https://PROJECT.supabase.co`.
    url: Url,
    service_key: Password,
}

impl Storage {
    /// The client says how the server is reached and verified.
    pub fn new(client: ClientBuilder, url: &str, service_key: Password) -> Result<Self, Error> {
        // A redirect would pass the key to another address.
        let client = client.redirect(reqwest::redirect::Policy::none()).read_timeout(SILENCE_MAX);
        let url = Url::parse(url).map_err(|_| Error::new(format!("{url} is not a URL")))?;
        Ok(Self { client: client.build().map_err(failed)?, url, service_key })
    }

    fn request(&self, method: Method, path: &str) -> Result<RequestBuilder, Error> {
        // In a URL, such a name would resolve to another path, which would then get the key.
        if path.split('/').any(|part| part == "." || part == "..")
            || path.contains(['\t', '\n', '\r'])
        {
            return Err(Error::new("rename it at the source"));
        }

        let mut url = self.url.clone();
        let no_base = |()| Error::new(format!("{} is not the address of a project", self.url));
        url.path_segments_mut()
            .map_err(no_base)?
            .pop_if_empty()
            .extend(["storage", "v1", "object"])
            .extend(path.split('/'));

        let key = self.service_key.expose();
        let request = self.client.request(method, url).header("apikey", key);
        // Supabase wants a key that is not a JWT only in `apikey`.
        Ok(if key.starts_with("sb_") { request } else { request.bearer_auth(key) })
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, Error> {
        let mut response = request.send().await.map_err(failed)?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }

        let text = response.chunk().await.ok().flatten().unwrap_or_default();
        let text =
            Redaction::of_words(self.service_key.expose()).apply(&String::from_utf8_lossy(&text));
        Err(Error::new(format!("{} answers {status}: {text:.300}", self.url)))
    }

    async fn download(&self, path: &str) -> Result<Response, Error> {
        self.send(self.request(Method::GET, &format!("authenticated/{path}"))?).await
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn failed(error: reqwest::Error) -> Error {
    Error::new(with_causes(&error))
}

pub(super) async fn has_storage(session: &Connection) -> Result<bool, Error> {
    session.value("SELECT to_regclass('storage.objects') IS NOT NULL", &[]).await
}

/// Remembers the versions of the uploaded files, which are part of their addresses in the bucket.
pub(super) async fn note_uploads(here: &Connection) -> Result<(), Error> {
    let create = sql!(
        "CREATE TEMPORARY TABLE uploaded AS SELECT bucket_id, name, version FROM storage.objects WHERE {}",
        Sql::from(IS_CURRENT)
    );
    here.run(create).await
}

/// Gives the source's rows the versions of [`note_uploads`], and removes those without a file.
pub(super) async fn point_at_uploads(
    here: &Connection,
    say: &impl Fn(String),
) -> Result<(), Error> {
    let earlier = sql!("FROM storage.objects WHERE NOT ({})", Sql::from(IS_CURRENT));
    let count: u64 = here.value(sql!("SELECT count(*) {}", earlier), &[]).await?;
    if count > 0 {
        say(format!("left out: {count} earlier versions of files, and marks of deleted ones"));
        here.run(sql!("DELETE {}", earlier)).await?;
    }

    let keep = "UPDATE storage.objects own SET version = uploaded.version FROM pg_temp.uploaded
        WHERE (own.bucket_id, own.name) = (uploaded.bucket_id, uploaded.name)";
    here.run(keep).await
}

async fn current(session: &Connection) -> Result<Vec<Object>, Error> {
    session.rows(sql!("{} WHERE {}", Sql::from(OBJECTS), Sql::from(IS_CURRENT)), &[]).await
}

/// Copies the files that the target lacks, or has in an older version. Returns their number.
pub(super) async fn copy(
    (there, source): (&Connection, &Storage),
    (here, target): (&Connection, &Storage),
    say: &impl Fn(String),
) -> Result<usize, Error> {
    let mut wanted = if has_storage(there).await? { current(there).await? } else { Vec::new() };
    if wanted.is_empty() {
        return Ok(0);
    }
    if !has_storage(here).await? {
        return Err(Error::new("the source has files: deploy supabase-storage first"));
    }

    // A bucket gets its settings later, with the rows: its limits may be lower now than when old
    // files were uploaded.
    let buckets: Vec<(String, String)> =
        there.column("SELECT json_build_array(id, name) FROM storage.buckets", &[]).await?;
    for (id, name) in buckets {
        here.execute(
            "INSERT INTO storage.buckets (id, name) VALUES ($1, $2) ON CONFLICT DO NOTHING",
            &[&id, &name],
        )
        .await?;
    }

    let existing = current(here).await?;
    let existing: BTreeMap<&str, &Object> =
        existing.iter().map(|file| (file.path.as_str(), file)).collect();
    wanted.retain(|file| {
        !existing
            .get(file.path.as_str())
            .is_some_and(|copy| copy.size == file.size && copy.updated >= file.updated)
    });

    let total = wanted.len();

    let copies = stream::iter(wanted.iter().enumerate()).map(|(index, file)| async move {
        if index % 100 == 0 {
            say(format!("copying files: {index} of {total} are done"));
        }
        copy_file(source, target, file)
            .await
            .map_err(|error| error.context(format!("cannot copy {:?}", file.path)))
    });
    copies.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    Ok(total)
}

/// Streams a file to the target, and reads it back to verify it.
async fn copy_file(source: &Storage, target: &Storage, file: &Object) -> Result<(), Error> {
    let sent = Arc::new(Mutex::new(Sha256::new()));
    let hash = Arc::clone(&sent);
    let body = Body::from(source.download(&file.path).await?).map_frame(move |frame| {
        if let Some(bytes) = frame.data_ref() {
            hash.lock().unwrap_or_else(PoisonError::into_inner).update(bytes);
        }
        frame
    });

    let upload = target
        .request(Method::POST, &file.path)?
        .header("x-upsert", "true")
        .header("content-type", file.content_type.as_deref().unwrap_or("application/octet-stream"))
        .header("cache-control", file.cache_control.as_deref().unwrap_or("no-cache"));
    target.send(upload.body(Body::wrap(body))).await?;

    let (mut stored, mut response) = (Sha256::new(), target.download(&file.path).await?);
    while let Some(bytes) = response.chunk().await.map_err(failed)? {
        stored.update(bytes);
    }
    if sent.lock().unwrap_or_else(PoisonError::into_inner).finalize_reset() == stored.finalize() {
        return Ok(());
    }

    target.send(target.request(Method::DELETE, &file.path)?).await?;
    Err(Error::new("it differed from what was uploaded"))
}

#[cfg(test)]
mod tests {
    use axum::body::Bytes;
    use axum::extract::{Path, State};
    use axum::http::{HeaderMap, StatusCode};
    use axum::routing::{get, post};

    use super::*;

    type Files = Arc<Mutex<BTreeMap<String, Bytes>>>;

    /// Serves files as Supabase's storage does, but keeps at most eight bytes of each.
    async fn serve(files: Files) -> Storage {
        let read = async |State(files): State<Files>, Path(path): Path<String>| {
            files.lock().unwrap()[&path].clone()
        };
        let write = async |State(files): State<Files>, Path(path): Path<String>, body: Bytes| {
            files.lock().unwrap().insert(path, body.slice(..body.len().min(8)));
        };
        let delete = async |State(files): State<Files>, Path(path): Path<String>| {
            files.lock().unwrap().remove(&path);
        };
        let refuse = async |headers: HeaderMap| (StatusCode::FORBIDDEN, format!("{headers:?}"));
        let router = axum::Router::new()
            .route("/storage/v1/object/authenticated/refused", get(refuse))
            .route("/storage/v1/object/authenticated/{*path}", get(read))
            .route("/storage/v1/object/{*path}", post(write).delete(delete));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        tokio::spawn(axum::serve(listener, router.with_state(files)).into_future());

        ennead_host::tls::install_provider();
        Storage::new(Client::builder().no_proxy(), &url, Password::new("key")).unwrap()
    }

    #[tokio::test]
    async fn a_secret_key_is_no_bearer_token_and_is_in_no_error() {
        let service_key = Password::new("sb_secret_of-the-source");
        let source = Storage { service_key, ..serve(Files::default()).await };

        let error = source.download("refused").await.unwrap_err().to_string();
        assert!(
            error.contains(r#""apikey": "[redacted]""#) && !error.contains("Bearer"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn a_file_arrives_whole_or_not_at_all() {
        let files = [("b/ä #?.txt", "short"), ("b/long", "more than eight"), ("b/.\t./x", "")];
        let there =
            Files::new(Mutex::new(files.map(|(path, text)| (path.to_owned(), text.into())).into()));
        let here = Files::default();
        let (source, target) = (serve(there).await, serve(here.clone()).await);

        let mut results = Vec::new();
        for (path, _) in files {
            let file = serde_json::from_value(serde_json::json!({ "path": path })).unwrap();
            results
                .push(copy_file(&source, &target, &file).await.map_err(|error| error.to_string()));
        }

        let errors = ["it differed from what was uploaded", "rename it at the source"];
        assert_eq!(results, [Ok(()), Err(errors[0].to_owned()), Err(errors[1].to_owned())]);
        assert_eq!(
            Vec::from_iter(here.lock().unwrap().clone()),
            [("b/ä #?.txt".to_owned(), "short".into())]
        );
    }
}
