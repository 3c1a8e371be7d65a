//! Certificates and keys with which nodes on different machines prove their identity. Each cluster has its
//! own.
//!
//! The directory `keys/` has the certificate of this cluster's certificate authority, and for each node a
//! private key and a certificate with its slot. The authority's private key is never written, so no further
//! certificate can be signed. To replace all keys, remove `keys/` and run `plait up`.

use crate::fail::{Fail, Res};
use crate::home::{self, Place};
use crate::slot::Slot;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, Error, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};

/// Makes the keys if there are none.
pub fn make(place: &Place) -> Res<()> {
    let dir = place.keys();
    if dir.exists() {
        return Ok(());
    }
    let files = generate(&place.name).map_err(|e| Fail::bug("the nodes' keys can't be made", e))?;
    // The directory gets its final name when it is complete, so an interrupted attempt does no harm.
    let next = dir.with_extension("next");
    home::make_dir(&next)?;
    for (name, text) in files {
        home::write(&next.join(name), &text)?;
    }
    std::fs::rename(&next, &dir).map_err(|e| Fail::file("make", &dir, &e))
}

/// Generates all certificates and keys. Returns pairs of file name and PEM text.
fn generate(cluster: &str) -> Result<Vec<(String, String)>, Error> {
    let mut authority = CertificateParams::default();
    authority.distinguished_name.push(DnType::CommonName, format!("plait {cluster}"));
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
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
