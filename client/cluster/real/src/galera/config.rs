//! The `my.cnf` of one MariaDB server, and the statements that make its users.

use crate::network::ip;
use crate::production;
use crate::settings::{OF_MARIADB, Settings, USUAL_USER};
use plait_supervisor::slot::Slot;
use std::path::Path;

/// The account with which a keeper asks its server. It exists only at the Unix socket.
pub const KEEPER: &str = "plait_keeper";
/// The server's Unix socket, in its directory.
pub const SOCKET: &str = "mariadb.sock";

pub struct Server<'a> {
    pub slot: Slot,
    pub port: u16,
    pub dir: &'a Path,
    pub provider: &'a Path,
    pub settings: &'a Settings,
}

impl Server<'_> {
    /// The whole file. `own` is the user's: it overrides the settings before it, and not those after it.
    pub fn file(&self, own: &str) -> String {
        let (Server { slot, port, .. }, dir, provider) = (self, self.dir.display(), self.provider.display());
        let (number, me) = (slot.get(), ip(*slot));
        let collation = self.settings.text("sql.collation", "utf8mb4_bin");
        let charset = collation.split('_').next().unwrap_or_default();
        let members = Slot::ALL.map(|slot| ip(slot).to_string()).join(",");
        let options: String =
            production::provider_options(own).iter().map(|part| format!("{part};")).collect();
        let own = production::my_cnf(own);
        let defaults = session_defaults(self.settings);
        // Galera's default is to give up after 30 s without a Primary component. The keeper would only start it again.
        let wait = if options.contains("pc.wait_prim_timeout") { "" } else { "pc.wait_prim_timeout=P30D;" };
        format!(
            "# Written at each start of {slot}/galera; changes here are lost. Add yours with `plait up --my-cnf FILE`.
[mysqld]
character_set_server = {charset}
collation_server = {collation}
# From 11.5 on, a table that names only the character set would get another collation.
loose_character_set_collations = {charset}={collation}
secure_file_priv = {dir}/tmp
binlog_format = ROW
innodb_autoinc_lock_mode = 2
# Ids go in steps of three, whichever nodes are members.
wsrep_auto_increment_control = OFF
auto_increment_increment = 3
auto_increment_offset = {number}
{defaults}
{own}

# The cluster relies on the rest.
[mysqld]
datadir = {dir}/data
tmpdir = {dir}/tmp
pid_file = {dir}/mariadb.pid
socket = ../{SOCKET}
bind_address = {me}
port = {port}
skip_name_resolve = ON
server_id = {number}
wsrep_on = ON
wsrep_provider = {provider}
wsrep_provider_options = \"{options}{wait}gmcast.listen_addr=tcp://{me}:4567\"
wsrep_cluster_name = plait
wsrep_cluster_address = gcomm://{members}
wsrep_node_name = {slot}
wsrep_node_address = {me}
wsrep_sst_method = rsync
wsrep_sst_receive_address = {me}:444{number}
"
        )
    }
}

/// The lines for the values with which sessions begin. A zone with a name is not among them: the server gets it in `TZ`.
fn session_defaults(settings: &Settings) -> String {
    let line = |(key, name): (&str, &str)| {
        let value =
            settings.get(key).filter(|value| key != "sql.time_zone" || value.starts_with(['+', '-']))?;
        Some(format!("{name} = '{}'\n", value.split_whitespace().collect::<String>()))
    };
    OF_MARIADB.into_iter().filter_map(line).collect()
}

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

/// The statements that give a new server its keeper's account.
pub fn keepers_account(secret: &str) -> String {
    format!(
        "FLUSH PRIVILEGES;\nCREATE USER {KEEPER}@localhost IDENTIFIED BY {};\n\
         GRANT ALL ON *.* TO {KEEPER}@localhost WITH GRANT OPTION;\n",
        literal(secret)
    )
}

/// The statements that make the database and the users of the settings. They can be repeated.
/// `earlier` are the users that the settings had before.
pub fn accounts(settings: &Settings, earlier: &[String]) -> Vec<String> {
    let (database, users) = (settings.text("sql.database", "shop").replace('`', "``"), settings.users());
    let mut all = vec![format!("CREATE DATABASE IF NOT EXISTS `{database}`")];
    for gone in earlier.iter().map(String::as_str).chain([USUAL_USER]) {
        if users.iter().all(|(name, _)| name != gone) {
            all.push(format!("DROP USER IF EXISTS {}@'%'", literal(gone)));
        }
    }
    for (name, password) in users {
        let (name, password) = (literal(&name), literal(&password));
        all.push(format!("CREATE OR REPLACE USER {name}@'%' IDENTIFIED BY {password}"));
        all.push(format!("GRANT ALL ON *.* TO {name}@'%' WITH GRANT OPTION"));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last_value(own: &str, key: &str) -> String {
        let (dir, provider, settings) = (Path::new("/srv/n2"), Path::new("/lib/g.so"), &Settings::default());
        let file = Server { slot: Slot::ALL[1], port: 13312, dir, provider, settings }.file(own);
        let value =
            file.lines().rev().find_map(|line| line.strip_prefix(key)?.trim_start().strip_prefix('='));
        value.expect("the key is set").trim().to_owned()
    }

    #[test]
    fn a_users_file_changes_settings_but_no_address_or_directory() {
        let own = "[galera]\nauto_increment_increment=1\nbind_address=0.0.0.0\ndatadir=/var/lib/mysql";
        assert_eq!(
            ["auto_increment_increment", "auto_increment_offset"].map(|key| last_value("", key)),
            ["3", "2"]
        );
        assert_eq!(last_value(own, "auto_increment_increment"), "1");
        assert_eq!(
            ["bind_address", "datadir"].map(|key| last_value(own, key)),
            ["127.0.1.2", "/srv/n2/data"]
        );
    }

    #[test]
    fn a_users_provider_options_are_kept() {
        let own = "# wsrep_provider_options=a=1\nwsrep-provider-options = 'gcs.fc_limit=4; pc.wait_prim_timeout=PT9S;' # why";
        assert_eq!(
            last_value(own, "wsrep_provider_options"),
            "\"gcs.fc_limit=4;pc.wait_prim_timeout=PT9S;gmcast.listen_addr=tcp://127.0.1.2:4567\""
        );
    }

    #[test]
    fn names_and_passwords_stay_text() {
        let settings = Settings::parse("sql.database = 'a`b'\nsql.users.ann = \"it's\\\\\"").expect("TOML");
        assert_eq!(
            accounts(&settings, &["ann".into(), "bob's".into()])[..4],
            [
                "CREATE DATABASE IF NOT EXISTS `a``b`",
                "DROP USER IF EXISTS 'bob''s'@'%'",
                "DROP USER IF EXISTS 'plait'@'%'",
                r"CREATE OR REPLACE USER 'ann'@'%' IDENTIFIED BY 'it''s\\'"
            ]
        );
    }
}
