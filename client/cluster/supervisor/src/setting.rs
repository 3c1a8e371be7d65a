//! The keys of the nodes' configuration, and the values that are set for them.

/// The source of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    Flag,
    Env(String),
    File,
    Default,
}

impl std::fmt::Display for Origin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Origin::Flag => f.write_str("plait up --set"),
            Origin::Env(name) => f.write_str(name),
            Origin::File => f.write_str("cluster.toml"),
            Origin::Default => f.write_str("default"),
        }
    }
}

/// A key of the nodes' configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    pub key: String,
    pub default: String,
    pub about: String,
}

/// A key that was set, with its value.
#[derive(Debug, Clone, PartialEq)]
pub struct Setting {
    pub key: String,
    pub value: toml::Value,
    pub origin: Origin,
}
