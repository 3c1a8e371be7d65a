//! Reads a directory that `plait hosts` wrote, and gives it the tunnel and the key for administration.
//!
//! A new directory gets them in the same way as one of an older release. The user's own edits stay.

use crate::attached::{ADMIN_CERT, ADMIN_KEY};
use crate::fail::{Fail, Res};
use crate::slot::Slot;
use crate::{cluster, home, keys};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Distance from a node's port for the other nodes to that of its tunnel.
pub(super) const TUNNEL: u16 = 10;
const ADMIN_AUTHORITY: &str = "admin-ca.pem";
/// The words with which `install.sh` begins the list of the files that it copies.
const COPIES: &str = "-m 600 node.toml ";

fn unusable(path: &Path, why: impl ToString) -> Fail {
    Fail::usage(format!("{} can't be used", path.display()), why.to_string().trim())
        .next("name the directory that `plait hosts` wrote, with n1, n2 and n3 in it; or correct this file")
}

fn read(path: &Path) -> Res<String> {
    std::fs::read_to_string(path).map_err(|e| unusable(path, e))
}

/// The `node.toml` of one machine.
pub struct NodeFile {
    path: PathBuf,
    text: String,
    /// The values by dotted key.
    pub values: BTreeMap<String, toml::Value>,
}

impl NodeFile {
    pub fn read(dir: &Path, slot: Slot) -> Res<NodeFile> {
        let path = dir.join(format!("{slot}/node.toml"));
        let (text, mut values) = (read(&path)?, BTreeMap::new());
        cluster::flatten("", text.parse().map_err(|e| unusable(&path, e))?, &mut values);
        Ok(NodeFile { path, text, values })
    }

    pub fn text(&self, key: &str) -> Res<&str> {
        let value = self.values.get(key).and_then(toml::Value::as_str);
        value.ok_or_else(|| unusable(&self.path, format!("it lacks `{key}`")))
    }

    /// The host and the port in a key's value.
    pub fn address(&self, key: &str) -> Res<(&str, u16)> {
        let parts = self.text(key)?.trim_start_matches("https://").rsplit_once(':');
        let address = parts.and_then(|(host, port)| Some((host, port.parse().ok()?)));
        address.ok_or_else(|| unusable(&self.path, format!("`{key}` has no port")))
    }

    fn with_tunnel(&self) -> Res<String> {
        let mut document: toml_edit::DocumentMut = self.text.parse().map_err(|e| unusable(&self.path, e))?;
        let (any, port) = self.address("listen.peers")?;
        let authority = Path::new(self.text("tls.ca")?).with_file_name(ADMIN_AUTHORITY);
        for (table, name, value) in [
            ("listen", "tunnel", toml_edit::value(format!("{any}:{}", port.saturating_add(TUNNEL)))),
            ("tls", "admin_ca", toml_edit::value(authority.display().to_string())),
            ("cache", "tls", toml_edit::value(true)),
        ] {
            let key = format!("{table}.{name}");
            match document.get_mut(table).and_then(toml_edit::Item::as_table_like_mut) {
                _ if self.values.contains_key(&key) => {}
                Some(table) => drop(table.insert(name, value)),
                None => document[&key] = value,
            }
        }
        Ok(document.to_string())
    }
}

/// Adds what the directory lacks, and returns the files that were written. If it is interrupted, it can be run again.
pub fn update(dir: &Path) -> Res<Vec<PathBuf>> {
    let mut files = Vec::new();
    for slot in Slot::ALL {
        let node = NodeFile::read(dir, slot)?;
        let installer = node.path.with_file_name("install.sh");
        match read(&installer)? {
            script if script.contains(ADMIN_AUTHORITY) => {}
            script if script.contains(COPIES) => {
                files.push((installer, script.replace(COPIES, &format!("{COPIES}{ADMIN_AUTHORITY} "))));
            }
            _ => {
                return Err(unusable(
                    &installer,
                    format!("it was edited, and must also copy {ADMIN_AUTHORITY}"),
                ));
            }
        }
        files.extend(
            Some(node.with_tunnel()?).filter(|text| *text != node.text).map(|text| (node.path, text)),
        );
    }
    if dir.join(ADMIN_KEY).symlink_metadata().is_err() {
        let made = keys::generate_for_admin(NodeFile::read(dir, Slot::ALL[0])?.text("cluster")?);
        let [authority, cert, key] =
            made.map_err(|e| Fail::bug("the key for administration can't be made", e))?;
        files
            .extend(Slot::ALL.map(|slot| (dir.join(format!("{slot}/{ADMIN_AUTHORITY}")), authority.clone())));
        // The private key comes last, because it marks the set as complete.
        files.extend([(dir.join(ADMIN_CERT), cert), (dir.join(ADMIN_KEY), key)]);
    }
    files.into_iter().map(|(path, text)| home::replace(&path, &text).map(|()| path)).collect()
}
