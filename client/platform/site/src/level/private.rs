//! Closes the ports of a unit to the other users of the machine, where its program can ask for no password.
//!
//! HAProxy listens at a Unix socket, and a [relay](crate::relay) has the port. A program that knows only TCP runs in a
//! network namespace of its own, with a second relay:
//!
//! ```text
//! port of the machine -> relay, which checks the uid -> Unix socket -> relay -> same port in the namespace
//! ```

use super::{Planner, Unit};
use crate::relay::{Address, Route};
use crate::tools::Tools;
use plait_control::fail::{Fail, Res};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

/// The name of the Unix socket that stands for a port, in the directory of its unit.
pub fn socket(address: SocketAddr) -> String {
    format!("{}-{}.sock", address.ip(), address.port())
}

/// The route from a port to the Unix socket that stands for it.
pub fn to_socket(address: SocketAddr) -> Route {
    Route { from: Address::Tcp(address), to: Address::Unix(Path::new(".").join(socket(address))) }
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// The command that serves these routes, and runs its further arguments.
fn relay(routes: &[Route]) -> Res<Vec<String>> {
    let mut command = vec![text(&plait_control::programs::sibling("plait")?), "site".into(), "relay".into()];
    command.extend(routes.iter().map(Route::to_string));
    command.push("--".into());
    Ok(command)
}

/// The command that runs its further arguments in a new network namespace. That needs no root.
fn in_namespace(tools: &Tools) -> Vec<String> {
    let script = r#""$0" link set lo up && exec "$@""#;
    let (unshare, ip) = (text(&tools["unshare"]), text(&tools["ip"]));
    [&unshare, "--user", "--map-root-user", "--net", "/bin/sh", "-c", script, &ip].map(str::to_owned).into()
}

/// Fails if this machine can't keep other users out of an [enclosed](Unit::enclosed) unit.
pub fn check_machine(tools: &Tools) -> Res<()> {
    if !plait_system::sockets::can_tell_users() {
        let why =
            "the kernel does not say which user has made a connection, and these services have no password";
        return Err(Fail::unfit(
            "search, queue and monitoring would be open to all users; nothing was started",
            why,
        )
        .next("load the kernel's module: sudo modprobe tcp_diag"));
    }

    let words = in_namespace(tools);
    let tried =
        Command::new(&words[0]).args(&words[1..]).args(["/bin/sh", "-c", ":"]).stdin(Stdio::null()).output();
    let said = match tried {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };

    let why =
        format!("without one, other users of the machine could reach search, queue and monitoring\n{said}");
    Err(Fail::unfit("the site's services can't have a network namespace; nothing was started", why)
        .next("on Ubuntu, allow them to Plait: sudo cp /usr/share/plait/apparmor/plait /etc/apparmor.d/ && sudo systemctl reload apparmor")
        .next("in a container, allow the system call `unshare`"))
}

impl Unit {
    /// Runs the program as the last arguments of this command.
    pub(super) fn through(mut self, command: impl IntoIterator<Item = impl Into<String>>) -> Unit {
        let mut words = command.into_iter().map(Into::into);
        let first = words.next().expect("a command has a program");
        let inner = std::mem::replace(&mut self.program.program, first.into());
        self.program.arguments.splice(..0, words.chain([text(&inner)]));
        self
    }

    /// Lets a relay serve these routes from the machine's ports while the program runs.
    pub(super) fn relayed(mut self, routes: &[Route]) -> Res<Unit> {
        for route in routes {
            if let Address::Tcp(address) = route.from {
                self.program.listens.push(address);
            }
        }
        if routes.is_empty() { Ok(self) } else { Ok(self.through(relay(routes)?)) }
    }

    /// Runs the program in a network namespace. The owner reaches it at the addresses of [`Unit::listening`].
    /// `inside` has further routes, which begin or end in the namespace.
    pub(super) fn enclosed(mut self, planner: &Planner<'_>, mut inside: Vec<Route>) -> Res<Unit> {
        let outside: Vec<Route> = self.program.listens.drain(..).map(to_socket).collect();
        inside.extend(outside.iter().cloned().map(|route| Route { from: route.to, to: route.from }));

        self.through(relay(&inside)?).through(in_namespace(planner.tools)).relayed(&outside)
    }
}
