//! The server's greeting and the client's login, both on a new connection and on a change of user.

use super::auth::{self, SALT_BYTES, Stored};
use super::error::Error;
use super::flag::{cap, charset, status};
use super::packet::Packet;
use super::read::Fields;

/// Maximum size of a client's connection attributes, in bytes. Larger ones are ignored.
pub const ATTRIBUTE_BYTES_MAX: usize = 16 << 10;

/// A login request. Check it against the known users, and answer with [`Connection::ok`](super::Connection::ok) or
/// [`Connection::deny`](super::Connection::deny).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    /// The requested database; `None` if the client named none.
    pub database: Option<String>,
    /// The client's connection attributes (`_client_name`, `program_name`, …), in the order sent.
    pub attributes: Vec<(String, String)>,
    /// Number of the client's character set and collation.
    pub charset: u16,
    /// True if the affected-row count includes all matched rows, even unchanged rows.
    pub found_rows: bool,
    /// True if the client may send several statements in one query.
    pub multi_statements: bool,
    /// True for COM_CHANGE_USER. The login replaces an open session: roll back its transaction and reset its variables,
    /// even if the login is denied.
    pub change_user: bool,
    pub(super) answer: Vec<u8>,
    pub(super) salt: [u8; SALT_BYTES],
}

impl Login {
    /// Returns whether the client knows the password. `kept` holds the password's hashes from [`auth::stored`].
    pub fn proves(&self, kept: &Stored) -> bool {
        auth::proves(&self.answer, &self.salt, kept)
    }

    /// Returns whether the client has used the SHA-256 plugin for a password of which only the native hash is known.
    /// Then answer with [`Connection::ask_native`](super::Connection::ask_native).
    pub fn needs_native(&self, kept: &Stored) -> bool {
        self.answer.len() == 32 && kept.is_some_and(|(_, sha2)| sha2 == [0; 32])
    }

    /// Returns whether the client sent a password. Used in the message of error 1045 (access denied).
    pub fn with_password(&self) -> bool {
        !self.answer.is_empty()
    }
}

/// Content of the server's greeting.
pub struct Greeting<'a> {
    pub version: &'a str,
    pub connection: u32,
    pub salt: &'a [u8; SALT_BYTES],
    pub tls: bool,
}

impl Greeting<'_> {
    /// Writes the greeting (handshake version 10) without its packet header.
    pub fn write(&self, out: &mut Vec<u8>) {
        let caps = (cap::SERVER | if self.tls { cap::SSL } else { 0 }).to_le_bytes();
        out.push(10);
        out.extend_from_slice(self.version.as_bytes());
        out.push(0);
        out.extend_from_slice(&self.connection.to_le_bytes());
        out.extend_from_slice(&self.salt[..8]);
        out.push(0);
        out.extend_from_slice(&caps[..2]);
        out.push(charset::UTF8MB4);
        out.extend_from_slice(&status::AUTOCOMMIT.to_le_bytes());
        out.extend_from_slice(&caps[2..]);
        out.push(SALT_BYTES as u8 + 1);
        out.extend_from_slice(&[0; 10]);
        out.extend_from_slice(&self.salt[8..]);
        out.push(0);
        out.extend_from_slice(self.plugin().as_bytes());
        out.push(0);
    }

    /// From 8.4 on, MySQL has the native plugin turned off, and its newer clients lack it.
    fn plugin(&self) -> &'static str {
        let numbers = self.version.split('.').take(2).map(|number| number.parse().unwrap_or(0_u32));
        if numbers.ge([8, 4]) { auth::SHA2 } else { auth::NATIVE }
    }
}

/// A parsed login packet, with the plugin that computed the client's authentication response.
pub struct Asked {
    pub caps: u32,
    pub login: Login,
    /// Name of the authentication plugin. `None` if the client sends no plugin name; it then uses the native
    /// plugin.
    pub plugin: Option<Vec<u8>>,
}

impl Asked {
    /// Returns whether the authentication response may come from the SHA-256 plugin.
    pub fn sha2(&self) -> bool {
        self.plugin.as_ref().is_some_and(|name| name == auth::SHA2.as_bytes())
            && matches!(self.login.answer.len(), 0 | 32)
    }

    /// Returns whether the authentication response may come from the native plugin.
    pub fn native(&self) -> bool {
        self.plugin.as_ref().is_none_or(|name| name == auth::NATIVE.as_bytes())
            && matches!(self.login.answer.len(), 0 | SALT_BYTES)
    }
}

/// Returns whether a client's first packet asks for TLS. It is the fixed part of a login, without a user.
pub fn asks_for_tls(packet: &Packet) -> bool {
    packet.body.len() == 31 && (u32::from(packet.body[0]) << 8) & cap::SSL != 0
}

