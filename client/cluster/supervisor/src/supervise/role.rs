//! The part that a unit plays. Commands choose units by it; the supervisor itself treats all programs alike.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value, json};

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    Node,
    Console,
    Job,
    Dns,
    Cdn,
    #[serde(rename = "lb")]
    Balancer,
    Gateway,
    Nginx,
    Php,
    Cron,
    Worker,
    Proxy,
    Search,
    Queue,
    Network,
    Epmd,
    Prometheus,
    Jaeger,
    Traces,
    Galera,
    Redis,
    Sentinel,
    /// It leads a node's clients to the primary of Redis.
    RedisDoor,
    Gluster,
    /// It holds the network namespace of the real servers.
    ServerNetwork,
    /// A role that this release does not know.
    #[default]
    #[serde(other)]
    Other,
}

impl Role {
    /// True for a unit of a real service. It belongs to the cluster, and is no part of the site.
    pub fn is_service(self) -> bool {
        matches!(
            self,
            Role::Galera
                | Role::Redis
                | Role::Sentinel
                | Role::RedisDoor
                | Role::Gluster
                | Role::ServerNetwork
        )
    }

    /// The role that a unit's name stood for before units had one, as in `n1`, `lb2`, `w1/php` or `n3/worker-mail`.
    fn of_name(name: &str) -> Role {
        let last = name.split_once('/').map_or(name, |(_, last)| last);
        match last.trim_end_matches(|c: char| c.is_ascii_digit()) {
            "n" => Role::Node,
            "j" | "backup" => Role::Job,
            word if word.starts_with("worker-") => Role::Worker,
            word => Role::deserialize(json!(word)).unwrap_or_default(),
        }
    }
}

/// Reads a list of units. Those in the plan, or from the supervisor, of release 5a30c59 get their role here.
pub(super) fn units<'de, D: Deserializer<'de>, T: DeserializeOwned>(from: D) -> Result<Vec<T>, D::Error> {
    let read = |mut unit: Map<String, Value>| {
        let role = Role::of_name(unit.get("name").and_then(Value::as_str).unwrap_or_default());
        unit.entry("role").or_insert(json!(role));
        T::deserialize(Value::Object(unit)).map_err(D::Error::custom)
    };
    Vec::deserialize(from)?.into_iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::supervise::plan::Program;

    fn role_in_plan(more: Value) -> Role {
        let mut program = json!({ "owner": null, "program": "p", "arguments": [], "environment": {}, "directory": "d",
            "listens": [], "check": "runs", "start_max": { "secs": 1, "nanos": 0 }, "digest": "" });
        program.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
        units::<_, Program>(json!([program])).expect("a plan")[0].role
    }

    #[test]
    fn only_a_unit_without_a_role_gets_it_from_its_name() {
        for (name, role) in [
            ("n1", Role::Node),
            ("j12", Role::Job),
            ("lb2", Role::Balancer),
            ("jaeger", Role::Jaeger),
            ("w10/php", Role::Php),
            ("n3/worker-php", Role::Worker),
            ("n3/worker-7", Role::Worker),
            ("", Role::Other),
        ] {
            assert_eq!(role_in_plan(json!({ "name": name })), role, "{name}");
            assert_eq!(role_in_plan(json!({ "name": name, "role": "cron" })), Role::Cron);
            assert_eq!(role_in_plan(json!({ "name": name, "role": "later" })), Role::Other);
        }
    }
}
