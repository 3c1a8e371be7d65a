//! Finds the real programs, and checks that this machine can run them.

use crate::Service;
use plait_supervisor::distribution;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub const PROVIDER: &str = "libgalera_smm.so";
/// Each program with Debian's package, and with the service that needs it. `None`: every service does.
const NEEDED: [(&str, &str, Option<Service>); 16] = [
    ("unshare", "util-linux", None),
    ("ip", "iproute2", None),
    ("nft", "nftables", None),
    ("mariadbd", "mariadb-server", Some(Service::Sql)),
    ("mariadb-install-db", "mariadb-server", Some(Service::Sql)),
    (PROVIDER, "galera-4", Some(Service::Sql)),
    ("wsrep_sst_rsync", "mariadb-server", Some(Service::Sql)),
    // Galera's script for a state transfer calls these three.
    ("rsync", "rsync", Some(Service::Sql)),
    ("ss", "iproute2", Some(Service::Sql)),
    ("ps", "procps", Some(Service::Sql)),
    ("redis-server", "redis-server", Some(Service::Cache)),
    ("glusterd", "glusterfs-server", Some(Service::Files)),
    ("gluster", "glusterfs-server", Some(Service::Files)),
    ("glusterfs", "glusterfs-client", Some(Service::Files)),
    ("nsenter", "util-linux", Some(Service::Files)),
    ("mount", "mount", Some(Service::Files)),
];

/// The oldest version of each service's program, with the words before its number, and the reason.
const OLDEST: [(Service, &str, &str, [u32; 2], &str); 3] = [
    (Service::Sql, "mariadbd", "Ver ", [10, 5], "Galera 4, and the commands with MariaDB's own names"),
    (
        Service::Cache,
        "redis-server",
        "v=",
        [7, 0],
        "`bind-source-addr`, by which a cut finds its connections",
    ),
    (Service::Files, "glusterfs", "glusterfs ", [10, 0], "the volume's level of features"),
];

/// The directories of PATH, each with the `sbin` beside it, which an ordinary user's PATH lacks.
pub fn directories() -> Vec<PathBuf> {
    let (path, mut all) = (std::env::var_os("PATH").unwrap_or_default(), Vec::new());
    for dir in std::env::split_paths(&path).filter(|dir| dir.is_absolute()) {
        let sbin = dir.ends_with("bin").then(|| dir.with_file_name("sbin"));
        for dir in [Some(dir), sbin].into_iter().flatten() {
            if !all.contains(&dir) {
                all.push(dir);
            }
        }
    }
    all
}

fn look(name: &str) -> Option<PathBuf> {
    if name == PROVIDER {
        let server = look("mariadbd")?;
        let dirs = ["lib/galera", "lib", "lib64/galera-4", "lib64/galera", "lib64"];
        let tops = [server.ancestors().nth(2)?, Path::new("/usr")];
        return tops.iter().flat_map(|top| dirs.map(|dir| top.join(dir).join(name))).find(|it| it.is_file());
    }
    let is_program = |path: &PathBuf| {
        path.metadata().is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
    };
    let valkey = name.strip_prefix("redis-").map(|rest| format!("valkey-{rest}"));
    let names: Vec<&str> = [name].into_iter().chain(valkey.as_deref()).collect();
    directories().iter().flat_map(|dir| names.iter().map(|name| dir.join(name))).find(is_program)
}

pub fn find(name: &str) -> Res<PathBuf> {
    look(name).ok_or_else(|| {
        Fail::unfit(format!("the program {name} is missing"), "it is not on PATH").next("install it")
    })
}

/// True if Galera's scripts can take this path. They pass it through a shell without quoting it.
fn is_plain(path: &Path) -> bool {
    path.to_str().is_some_and(|path| path.chars().all(|c| c.is_ascii_alphanumeric() || "/._-+".contains(c)))
}

/// Checks that this process has the rights that GlusterFS needs.
fn check_root() -> Res<()> {
    if !rustix::process::geteuid().is_root() {
        let why = "its bricks keep their state in extended attributes that only root can write";
        return Err(
            Fail::unfit("GlusterFS needs root", why).next("run this as root, or leave `files` out of --real")
        );
    }
    let unfit = |why: String| Fail::unfit("GlusterFS can't run on this machine", why);
    plait_mount::available().map_err(|why| unfit(why.to_string()))?;
    let mut trial = Command::new(find("unshare")?);
    trial.args(crate::gluster::UNSHARE).arg(find("ip")?).args(["link", "add", "type", "veth"]);
    match trial.stdin(Stdio::null()).output().map_err(|why| unfit(why.to_string()))? {
        output if output.status.success() => Ok(()),
        output => Err(unfit(String::from_utf8_lossy(&output.stderr).trim().to_owned())
            .next("it needs namespaces and the kernel's module veth; in a container, use --privileged")),
    }
}

