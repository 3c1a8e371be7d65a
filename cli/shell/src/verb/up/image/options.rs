//! Sorts the words of a Compose file's `command:` into options of `plait up`, and options of MariaDB's server.

use super::wrong_value;
use plait_control::fail::Res;
use std::path::PathBuf;

#[derive(Clone, Copy)]
enum Form {
    Text,
    /// A number of seconds.
    Seconds,
    /// A number, perhaps with K, M or G.
    Bytes,
}

/// The server's options that a setting stands for.
const SETTINGS: [(&str, &str, Form); 13] = [
    ("collation-server", "sql.collation", Form::Text),
    ("default-time-zone", "sql.time_zone", Form::Text),
    ("group-concat-max-len", "sql.group_concat_max_len", Form::Bytes),
    ("innodb-snapshot-isolation", "sql.innodb_snapshot_isolation", Form::Text),
    ("long-query-time", "host.sql_long_query_time", Form::Seconds),
    ("max-allowed-packet", "host.sql_packet_bytes_max", Form::Bytes),
    ("max-connections", "host.sql_connections_max", Form::Text),
    ("net-write-timeout", "host.sql_write_timeout", Form::Seconds),
    ("port", "proxy.sql_port", Form::Text),
    ("sql-mode", "sql.mode", Form::Text),
    ("transaction-isolation", "sql.transaction_isolation", Form::Text),
    ("tx-isolation", "sql.transaction_isolation", Form::Text),
    ("wait-timeout", "host.sql_wait_timeout", Form::Seconds),
];

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    /// The words for `plait up`.
    pub own: Vec<String>,
    /// Settings as `KEY=VALUE`.
    pub settings: Vec<String>,
    pub init_files: Vec<PathBuf>,
    pub notes: Vec<String>,
}

impl Options {
    /// `grammar` is that of `plait`.
    pub fn read(words: &[String], grammar: &clap::Command) -> Res<Options> {
        let up = grammar.find_subcommand("up").expect("plait has this command");
        let own = |name: &str| {
            let is_named = |arg: &&clap::Arg| {
                arg.get_long() == Some(name) || arg.get_all_aliases().is_some_and(|all| all.contains(&name))
            };
            name == "help" || up.get_arguments().chain(grammar.get_arguments()).any(|arg| is_named(&arg))
        };

        let mut options = Options::default();
        let mut words = words.iter().peekable();
        while let Some(word) = words.next() {
            // The server's only usual short option names the user as which it runs.
            if let Some(user) = word.strip_prefix("-u") {
                words.next_if(|_| user.is_empty());
                options.notes.push("Plait lacks the option -u, so it has no effect".to_owned());
                continue;
            }
            let Some(option) = word.strip_prefix("--") else {
                options.own.push(word.clone());
                continue;
            };
            let (name, value) =
                option.split_once('=').map_or((option, None), |(name, value)| (name, Some(value)));
            if own(name) {
                options.own.push(word.clone());
                continue;
            }

            let value = value.or_else(|| words.next_if(|next| !next.starts_with("--")).map(String::as_str));
            options.take(name, value)?;
        }
        Ok(options)
    }

    /// Takes an option of the server. One without a value is a switch.
    fn take(&mut self, written: &str, value: Option<&str>) -> Res<()> {
        let name = written.to_lowercase().replace('_', "-");
        let name = name.trim_start_matches("loose-");
        // In a list of Compose, quotes stay in the word.
        let value = value.unwrap_or("ON").trim_matches(['"', '\'']);

        match (name, SETTINGS.iter().find(|(known, ..)| *known == name)) {
            ("default-time-zone", _) if value.eq_ignore_ascii_case("SYSTEM") => {}
            (_, Some((_, key, form))) => {
                let value = form
                    .convert(value)
                    .ok_or_else(|| wrong_value(&format!("--{written}"), "it is no number"))?;
                self.settings.push(format!("{key}={value}"));
            }
            // A collation names its character set too, and overrides this.
            ("character-set-server", _) => {
                let suffix = if value.eq_ignore_ascii_case("latin1") { "swedish_ci" } else { "general_ci" };
                self.settings.insert(0, format!("sql.collation={value}_{suffix}"));
            }
            ("init-file", _) => {
                self.notes
                    .push(format!("--{written} is loaded only into a new cluster, and not at each start"));
                self.init_files.push(value.into());
            }
            _ => self.notes.push(format!("Plait lacks the option --{written}, so it has no effect")),
        }
        Ok(())
    }
}

impl Form {
    fn convert(self, value: &str) -> Option<String> {
        match self {
            Form::Text => Some(value.to_owned()),
            Form::Seconds => value.parse::<f64>().ok().map(|seconds| format!("{:.0}ms", seconds * 1000.0)),
            Form::Bytes => {
                let digits = value.trim_end_matches(char::is_alphabetic);
                let shift = match value[digits.len()..].chars().next().map(|unit| unit.to_ascii_uppercase()) {
                    None => 0,
                    Some('K') => 10,
                    Some('M') => 20,
                    Some('G') => 30,
                    Some(_) => return None,
                };
                Some(digits.parse::<u64>().ok()?.checked_mul(1 << shift)?.to_string())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    fn read(line: &str) -> Res<Options> {
        Options::read(&line.split(' ').map(str::to_owned).collect::<Vec<_>>(), &crate::cli::Cli::command())
    }

    #[test]
    fn each_word_goes_to_plait_or_to_a_setting_or_is_named() {
        let options = read(
            "--set a=b --collation-server=utf8mb4_bin --skip-name-resolve --character_set_server utf8mb4 --json \
             --default-time-zone -03:00 --listen=0.0.0.0 --loose-max_allowed_packet=32M --sql-mode=\"\" \
             --long_query_time=0.5 --innodb-buffer-pool-size 1G --innodb-snapshot-isolation",
        )
        .unwrap();

        assert_eq!(options.own, ["--set", "a=b", "--json", "--listen=0.0.0.0"]);
        assert_eq!(
            options.settings,
            [
                "sql.collation=utf8mb4_general_ci",
                "sql.collation=utf8mb4_bin",
                "sql.time_zone=-03:00",
                "host.sql_packet_bytes_max=33554432",
                "sql.mode=",
                "host.sql_long_query_time=500ms",
                "sql.innodb_snapshot_isolation=ON",
            ]
        );
        assert_eq!(options.notes.len(), 2);
        assert!(
            options.notes[0].contains("--skip-name-resolve") && options.notes[1].contains("--innodb-buffer")
        );
    }

    #[test]
    fn a_wrong_number_is_refused() {
        for line in ["--max-allowed-packet=1X", "--max-allowed-packet=99999999999999G", "--wait-timeout=long"]
        {
            assert!(read(line).unwrap_err().what.contains(line.split('=').next().unwrap()), "{line}");
        }
    }
}
