//! Sends a signed request to a bucket, and repeats it while the provider is slow or busy.

use std::time::Duration;

use ennead_components::leaf::CA_PATH;
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_host::{Command, Host, one_line};
use ennead_model::{Bucket, sha256_hex};
use ennead_platform::progress::tell_while;
use ennead_terminal::error::{CommandError, chain};

/// How long a provider gets for a request, and how long one is repeated.
const PATIENT: Duration = Duration::from_mins(1);
/// The same, if a failure only leads to a warning.
const HURRIED: Duration = Duration::from_secs(10);
/// The pauses between attempts, in seconds.
const PAUSES_S: [u64; 5] = [1, 2, 4, 8, 15];
/// The statuses with which curl reports that DNS, the network or the server has failed. Source:
/// `curl(1)`, "Exit codes".
const NO_ANSWER: [i32; 10] = [6, 7, 16, 18, 28, 35, 52, 55, 56, 92];

/// Why a test of a bucket has not passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The provider is down, slow or busy, so the test shows nothing.
    Unavailable,
    /// The spec, a secret or the key's rights are wrong.
    Settings,
    /// An application's key opens the backups.
    OpenBackups,
}

/// A test of a bucket that has not passed.
#[derive(Debug)]
pub struct Failure {
    pub cause: Cause,
    pub error: CommandError,
}

impl Failure {
    /// Returns one whose message is `what`, a colon and `why`.
    pub(super) fn new(cause: Cause, what: &str, why: &str, hint: impl Into<String>) -> Self {
        Self { cause, error: CommandError::blocked(format!("{what}: {why}")).hint(hint) }
    }
}

/// An access key.
#[derive(Clone, Copy)]
pub struct Key<'a> {
    /// The bucket in whose table it is.
    pub of: &'a Bucket,
    pub secret: &'a str,
}

/// A provider's answer, unless it says that the provider is busy or down.
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) body: String,
}

impl Answer {
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Returns the first word in an XML element; empty if there is none.
    pub(super) fn element(&self, name: &str) -> &str {
        let rest = self.body.split_once(&format!("<{name}>")).unwrap_or_default().1;
        rest.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default()
    }

    /// Returns the status with the error's code, such as `404 NoSuchBucket`.
    fn summary(&self) -> String {
        format!("{} {}", self.status, self.element("Code")).trim().to_owned()
    }

    /// Returns the failure for an unexpected answer to a request with this key.
    pub(super) fn refusal(&self, what: &str, bucket: &Bucket, key: Key<'_>) -> Failure {
        let (name, secret) = (&key.of.name, key.of.secret_name());
        let hint = match self.element("Code") {
            "SignatureDoesNotMatch" => {
                format!("set the key's secret part: ennead secret set {secret}")
            }
            "InvalidAccessKeyId" => format!("check `key` in [buckets.{name}]"),
            "NoSuchBucket" => format!(
                "create the bucket {} at your provider; one for backups needs object lock from the start",
                bucket.bucket
            ),
            _ => format!(
                "check [buckets.{}], the secret {secret}, and the key's rights",
                bucket.name
            ),
        };
        Failure::new(Cause::Settings, what, &self.summary(), hint)
    }
}

/// Who sends requests, and how patiently.
#[derive(Clone, Copy)]
pub struct Sender<'a> {
    pub host: &'a dyn Host,
    /// Whether the host is a node, and not the operator's machine.
    pub is_node: bool,
    /// Whether the work goes on without an answer, so that waiting long is pointless.
    pub is_hurried: bool,
}

impl Sender<'_> {
    /// Requests `path` below a bucket. `arguments` are curl's. An error begins with `what`.
    pub(super) async fn send(
        self,
        what: &str,
        (bucket, key): (&Bucket, Key<'_>),
        path: &str,
        arguments: &[&str],
    ) -> Result<Answer, Failure> {
        let patience = if self.is_hurried { HURRIED } else { PATIENT };
        let curl = self.curl(bucket, key, path, patience).args(arguments.iter().copied());

        let (watch, mut pauses_s) = (Stopwatch::start(), PAUSES_S.into_iter());
        let attempts = async {
            loop {
                let failure = match self.attempt(what, bucket, &curl).await {
                    Err(failure) if failure.cause == Cause::Unavailable => failure,
                    answer => return answer,
                };
                match pauses_s.next().map(Duration::from_secs) {
                    Some(pause) if watch.elapsed() + pause < patience => pause_for(pause).await,
                    _ => return Err(failure),
                }
            }
        };
        tell_while(&format!("waiting for the bucket {}", bucket.name), Box::pin(attempts)).await
    }

    fn curl(self, bucket: &Bucket, key: Key<'_>, path: &str, limit: Duration) -> Command {
        let curl = Command::new("curl")
            .args(["--disable", "--silent", "--show-error", "--config", "-"])
            .args(["--max-time", &limit.as_secs().to_string(), "--max-filesize", "65536"])
            .args(["--aws-sigv4", &format!("aws:amz:{}:s3", bucket.region)])
            .args(["--write-out", "\n%{http_code}"])
            .arg(format!("{}/{}{path}", bucket.endpoint, bucket.bucket))
            .stdin(format!("user = \"{}:{}\"\n", key.of.key, key.secret))
            .deadline(2 * limit);

        if self.is_node {
            let ca = bucket.is_in_lab.then_some(["--cacert", CA_PATH]);
            return curl.user("nobody").args(ca.into_iter().flatten());
        }
        // S3 requires this header, and older versions of curl do not send it. This machine sends no
        // bodies, and has no file with the CA of a platform in the lab.
        let in_lab = bucket.is_in_lab.then_some(["--insecure", "--noproxy", "*"]);
        curl.args(["--header", &format!("x-amz-content-sha256: {}", sha256_hex(""))])
            .args(in_lab.into_iter().flatten())
    }

    async fn attempt(self, what: &str, bucket: &Bucket, curl: &Command) -> Result<Answer, Failure> {
        let check = format!("check `endpoint` in [buckets.{}]", bucket.name);
        let output = self.host.run(curl).await.map_err(|error| {
            let hint = "check that curl is installed, and try again";
            Failure::new(Cause::Unavailable, what, &chain(&error), hint)
        })?;
        if !output.success() {
            let why = one_line(&output.stderr_tail());
            if !NO_ANSWER.contains(&output.status) {
                return Err(Failure::new(Cause::Settings, what, &why, check));
            }
            let hint = format!("try again later, or {check}");
            return Err(Failure::new(Cause::Unavailable, what, &why, hint));
        }

        let text = output.stdout_text();
        let (body, status) = text.rsplit_once('\n').unwrap_or_default();
        let answer = Answer { status: status.parse().unwrap_or(0), body: body.to_owned() };
        if matches!(answer.status, 408 | 429 | 500..) || answer.element("Code") == "RequestTimeout"
        {
            let hint = "the provider is busy or down: try again later";
            return Err(Failure::new(Cause::Unavailable, what, &answer.summary(), hint));
        }
        Ok(answer)
    }
}