/// Parses the login of a client. `secured` is true if it has come through TLS.
pub fn response(packet: &Packet, salt: &[u8; SALT_BYTES], secured: bool) -> Result<Asked, Error> {
    // The first byte is the low byte of the capability flags.
    let low = packet.head.ok_or(Error::Handshake { why: "it is empty" })?;
    let mut fields = Fields(&packet.body);
    let cut = || Error::Handshake { why: "it ends too soon" };
    let high = fields.raw(3).ok_or_else(cut)?;
    let claimed = u32::from_le_bytes([low, high[0], high[1], high[2]]);
    if claimed & cap::PROTOCOL_41 == 0 {
        return Err(Error::Handshake { why: "it does not speak the protocol of version 4.1" });
    }
    if claimed & cap::SECURE_CONNECTION == 0 {
        return Err(Error::OldClient);
    }
    let _packet_bytes_max = fields.u32().ok_or_else(cut)?;
    let charset = fields.u8().ok_or_else(cut)?.into();
    fields.raw(23).ok_or_else(cut)?;
    if claimed & cap::SSL != 0 && !secured {
        return Err(Error::Handshake { why: "it speaks of TLS, which this port did not offer or begin" });
    }
    let caps = claimed & cap::SERVER;
    let user = fields.zero_ended().ok_or_else(cut)?;
    let answer = if caps & cap::PLUGIN_AUTH_LENENC != 0 {
        fields.counted().ok_or_else(cut)?
    } else {
        let len = fields.u8().ok_or_else(cut)?;
        fields.raw(len.into()).ok_or_else(cut)?
    };
    let database = if caps & cap::CONNECT_WITH_DB != 0 { Some(fields.zero_or_end()) } else { None };
    let plugin = (caps & cap::PLUGIN_AUTH != 0).then(|| fields.zero_or_end().to_vec());
    let attributes = if caps & cap::CONNECT_ATTRS != 0 { attributes(fields) } else { Vec::new() };
    let login = Login {
        user: text(user, "the user's name is not UTF-8")?,
        database: name(database)?,
        attributes,
        charset,
        found_rows: caps & cap::FOUND_ROWS != 0,
        multi_statements: caps & cap::MULTI_STATEMENTS != 0,
        change_user: false,
        answer: given(answer),
        salt: *salt,
    };
    Ok(Asked { caps, login, plugin })
}

/// For an empty password, the SHA-256 plugin of MySQL's library sends one zero.
fn given(answer: &[u8]) -> Vec<u8> {
    if answer == [0] { Vec::new() } else { answer.to_vec() }
}

/// Parses COM_CHANGE_USER, without its command byte.
pub fn change(body: &[u8], caps: u32, salt: &[u8; SALT_BYTES]) -> Result<Asked, Error> {
    let mut fields = Fields(body);
    let cut = || Error::Malformed { what: "COM_CHANGE_USER", why: "it ends too soon" };
    let user = fields.zero_ended().ok_or_else(cut)?;
    let len = fields.u8().ok_or_else(cut)?;
    let answer = fields.raw(len.into()).ok_or_else(cut)?;
    let database = Some(fields.zero_or_end());
    let charset = fields.u16().unwrap_or(charset::UTF8MB4.into());
    let plugin =
        (caps & cap::PLUGIN_AUTH != 0 && !fields.0.is_empty()).then(|| fields.zero_or_end().to_vec());
    let attributes = if caps & cap::CONNECT_ATTRS != 0 { attributes(fields) } else { Vec::new() };
    let login = Login {
        user: text(user, "the user's name is not UTF-8")?,
        database: name(database)?,
        attributes,
        charset,
        found_rows: caps & cap::FOUND_ROWS != 0,
        multi_statements: caps & cap::MULTI_STATEMENTS != 0,
        change_user: true,
        answer: given(answer),
        salt: *salt,
    };
    Ok(Asked { caps, login, plugin })
}

fn text(bytes: &[u8], why: &'static str) -> Result<String, Error> {
    std::str::from_utf8(bytes).map(str::to_owned).map_err(|_| Error::Handshake { why })
}

/// Decodes a database name. An empty name gives `None`.
fn name(bytes: Option<&[u8]>) -> Result<Option<String>, Error> {
    let Some(bytes) = bytes.filter(|bytes| !bytes.is_empty()) else { return Ok(None) };
    text(bytes, "the database's name is not UTF-8").map(Some)
}

/// Parses connection attributes. They are for display only, so invalid attributes are silently skipped.
fn attributes(mut fields: Fields) -> Vec<(String, String)> {
    let Some(block) = fields.counted().filter(|block| block.len() <= ATTRIBUTE_BYTES_MAX) else {
        return Vec::new();
    };
    let mut block = Fields(block);
    let mut list = Vec::new();
    while let (Some(key), Some(value)) = (block.counted(), block.counted()) {
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        list.push((text(key), text(value)));
    }
    list
}
