//! RabbitMQ, with one server on each node, and the name server of Erlang through which they find each other.

use super::{Planner, Role, Unit};
use crate::layout::{Host, port};
use plait_control::fail::Res;
use plait_control::slot::Slot;
use serde_json::json;

pub fn epmd(planner: &Planner<'_>) -> Res<Unit> {
    let address = planner.layout.at(Host::Front, port::EPMD);
    let words = ["-address", "127.0.0.1", "-port", &address.port().to_string()];
    let mut unit =
        planner.unit(Role::Epmd, "epmd", None, &planner.tools["epmd"], &words).listening(vec![address]);
    unit.program.spared =
        Some("on separate machines, each server of the queue would have its own".to_owned());
    unit.enclosed(planner, Vec::new())
}

pub fn rabbitmq(planner: &Planner<'_>, slot: Slot) -> Unit {
    let layout = planner.layout;
    // Debian's program in `sbin` changes to the user rabbitmq. The real script is in `lib`.
    let found = &planner.tools["rabbitmq-server"];
    let script = found.ancestors().nth(2).map(|top| top.join("lib/rabbitmq/bin/rabbitmq-server"));
    let script = script.filter(|script| script.is_file()).unwrap_or_else(|| found.clone());
    let peers = layout.at(Host::Front, port::EPMD + u16::from(slot.get()));
    let erlang = "+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none +P 65536 +Q 8192 \
        -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}";
    planner
        .unit(Role::Queue, &format!("{slot}/queue"), Some(slot), &script, &[])
        .slow()
        .listening(vec![layout.at(Host::Node(slot), port::QUEUE), peers])
        .file(
            "rabbitmq.conf",
            planner.fill(include_str!("../../templates/rabbitmq.conf"), json!({ "slot": slot })),
        )
        .file("enabled_plugins", "[].\n".to_owned())
        .file(".erlang.cookie", layout.site.password.clone())
        .variable("RABBITMQ_NODENAME", format!("{slot}@localhost"))
        .variable("RABBITMQ_DIST_PORT", peers.port())
        .variable("RABBITMQ_CONFIG_FILE", "rabbitmq.conf")
        .variable("RABBITMQ_CONF_ENV_FILE", "none.conf")
        .variable("RABBITMQ_ADVANCED_CONFIG_FILE", "none.config")
        .variable("RABBITMQ_ENABLED_PLUGINS_FILE", "enabled_plugins")
        // RabbitMQ hands the absolute form of this path to a shell, without quotes.
        .variable("RABBITMQ_MNESIA_BASE", "/proc/self/cwd/data")
        .variable("RABBITMQ_LOG_BASE", "logs")
        .variable("RABBITMQ_LOGS", "-")
        .variable("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", erlang)
        .variable("ERL_EPMD_PORT", layout.at(Host::Front, port::EPMD).port())
        .variable("ERL_EPMD_ADDRESS", "127.0.0.1")
        .variable("ERL_FLAGS", "-start_epmd false")
}
