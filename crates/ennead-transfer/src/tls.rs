//! Verifies a source's certificate as libpq does for each `sslmode`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ennead_database::Error;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_postgres_rustls::MakeRustlsConnect;

/// What a certificate must prove.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Check {
    Nothing,
    Ca,
    CaAndName,
}

/// The TLS state of one login.
#[derive(Debug)]
pub(crate) struct Connector {
    check: Check,
    /// Whether the server must prove that it has its certificate's key.
    needs_signature: bool,
    /// The certificates that the user has given.
    given: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    provider: Arc<CryptoProvider>,
    has_failed: AtomicBool,
}

/// Extracts the certificates from a file. It may also contain a private key, which must not leave
/// this machine.
pub(crate) fn only_certificates(pem: &[u8]) -> Result<String, Error> {
    const END: &str = "-----END CERTIFICATE-----";
    let text = String::from_utf8_lossy(pem);
    let blocks = text.split_inclusive(END).filter(|block| block.ends_with(END));
    let blocks =
        blocks.filter_map(|block| Some(&block[block.rfind("-----BEGIN CERTIFICATE-----")?..]));
    let pem = blocks.collect::<Vec<_>>().join("\n") + "\n";

    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    if certificates.unwrap_or_default().is_empty() {
        return Err(Error::new("it has no certificate in PEM format"));
    }
    Ok(pem)
}

impl Connector {
    /// Takes the CAs as PEM; `None` means those of the system.
    pub(crate) fn new(check: Check, ca: Option<&str>, binds: bool) -> Result<Arc<Self>, Error> {
        let given = CertificateDer::pem_slice_iter(ca.unwrap_or_default().as_bytes());
        let given: Vec<_> = given.collect::<Result<_, _>>().map_err(Error::new)?;

        let mut roots = RootCertStore::empty();
        if ca.is_none() && check != Check::Nothing {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        roots.add_parsable_certificates(given.clone());

        Ok(Arc::new(Self {
            check,
            needs_signature: binds || check != Check::Nothing,
            given,
            roots,
            provider: ennead_host::tls::provider(),
            has_failed: AtomicBool::new(false),
        }))
    }

    pub(crate) fn for_postgres(self: &Arc<Self>) -> Result<MakeRustlsConnect, Error> {
        let config = ClientConfig::builder_with_provider(self.provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(Error::new)?
            .dangerous()
            .with_custom_certificate_verifier(self.clone());
        Ok(MakeRustlsConnect::new(config.with_no_client_auth()))
    }

    /// Returns whether it has refused a certificate.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        if self.check == Check::Nothing {
            return Ok(());
        }

        let parsed = ParsedCertificate::try_from(certificate)?;
        // A self-signed certificate is its own CA, which rustls would refuse.
        if !self.given.contains(certificate) {
            let algorithms = self.provider.signature_verification_algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                chain,
                now,
                algorithms,
            )?;
        }

        if self.check == Check::CaAndName {
            verify_server_name(&parsed, name)?;
        }
        Ok(())
    }
}

impl ServerCertVerifier for Connector {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verified = self.verify(certificate, chain, name, now);
        self.has_failed.store(verified.is_err(), Ordering::Relaxed);
        verified.map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        // rustls cannot read old kinds of certificates, and an unverified key proves nothing.
        if !self.needs_signature {
            return Ok(HandshakeSignatureValid::assertion());
        }

        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        if !self.needs_signature {
            return Ok(HandshakeSignatureValid::assertion());
        }

        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
