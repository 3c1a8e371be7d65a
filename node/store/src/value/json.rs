//! Validation of JSON documents. A document is stored as it was written.

use serde::de::IgnoredAny;

/// Maximum depth of arrays and objects in a document. MySQL has the same limit.
pub const DEPTH_MAX: usize = 100;

/// Counts the nesting depth of a document, and the values in it. The text does not have to be valid.
pub fn measure(text: &str) -> (usize, usize) {
    let (mut depth, mut deepest, mut values) = (0_usize, 0, 1);
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'[' | b'{' => (depth, values) = (depth + 1, values + 1),
            b']' | b'}' => depth = depth.saturating_sub(1),
            b',' => values += 1,
            b'"' => {
                while let Some(byte) = bytes.next().filter(|byte| *byte != b'"') {
                    if byte == b'\\' {
                        bytes.next();
                    }
                }
            }
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    (deepest, values)
}

/// Checks a document. The error says what is wrong and where.
pub fn validate(text: &str) -> Result<(), String> {
    if measure(text).0 > DEPTH_MAX {
        return Err(format!("the document is nested more than {DEPTH_MAX} levels deep"));
    }
    serde_json::from_str::<IgnoredAny>(text).map(drop).map_err(|error| error.to_string())
}
