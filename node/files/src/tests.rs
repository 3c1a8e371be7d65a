//! Tests of the whole tree. Tests of a single module are beside that module.

mod changes;
mod driver;
mod exports;
mod oracle;
mod scripts;
#[cfg(feature = "zoo")]
mod zoo;

/// Turns on the planted bug for which this process was started, if there is one.
fn plant() {
    #[cfg(feature = "zoo")]
    zoo::plant();
}
