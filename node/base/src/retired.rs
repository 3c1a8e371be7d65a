//! Settings that a release had, and that no longer exist.
//!
//! Invariant: a stored file or link that names one still opens, and its reader gives a [note](RetiredSetting::note).
//! A command that turns one on is refused.

/// A switch that no longer exists. Plait behaves as if it were off.
#[derive(Debug, PartialEq, Eq)]
pub struct RetiredSetting {
    pub key: &'static str,
    /// The reason why it is gone.
    pub why: &'static str,
    /// The advice for somebody who has used it.
    pub next: &'static str,
}

pub const SQL_REPLAY: RetiredSetting = RetiredSetting {
    key: "sql.replay",
    why: "it let two holders of a lock both commit",
    next: "leave it out, and let your application retry a transaction after error 1213",
};

pub const SETTINGS: &[RetiredSetting] = &[SQL_REPLAY];

/// The retired setting that `KEY` or `KEY=VALUE` names.
pub fn named(text: &str) -> Option<&'static RetiredSetting> {
    let key = text.split_once('=').map_or(text, |(key, _)| key).trim();
    SETTINGS.iter().find(|setting| setting.key == key)
}

/// The retired setting that `KEY=VALUE` turns on.
pub fn turned_on(text: &str) -> Option<&'static RetiredSetting> {
    let value = text.split_once('=')?.1.trim();
    let is_off = ["off", "false"].iter().any(|word| word.eq_ignore_ascii_case(value));
    named(text).filter(|_| !is_off)
}

impl RetiredSetting {
    /// The first line of a refusal.
    pub fn refusal(&self) -> String {
        format!("the setting `{}` is gone", self.key)
    }

    /// The sentence for a file or a link that names the setting.
    pub fn note(&self) -> String {
        format!("the setting `{}` is gone, and has no effect: {}", self.key, self.why)
    }
}
