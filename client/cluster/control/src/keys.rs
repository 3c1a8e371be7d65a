//! Certificates and keys with which nodes on different machines prove their identity. Each cluster has its
//! own.
//!
//! The directory `keys/` has the certificate of this cluster's certificate authority, and for each node a
//! private key and a certificate with its slot. The authority's private key is never written, so no further
//! certificate can be signed. To replace all keys, remove `keys/` and run `plait up`.
//! `keys/sql/` has another authority, and the one certificate that all nodes show to the clients of SQL.

use crate::exposure::Exposure;
use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::slot::Slot;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, Error, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};
use std::path::{Path, PathBuf};

const SQL: &str = "sql";
/// The file with the advertised host that the certificate names.
const SQL_HOST: &str = "host";
pub const SQL_CERT: &str = "server.pem";
pub const SQL_KEY: &str = "server.key";

/// The files of the certificate for SQL and of its private key.
pub fn for_sql(place: &Place) -> [PathBuf; 2] {
    [SQL_CERT, SQL_KEY].map(|name| place.keys().join(SQL).join(name))
}

/// Makes the keys if there are none.
pub fn make(place: &Place) -> Res<()> {
    make_once(&place.keys(), || generate(&place.name))?;
    make_once(&place.keys().join(SQL), || generate_for_sql(&place.name, &[]))
}

/// Replaces the certificate for SQL and its authority, unless it names the advertised host.
pub fn cover_advertised_host(place: &Place) -> Res<()> {
    let exposure = Exposure::of(place);
    let dir = place.keys().join(SQL);
    let named = std::fs::read_to_string(dir.join(SQL_HOST)).unwrap_or_default();
    if exposure.is_local() || named == exposure.host {
        return Ok(());
    }

    home::remove_tree(&dir)?;
    make_once(&dir, || {
        let mut files = generate_for_sql(&place.name, std::slice::from_ref(&exposure.host))?;
        files.push((SQL_HOST.to_owned(), exposure.host.clone()));
        Ok(files)
    })
}

fn make_once(dir: &Path, generate: impl Fn() -> Result<Vec<(String, String)>, Error>) -> Res<()> {
    if dir.exists() {
        return Ok(());
    }
    let files = generate().map_err(|e| Fail::bug("the nodes' keys can't be made", e))?;
    // The directory gets its final name when it is complete, so an interrupted attempt does no harm.
    let next = dir.with_extension("next");
    home::make_dir(&next)?;
    for (name, text) in files {
        home::write(&next.join(name), &text)?;
    }
    std::fs::rename(&next, dir).map_err(|e| Fail::file("make", dir, &e))
}

fn authority(name: String) -> Result<CertifiedIssuer<'static, KeyPair>, Error> {
    let mut authority = CertificateParams::default();
    authority.distinguished_name.push(DnType::CommonName, name);
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    CertifiedIssuer::self_signed(authority, KeyPair::generate()?)
}

/// One certificate serves all nodes, because the front door passes a client to any of them. It names this machine,
/// and `hosts`.
pub fn generate_for_sql(cluster: &str, hosts: &[String]) -> Result<Vec<(String, String)>, Error> {
    let (authority, key) = (authority(format!("plait {cluster} sql"))?, KeyPair::generate()?);
    let local = ["localhost", "127.0.0.1", "::1"].map(str::to_owned);
    let mut server = CertificateParams::new([&local, hosts].concat())?;
    server.distinguished_name.push(DnType::CommonName, "127.0.0.1");
    server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    server.use_authority_key_identifier_extension = true;
    let signed = server.signed_by(&key, &authority)?;
    let files = [("ca.pem", authority.pem()), (SQL_CERT, signed.pem()), (SQL_KEY, key.serialize_pem())];
    Ok(files.map(|(name, text)| (name.to_owned(), text)).into())
}

/// Generates an authority for administration, a certificate from it, and the certificate's private key, as PEM texts.
/// It is not the nodes' authority, so this key can be replaced alone, and can't pass for a node.
pub fn generate_for_admin(cluster: &str) -> Result<[String; 3], Error> {
    let (authority, key) = (authority(format!("plait {cluster} admin"))?, KeyPair::generate()?);
    let mut admin = CertificateParams::new(["admin".to_owned()])?;
    admin.distinguished_name.push(DnType::CommonName, "admin");
    admin.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    Ok([authority.pem(), admin.signed_by(&key, &authority)?.pem(), key.serialize_pem()])
}

/// Generates the certificates and keys between nodes. Returns pairs of file name and PEM text.
pub fn generate(cluster: &str) -> Result<Vec<(String, String)>, Error> {
    let authority = authority(format!("plait {cluster}"))?;
    let mut files = vec![("ca.pem".to_owned(), authority.pem())];
    for slot in Slot::ALL {
        let key = KeyPair::generate()?;
        let mut node = CertificateParams::new([slot.to_string()])?;
        node.distinguished_name.push(DnType::CommonName, slot.to_string());
        node.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        files.push((format!("{slot}.pem"), node.signed_by(&key, &authority)?.pem()));
        files.push((format!("{slot}.key"), key.serialize_pem()));
    }
    Ok(files)
}