/// The first two numbers of the version that follows `mark` in a program's answer to `--version`.
fn version_in(answer: &str, mark: &str) -> Option<[u32; 2]> {
    let mut numbers = answer.split_once(mark)?.1.split(|c: char| !c.is_ascii_digit()).map(str::parse);
    Some([numbers.next()?.ok()?, numbers.next()?.ok()?])
}

fn check_versions(real: &[Service]) -> Res<()> {
    for (service, name, mark, oldest, needs) in
        OLDEST.into_iter().filter(|(service, ..)| real.contains(service))
    {
        let path = find(name)?;
        let unfit =
            |why: String| Fail::unfit(format!("{} can't run on this machine", crate::program(service)), why);
        let mut command = Command::new(&path);
        if service == Service::Sql {
            command.arg("--no-defaults");
        }
        let output = command.arg("--version").stdin(Stdio::null()).output();
        let output = output.map_err(|error| unfit(format!("{}: {error}", path.display())))?;
        let answer = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();

        let found = match version_in(&answer, mark) {
            Some(version) if version >= oldest => continue,
            Some([major, minor]) => format!("is version {major}.{minor}"),
            None => format!("names no version ({})", answer.lines().next().unwrap_or_default()),
        };
        let [major, minor] = oldest;
        return Err(unfit(format!(
            "{} {found}, and Plait needs {major}.{minor} or later for {needs}",
            path.display()
        ))
        .next("put a newer one first on PATH"));
    }
    Ok(())
}

/// Names all programs that are missing. Then tries a network namespace and its firewall.
pub fn check(place: &Place, real: &[Service]) -> Res<()> {
    if !plait_system::IS_LINUX {
        let why = "the real servers run in namespaces, which only Linux has";
        return Err(Fail::unfit("--real needs Linux", why).next(plait_system::USE_LINUX));
    }

    let needed = NEEDED.into_iter().filter(|(.., service)| service.is_none_or(|it| real.contains(&it)));
    let (names, mut packages): (Vec<&str>, Vec<&str>) =
        needed.filter(|(name, ..)| look(name).is_none()).map(|(name, package, _)| (name, package)).unzip();
    packages.sort_unstable();
    packages.dedup();
    if !names.is_empty() {
        let what = format!("{} can't run on this machine", crate::programs(real));
        let fail = Fail::unfit(what, format!("these programs are missing: {}", names.join(", ")));
        let fail = fail.next(distribution::advice_for_all(&packages));
        if names.contains(&"wsrep_sst_rsync") {
            return Err(fail.next("from MariaDB 12.3 on, also install mariadb-server-galera"));
        }
        return Err(fail);
    }
    check_versions(real)?;
    if real.contains(&Service::Sql) && !is_plain(&place.dir()) {
        let why = "its scripts take only paths of ASCII letters, digits and the signs / . _ - +";
        return Err(Fail::unfit(format!("Galera can't keep its data in {}", place.dir().display()), why)
            .next("choose another directory: --data-dir DIR"));
    }
    if real.contains(&Service::Files) {
        check_root()?;
    }
    let mut trial = Command::new(find("unshare")?);
    trial.args(crate::network::UNSHARE).arg(find("nft")?).arg("add table ip plait").stdin(Stdio::null());
    let why = match trial.output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Err(Fail::unfit("the real servers can't have a network namespace with nftables", why)
        .next("on Ubuntu, allow them to Plait: sudo cp /usr/share/plait/apparmor/plait /etc/apparmor.d/ && sudo systemctl reload apparmor")
        .next("in a container, allow the system call `unshare`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_read_from_each_programs_answer() {
        assert_eq!(version_in("mariadbd  Ver 10.11.19-MariaDB-0+deb12u1 for debian", "Ver "), Some([10, 11]));
        assert_eq!(version_in("Valkey server v=9.1.0 sha=30d80890:0", "v="), Some([9, 1]));
        assert_eq!(version_in("error while loading shared libraries", "v="), None);
    }

    #[test]
    fn a_path_that_a_shell_would_change_is_not_plain() {
        assert!(is_plain(Path::new("/srv/a.b/.local/state/plait/shop-1")));
        for path in ["/a b", "/it's", "/a\"b", "/$HOME", "/a#b", "/a;b", "/a\nb"] {
            assert!(!is_plain(Path::new(path)), "{path}");
        }
    }
}
