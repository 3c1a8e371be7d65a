//! Adapts the configuration files of a production server to this cluster.
//!
//! A line that names the machine's user, directories, addresses, members or scripts becomes a comment. So each other
//! line keeps its effect, and its place in the file.

use crate::redis::config::SERVICE;

/// The mark before a line that has become a comment.
const OFF: &str = "# (set by Plait) ";

/// The options of `my.cnf` that are left out. Those that the cluster sets after the user's file need not be here.
const MARIADB: [&str; 19] = [
    "aria_log_dir_path",
    "basedir",
    "chroot",
    "datadir",
    "innodb_data_home_dir",
    "innodb_log_group_home_dir",
    "innodb_tmpdir",
    "innodb_undo_directory",
    "log_error",
    "secure_file_priv",
    "skip_networking",
    "slave_load_tmpdir",
    "tmpdir",
    "user",
    "wsrep_data_home_dir",
    "wsrep_new_cluster",
    "wsrep_node_incoming_address",
    "wsrep_notify_cmd",
    "wsrep_sst_donor",
];
/// The options whose file keeps its name, but lies in the server's own directory.
const MARIADB_FILES: [&str; 7] = [
    "general_log_file",
    "log_bin",
    "log_bin_index",
    "log_slow_query_file",
    "relay_log",
    "relay_log_index",
    "slow_query_log_file",
];
/// The options of Galera that name an address or a file.
const GALERA: [&str; 8] = [
    "base_dir",
    "base_host",
    "base_port",
    "gcache.dir",
    "gcache.name",
    "gmcast.listen_addr",
    "ist.recv_addr",
    "ist.recv_bind",
];
/// The beginnings of the lines that are left out for Redis and for its Sentinel.
const REDIS: [&str; 30] = [
    "aclfile ",
    "appenddirname ",
    "appendfilename ",
    "cluster-enabled ",
    "dir ",
    "include ",
    "logfile ",
    "masteruser ",
    "primaryuser ",
    "replica-announce-",
    "replicaof ",
    "sentinel announce-",
    "sentinel auth-",
    "sentinel client-reconfig-script ",
    "sentinel config-epoch ",
    "sentinel current-epoch ",
    "sentinel known-",
    "sentinel leader-epoch ",
    "sentinel monitor ",
    "sentinel myid ",
    "sentinel notification-script ",
    "sentinel sentinel-pass ",
    "sentinel sentinel-user ",
    "slave-announce-",
    "slaveof ",
    "tls-cluster ",
    "tls-port ",
    "tls-replication ",
    "unixsocket ",
    "user default ",
];
/// The number of Sentinels that must miss the primary, unless the user's file has another.
const QUORUM: &str = "2";

fn each_line(file: &str, adapt: impl Fn(&str) -> Option<String>) -> String {
    file.lines().map(|line| adapt(line).unwrap_or_else(|| format!("{OFF}{line}")) + "\n").collect()
}

/// The name of the option in a line of `my.cnf`, and its value.
fn option(line: &str) -> (String, &str) {
    let line = line.split('#').next().unwrap_or_default();
    let (name, value) = line.split_once('=').unwrap_or((line, ""));
    let name = name.trim().to_lowercase().replace('-', "_");
    (name.strip_prefix("loose_").unwrap_or(&name).to_owned(), value.trim().trim_matches(['"', '\'']))
}

pub(crate) fn my_cnf(file: &str) -> String {
    each_line(file, |line| {
        let (name, value) = option(line);
        if name.starts_with('!') || MARIADB.contains(&name.as_str()) {
            return None;
        }
        match value.rsplit_once('/') {
            Some((_, own_name)) if MARIADB_FILES.contains(&name.as_str()) => {
                Some(format!("{name} = {own_name}"))
            }
            _ => Some(line.to_owned()),
        }
    })
}

/// The parts of the last `wsrep_provider_options` in a user's file, as in `gcs.fc_limit=4`.
pub(crate) fn provider_options(file: &str) -> Vec<&str> {
    let last = file.lines().map(option).rfind(|(name, _)| name == "wsrep_provider_options");
    let parts = last.map_or("", |(_, value)| value).split(';').map(str::trim);
    parts.filter(|part| !part.is_empty() && !GALERA.contains(&provider_name(part))).collect()
}

/// The name in one of the [`provider_options`].
pub(crate) fn provider_name(part: &str) -> &str {
    part.split('=').next().unwrap_or_default().trim()
}

fn is_kept_for_redis(line: &str) -> bool {
    let words = line.split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
    !REDIS.iter().any(|beginning| words.starts_with(beginning))
}

pub(crate) fn redis_conf(file: &str) -> String {
    each_line(file, |line| is_kept_for_redis(line).then(|| line.to_owned()))
}

/// Returns the file, and its quorum. The settings of the first service that it watches become those of the cluster's.
pub(crate) fn sentinel_conf(file: &str) -> (String, &str) {
    let is_monitor =
        |words: &Vec<&str>| words.len() == 6 && words[..2].join(" ").eq_ignore_ascii_case("sentinel monitor");
    let watched: Vec<Vec<&str>> =
        file.lines().map(|line| line.split_whitespace().collect()).filter(is_monitor).collect();

    let adapted = each_line(file, |line| {
        let mut words: Vec<&str> = line.split_whitespace().collect();
        let is_about_one = words.len() > 3 && words[0].eq_ignore_ascii_case("sentinel");
        match watched.iter().position(|monitor| is_about_one && monitor[2] == words[2]) {
            _ if !is_kept_for_redis(line) => None,
            None => Some(line.to_owned()),
            Some(0) => {
                words[2] = SERVICE;
                Some(words.join(" "))
            }
            Some(_) => None,
        }
    });
    (adapted, watched.first().map_or(QUORUM, |monitor| monitor[5]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_force(file: &str) -> Vec<&str> {
        file.lines().filter(|line| !line.starts_with('#')).collect()
    }

    #[test]
    fn mariadb_keeps_its_settings_and_loses_its_machine() {
        let file = String::from(
            "# café\n[mysqld]\nuser\t= mysql\nlog-bin=/var/log/bin # x\n!includedir /etc/mysql\nsync_binlog=1\n",
        );
        assert_eq!(in_force(&my_cnf(&file)), ["[mysqld]", "log_bin = bin", "sync_binlog=1"]);

        let options = "loose-wsrep-provider-options = 'gcache.dir=/data; gcs.fc_limit=4;'";
        assert_eq!(provider_options(options), ["gcs.fc_limit=4"]);
    }

    #[test]
    fn a_sentinel_watches_the_clusters_primary_with_productions_settings() {
        let file = "sentinel monitor shop 10.0.0.1 6379 3\nSENTINEL down-after-milliseconds shop 900\n\
                    sentinel monitor other 10.0.0.2 6379 1\nsentinel parallel-syncs other 2\nsentinel known-replica shop 10.0.0.3 6379";
        let (adapted, quorum) = sentinel_conf(file);
        assert_eq!(
            (in_force(&adapted), quorum),
            (vec!["SENTINEL down-after-milliseconds mymaster 900"], "3")
        );
    }
}
