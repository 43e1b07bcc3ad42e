//! Access control for the pages. Any website can make a browser send requests here, so the origin
//! of a request is checked as well as its cookie.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::{HeaderMap, Method, header};
use ennead_host::clock::Stopwatch;
use ennead_model::sha256_hex;

/// How long a browser stays signed in.
const SESSION: Duration = Duration::from_hours(12);
const COOKIE: &str = "ennead-console";

/// Which browsers are signed in.
#[derive(Debug)]
pub struct Access {
    /// The only accepted `Host` header. Another one means that some other name resolves to this
    /// address (DNS rebinding).
    host: String,
    /// Digest of the key in the address that the owner opens.
    key: String,
    /// A random path above all pages, which a browser learns by signing in. Browsers send a cookie
    /// to all ports of a host, also to those of other accounts, but only below the cookie's path.
    pub(crate) root: String,
    /// Time since sign-in, by the digest of the browser's cookie.
    sessions: Mutex<BTreeMap<String, Stopwatch>>,
}

impl Access {
    /// Creates a random key for signing in, and returns it too. `host` is the address with its
    /// port.
    pub fn new(host: String) -> (Self, String) {
        let key = secret();
        let root = format!("/{:032x}", rand::random::<u128>());
        (Self { host, key: sha256_hex(&key), root, sessions: Mutex::default() }, key)
    }

    fn sessions(&self) -> MutexGuard<'_, BTreeMap<String, Stopwatch>> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a request is addressed to these pages and, unless it is a `GET`, comes from
    /// one of them.
    pub(crate) fn is_meant(&self, method: &Method, headers: &HeaderMap) -> bool {
        let is = |name, wanted: &str| headers.get(name).is_some_and(|value| value == wanted);
        let is_ours = || is(header::ORIGIN, &format!("http://{}", self.host));
        is(header::HOST, &self.host) && (method == Method::GET || is_ours())
    }

    /// Signs in with the key; returns the cookie.
    pub(crate) fn sign_in(&self, key: &str) -> Option<String> {
        if sha256_hex(key) != self.key {
            return None;
        }

        let token = secret();
        self.sessions().insert(sha256_hex(&token), Stopwatch::start());

        let (root, seconds) = (&self.root, SESSION.as_secs());
        // Not `Strict`: the browser arrives from a local file, so it would not send such a cookie
        // after the redirect.
        Some(format!("{COOKIE}={token}; Path={root}/; HttpOnly; SameSite=Lax; Max-Age={seconds}"))
    }

    /// Returns whether a request comes from a browser that is signed in.
    pub(crate) fn is_signed_in(&self, headers: &HeaderMap) -> bool {
        let mut sessions = self.sessions();
        sessions.retain(|_, since| since.elapsed() < SESSION);

        let cookies =
            headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
        let token_digest = |cookie: &str| {
            let (key, token) = cookie.trim().split_once('=')?;
            (key == COOKIE).then(|| sha256_hex(token))
        };

        let mut tokens = cookies.flat_map(|cookies| cookies.split(';')).filter_map(token_digest);
        tokens.any(|token| sessions.contains_key(&token))
    }
}

fn secret() -> String {
    format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>())
}
