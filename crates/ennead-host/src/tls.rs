//! The cryptography of all TLS connections that ennead makes or accepts.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::{ClientConfig, ConfigBuilder, ServerConfig, WantsVerifier};

const HAS_VERSIONS: &str = "ring has cipher suites for TLS 1.2 and 1.3";

/// Returns the provider, which is *ring*.
#[expect(deprecated, reason = "it has no post-quantum key exchange, which `limits.md` says")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Makes [`provider`] the default of this process, which `reqwest` needs. Later calls do nothing.
pub fn install_provider() {
    // It fails only if one is installed already, and that is the same one.
    let _ = Arc::unwrap_or_clone(provider()).install_default();
}

/// Begins the settings of a client, for TLS 1.2 and 1.3.
pub fn client() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    let builder = ClientConfig::builder_with_provider(provider());
    builder.with_safe_default_protocol_versions().expect(HAS_VERSIONS)
}

/// Begins the settings of a server, for TLS 1.2 and 1.3.
pub fn server() -> ConfigBuilder<ServerConfig, WantsVerifier> {
    let builder = ServerConfig::builder_with_provider(provider());
    builder.with_safe_default_protocol_versions().expect(HAS_VERSIONS)
}
