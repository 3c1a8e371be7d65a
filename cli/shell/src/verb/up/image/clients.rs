//! Gives the container's `mariadb` clients their user and port, for `docker exec` and for health checks.
//!
//! In MariaDB's image they run as root, and use the server's socket. Here they find both defaults in `~/.my.cnf`.

use plait_control::fail::Res;
use plait_control::home::{self, Place};
use std::path::PathBuf;

/// A file without this first line is the user's, and stays as it is.
const HEADING: &str = "# Each start of Plait writes this file, unless you remove this line.\n";

/// `None` if the file is the user's, or if the home directory is not the volume of this cluster.
fn own_file(place: &Place) -> Option<PathBuf> {
    let path = std::env::home_dir().filter(|home| place.home.starts_with(home))?.join(".my.cnf");
    let is_own = path.symlink_metadata().is_err()
        || std::fs::read(&path).is_ok_and(|it| it.starts_with(HEADING.as_bytes()));
    is_own.then_some(path)
}

/// The init files use another port.
pub(super) fn forget_defaults(place: &Place) {
    let _may_be_missing = own_file(place).map(std::fs::remove_file);
}

pub(crate) fn write_defaults(place: &Place, user: &str, port: u16) -> Res<()> {
    let text = format!("{HEADING}[client]\nprotocol = tcp\nuser = {user}\nport = {port}\n");
    own_file(place).map_or(Ok(()), |path| home::replace(&path, &text))
}
