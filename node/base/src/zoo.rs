//! Planted bugs: defects that are switched on at run time, to prove that tests and checkers find them.
//!
//! Each bug is written inline in the affected code: `if zoo::on(Bug::SomeName) { … }`. Without the feature
//! `zoo` of the crate, `on` is the constant `false`. `cli/programs/dist` refuses programs that have the feature,
//! so no package contains a node with a planted bug.

/// Defines a crate's planted bugs, and the functions that switch them on and off.
#[macro_export]
macro_rules! planted_bugs {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {
        /// A planted bug.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(u32)]
        pub enum Bug { $($(#[$doc])* $name),* }

        impl Bug {
            pub const ALL: &'static [Bug] = &[$(Bug::$name),*];

            pub fn name(self) -> &'static str {
                match self { $(Bug::$name => stringify!($name)),* }
            }

            pub fn parse(name: &str) -> Option<Bug> {
                Bug::ALL.iter().copied().find(|bug| bug.name().eq_ignore_ascii_case(name))
            }
        }

        #[cfg(feature = "zoo")]
        static ON: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(u32::MAX);

        /// Switches one bug on for this process, or all of them off.
        #[cfg(feature = "zoo")]
        pub fn set(bug: Option<Bug>) {
            ON.store(bug.map_or(u32::MAX, |bug| bug as u32), std::sync::atomic::Ordering::Relaxed);
        }

        /// True if this bug is switched on.
        #[cfg(feature = "zoo")]
        #[inline]
        pub fn on(bug: Bug) -> bool {
            ON.load(std::sync::atomic::Ordering::Relaxed) == bug as u32
        }

        /// Always false in this build.
        #[cfg(not(feature = "zoo"))]
        #[inline(always)]
        pub const fn on(_bug: Bug) -> bool {
            false
        }
    };
}
