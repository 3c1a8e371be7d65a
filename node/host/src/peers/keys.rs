//! Mutual TLS between nodes on different machines, with keys that were created together with the cluster.
//!
//! The cluster has its own certificate authority, and each node has a certificate that names its slot. The caller
//! checks that it has reached the right slot. The other end checks that the caller's certificate names the slot in the
//! greeting ([`names`]).

use super::Tunnels;
use crate::config::{Config, HTTPS};
use plait_base::Slot;
use rustls_pki_types::ServerName;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::{
    Certificate, CertificateDer, ClientTlsConfig, Endpoint, Error, Identity, Server, ServerTlsConfig,
};
use webpki::EndEntityCert;

/// This node's certificate, and the authority that must have signed the other nodes' certificates.
pub struct Keys {
    authority: Certificate,
    identity: Identity,
    pub tunnels: Arc<Tunnels>,
}

impl Keys {
    /// Reads the files that `tls.*` names. `None` if no address of a peer begins with `https://`.
    pub fn read(config: &Config) -> Result<Option<Keys>, String> {
        let addresses = config.peers.iter().chain([&config.listen.peers]);
        if !addresses.into_iter().any(|address| address.starts_with(HTTPS)) {
            return Ok(None);
        }
        let tls = &config.tls;
        let read = |key: &str, path: &str| {
            std::fs::read(path).map_err(|error| format!("{path} (`{key}`) can't be read: {error}"))
        };
        let mode = std::fs::metadata(&tls.key).map_or(0, |found| found.mode() & 0o777);
        if mode & 0o077 != 0 {
            return Err(format!(
                "other users can read the private key {} (mode {mode:o}): anybody may have it; make new keys, and keep \
                 the file to its owner (chmod 600)",
                tls.key
            ));
        }
        let unusable = |error: &dyn std::error::Error| {
            format!(
                "the keys in `tls.ca`, `tls.cert` and `tls.key` can't be used: {}",
                super::dial::whole(error)
            )
        };
        let keys = Keys {
            authority: Certificate::from_pem(read("tls.ca", &tls.ca)?),
            identity: Identity::from_pem(read("tls.cert", &tls.cert)?, read("tls.key", &tls.key)?),
            tunnels: Arc::new(Tunnels::new(config).map_err(|error| unusable(&error))?),
        };
        match Server::builder().tls_config(keys.server(Duration::ZERO)) {
            Ok(_) => Ok(Some(keys)),
            Err(error) => Err(unusable(&error)),
        }
    }

    fn server(&self, handshake_max: Duration) -> ServerTlsConfig {
        ServerTlsConfig::new()
            .identity(self.identity.clone())
            .client_ca_root(self.authority.clone())
            .timeout(handshake_max)
    }

    /// Makes the server accept only nodes of this cluster.
    pub fn serve(&self, server: Server, handshake_max: Duration) -> Server {
        server.tls_config(self.server(handshake_max)).expect("the keys were tried when they were read")
    }

    /// Returns an endpoint that connects only if the server's certificate names `slot`.
    pub fn call(&self, slot: Slot) -> Result<Endpoint, Error> {
        let tls = ClientTlsConfig::new()
            .domain_name(slot.to_string())
            .ca_certificate(self.authority.clone())
            .identity(self.identity.clone());
        Endpoint::from_static("https://peer").tls_config(tls)
    }
}

/// True if the certificate names this slot.
pub fn names(chain: &[CertificateDer<'static>], slot: Slot) -> bool {
    let name = ServerName::try_from(slot.to_string()).expect("a slot's name can be that of a host");
    let first = chain.first().and_then(|der| EndEntityCert::try_from(der).ok());
    first.is_some_and(|certificate| certificate.verify_is_valid_for_subject_name(&name).is_ok())
}
