//! The version of MySQL that Plait announces. Drivers and frameworks choose their SQL by it, or refuse to start.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServerVersion([u8; 3]);

impl Default for ServerVersion {
    fn default() -> ServerVersion {
        ServerVersion::DEFAULT
    }
}

impl ServerVersion {
    pub(crate) const DEFAULT: ServerVersion = ServerVersion([8, 4, 2]);

    /// Reads three numbers below 100, such as `8.0.42`.
    pub fn parse(text: &str) -> Option<ServerVersion> {
        let numbers = text.split('.').map(|part| part.parse().ok().filter(|number| *number < 100));
        numbers.collect::<Option<Vec<u8>>>()?.try_into().ok().map(ServerVersion)
    }

    /// The text of the greeting and of `VERSION()`.
    pub fn announced(self) -> String {
        format!("{self}-plait")
    }

    /// The number by which a comment such as `/*!80402 … */` names it.
    pub(crate) const fn in_comments(self) -> u32 {
        let [major, minor, patch] = self.0;
        major as u32 * 10_000 + minor as u32 * 100 + patch as u32
    }
}

impl fmt::Display for ServerVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}
