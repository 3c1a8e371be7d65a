//! `mysql_native_password` and `caching_sha2_password`: the client proves that it knows a password, and the
//! server stores only hashes.
//!
//! The server stores `SHA1(SHA1(password))`. The client sends
//! `SHA1(password) XOR SHA1(salt ‖ SHA1(SHA1(password)))`. The server computes the second operand from the
//! stored hash and removes it by XOR. The SHA-1 hash of the result must equal the stored hash. This method is
//! weak, because SHA-1 is weak and the stored hashes have no salt. It is supported because every client knows
//! it.

use sha1::{Digest, Sha1};

/// Name of the native plugin in the protocol.
pub const NATIVE: &str = "mysql_native_password";

/// Name of the SHA-256 plugin. Only its fast authentication is supported. The server always has
/// `SHA256(SHA256(password))` for every user. So it never needs full authentication, where the client sends
/// the password itself.
pub const SHA2: &str = "caching_sha2_password";

/// Size of a connection's salt, the random challenge to the client, in bytes.
pub const SALT_BYTES: usize = 20;

/// The stored hashes of a password: `SHA1(SHA1(password))` and `SHA256(SHA256(password))`; `None` for an empty
/// password.
pub type Stored = Option<([u8; 20], [u8; 32])>;

/// Returns the hashes to store for a password.
pub fn stored(password: &str) -> Stored {
    let password = password.as_bytes();
    (!password.is_empty()).then(|| (sha1(&[&sha1(&[password])]), sha2(&[&sha2(&[password])])))
}

/// Returns whether `password` matches the stored hashes `kept`. The comparison runs in constant time, so its
/// duration reveals nothing.
pub fn is(password: &str, kept: &Stored) -> bool {
    match (stored(password), kept) {
        (Some((_, mine)), Some((_, kept))) => {
            mine.iter().zip(kept).fold(0, |differ, (a, b)| differ | (a ^ b)) == 0
        }
        (mine, kept) => mine.is_none() && kept.is_none(),
    }
}

/// Computes a client's response to `salt` for the native plugin. The server needs this only in tests.
pub fn scramble(password: &str, salt: &[u8; SALT_BYTES]) -> Vec<u8> {
    let Some((kept, _)) = stored(password) else { return Vec::new() };
    let once = sha1(&[password.as_bytes()]);
    let mask = sha1(&[salt, &kept]);
    once.iter().zip(mask).map(|(a, b)| a ^ b).collect()
}

/// Returns whether the client's `answer` proves that it knows the password. `kept` holds the password's
/// stored hashes.
pub fn proves(answer: &[u8], salt: &[u8; SALT_BYTES], kept: &Stored) -> bool {
    let Some((kept, kept_sha2)) = kept else { return answer.is_empty() };
    if let Ok(answer) = <[u8; 32]>::try_from(answer) {
        // SHA256(password) XOR SHA256(SHA256(SHA256(password)) ‖ salt)
        let mask = sha2(&[kept_sha2, salt]);
        let mut once = [0; 32];
        for (i, byte) in once.iter_mut().enumerate() {
            *byte = answer[i] ^ mask[i];
        }
        return sha2(&[&once]).iter().zip(kept_sha2).fold(0, |differ, (a, b)| differ | (a ^ b)) == 0;
    }
    let Ok(answer) = <[u8; 20]>::try_from(answer) else { return false };
    let mask = sha1(&[salt, kept]);
    let mut once = [0; 20];
    for (i, byte) in once.iter_mut().enumerate() {
        *byte = answer[i] ^ mask[i];
    }
    // The comparison has no branch on the bytes, so its duration reveals nothing.
    sha1(&[&once]).iter().zip(kept).fold(0, |differ, (a, b)| differ | (a ^ b)) == 0
}

/// Computes a client's response to `salt` for the SHA-256 plugin.
pub fn scramble_sha2(password: &str, salt: &[u8; SALT_BYTES]) -> Vec<u8> {
    let Some((_, kept)) = stored(password) else { return Vec::new() };
    let once = sha2(&[password.as_bytes()]);
    once.iter().zip(sha2(&[&kept, salt])).map(|(a, b)| a ^ b).collect()
}

fn sha2(parts: &[&[u8]]) -> [u8; 32] {
    let mut hash = sha2::Sha256::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}

/// Converts random bytes to a salt without zero bytes or `$`. A zero byte ends the salt in the protocol, and
/// old clients also stop at `$`.
pub(super) fn salt(random: [u8; SALT_BYTES]) -> [u8; SALT_BYTES] {
    random.map(|byte| match byte & 0x7f {
        0 => 1,
        b'$' => b'%',
        other => other,
    })
}

fn sha1(parts: &[&[u8]]) -> [u8; 20] {
    let mut hash = Sha1::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}
