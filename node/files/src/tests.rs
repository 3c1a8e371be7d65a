//! Tests of the whole tree. Tests of a single module are beside that module.
//! The comparison with a simple model is in `chaos/world/src/model/files`.

mod changes;
mod driver;
mod exports;
mod kernel;
mod merges;
mod scripts;
mod terms;
#[cfg(feature = "zoo")]
mod zoo;

/// Enables the planted bug selected for this process, if any.
pub(crate) fn plant() {
    #[cfg(feature = "zoo")]
    zoo::plant();
}
