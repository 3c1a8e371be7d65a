//! Login for gRPC calls: the call's metadata carries user and password, as in HTTP Basic authentication.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};

/// Key of the login in the metadata.
pub const KEY: &str = "authorization";

/// Writes the login for a call's metadata. It is marked as sensitive, so that no log shows it.
pub fn basic(user: &str, password: &str) -> MetadataValue<Ascii> {
    let text = format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
    let mut value = MetadataValue::try_from(text).expect("base64 is ASCII");
    value.set_sensitive(true);
    value
}

/// Reads the user and password of a call. Returns `None` if the login is missing or does not use the Basic
/// scheme. A user name cannot contain a colon.
pub fn read(metadata: &MetadataMap) -> Option<(String, String)> {
    let (scheme, text) = metadata.get(KEY)?.to_str().ok()?.split_once(' ')?;
    let text = scheme.eq_ignore_ascii_case("basic").then(|| STANDARD.decode(text.trim()).ok())??;
    let (user, password) = std::str::from_utf8(&text).ok()?.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read_and_nonsense_is_not() {
        let of = |value: &str| {
            let mut metadata = MetadataMap::new();
            metadata.insert(KEY, value.parse().expect("ASCII"));
            read(&metadata)
        };
        let mut metadata = MetadataMap::new();
        metadata.insert(KEY, basic("änn", "a:b"));
        assert_eq!(read(&metadata), Some(("änn".into(), "a:b".into())));
        assert_eq!(of("basic cGxhaXQ6cGxhaXQ="), Some(("plait".into(), "plait".into())));
        for nonsense in ["Basic", "Basic !", "Bearer cGxhaXQ6cGxhaXQ=", "Basic cGxhaXQ="] {
            assert_eq!(of(nonsense), None, "{nonsense}");
        }
        assert_eq!(read(&MetadataMap::new()), None);
    }
}
