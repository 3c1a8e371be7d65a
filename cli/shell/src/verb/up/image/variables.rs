//! The variables `MARIADB_…` and `MYSQL_…`, which describe a new cluster's database and accounts.
//!
//! Source: `docker-entrypoint.sh` of the image `mariadb:10.11`.

use super::{Seed, is_in_environment, wrong_value};
use crate::verb::sql::script::quoted_name;
use plait_control::exposure::PASSWORD_VARIABLE;
use plait_control::fail::Res;
use plait_control::home;
use std::collections::BTreeMap;

/// The first prefix wins, if both are given.
const PREFIXES: [&str; 2] = ["MARIADB_", "MYSQL_"];
/// The names after a prefix. Each also has a form with `_FILE`, which names a file with the value.
const KNOWN: [&str; 9] = [
    "ALLOW_EMPTY_PASSWORD",
    "ALLOW_EMPTY_ROOT_PASSWORD",
    "DATABASE",
    "PASSWORD",
    "RANDOM_ROOT_PASSWORD",
    "ROOT_HOST",
    "ROOT_PASSWORD",
    "USER",
    "USER_HOST",
];
const MARIADB_MODE: &str =
    "STRICT_TRANS_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION";
const MARIADB_CONCAT_BYTES: u32 = 1 << 20;
/// The user of the configuration, as whom `plait` logs in.
const OWN_USER: &str = "plait";

/// The variables that are not empty, by their whole names.
pub(super) struct Variables(BTreeMap<String, String>);

fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

fn is_known(name: &str) -> bool {
    let short = PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
    short.is_some_and(|short| KNOWN.contains(&short.strip_suffix("_FILE").unwrap_or(short)))
}

impl Variables {
    pub fn of(environment: impl Iterator<Item = (String, String)>) -> Variables {
        let is_meant =
            |name: &str| name == PASSWORD_VARIABLE || PREFIXES.iter().any(|it| name.starts_with(it));
        Variables(environment.filter(|(name, value)| is_meant(name) && !value.is_empty()).collect())
    }

    fn value(&self, short: &str) -> Res<Option<String>> {
        for name in PREFIXES.map(|prefix| format!("{prefix}{short}")) {
            let of_file = format!("{name}_FILE");
            match (self.0.get(&name), self.0.get(&of_file)) {
                (Some(_), Some(_)) => return Err(wrong_value(&of_file, format!("{name} is set too"))),
                (Some(value), None) => return Ok(Some(value.clone())),
                (None, Some(path)) => {
                    // MariaDB's image works in the root directory.
                    let text = std::fs::read_to_string(path)
                        .or_else(|_| std::fs::read_to_string(format!("/{path}")));
                    let text = text.map_err(|error| wrong_value(&of_file, format!("{path}: {error}")))?;
                    return Ok(
                        Some(text.trim_end_matches(['\r', '\n']).to_owned()).filter(|it| !it.is_empty())
                    );
                }
                (None, None) => {}
            }
        }
        Ok(None)
    }

    fn names(&self, are_known: bool) -> Option<String> {
        let names = self.0.keys().filter(|name| *name != PASSWORD_VARIABLE && is_known(name) == are_known);
        Some(names.cloned().collect::<Vec<_>>().join(", ")).filter(|list| !list.is_empty())
    }

    fn lacking(&self) -> Option<String> {
        self.names(false).map(|list| format!("Plait lacks these variables, so they have no effect: {list}"))
    }

    /// The user as whom the container's clients log in, unless they name one.
    pub fn client_user(&self) -> &'static str {
        let is_about_root = |name: &String| {
            is_known(name) && (name.contains("ROOT_PASSWORD") || name.contains("ALLOW_EMPTY"))
        };
        if self.0.keys().any(is_about_root) { "root" } else { OWN_USER }
    }

    /// The notes for a cluster that exists.
    pub fn unused(&self) -> impl Iterator<Item = String> {
        let late = self
            .names(true)
            .map(|list| format!("the cluster exists, and these apply only to a new one: {list}"));
        late.into_iter().chain(self.lacking())
    }

    /// What a new cluster gets.
    pub fn seed(&self, notes: &mut Vec<String>) -> Res<Seed> {
        notes.extend(self.lacking());
        let mut seed = Seed { shell_variables: Some(Vec::new()), ..Seed::default() };
        if self.names(true).is_none() {
            return Ok(seed);
        }

        let database = self.value("DATABASE")?;
        let root_password = self.root_password(notes)?;
        let user = self.user(notes)?;

        seed.birth.has_consecutive_ids = true;
        seed.birth.settings =
            self.settings(database.as_deref(), root_password.is_some(), user.as_ref(), notes)?;
        seed.statements = self.statements(database.as_deref(), root_password.as_deref(), user.as_ref())?;

        let (name, password) = user.unzip();
        let values = [
            ("DATABASE", &database),
            ("ROOT_PASSWORD", &root_password),
            ("USER", &name),
            ("PASSWORD", &password),
        ];
        let spellings = |(short, value): (&str, &Option<String>)| {
            PREFIXES.map(|prefix| (format!("{prefix}{short}"), value.clone().unwrap_or_default()))
        };
        seed.shell_variables = Some(values.into_iter().flat_map(spellings).collect());
        Ok(Seed { database, root_password, ..seed })
    }

    /// `None` if there is no root.
    fn root_password(&self, notes: &mut Vec<String>) -> Res<Option<String>> {
        if self.value("RANDOM_ROOT_PASSWORD")?.is_some() {
            let password = home::secret()?;
            notes.push(format!("GENERATED ROOT PASSWORD: {password}"));
            return Ok(Some(password));
        }
        if let Some(password) = self.value("ROOT_PASSWORD")? {
            return Ok(Some(password));
        }

        let may_be_empty =
            self.value("ALLOW_EMPTY_ROOT_PASSWORD")?.or(self.value("ALLOW_EMPTY_PASSWORD")?).is_some();
        if may_be_empty {
            notes.push(
                "root has no password, as you asked: anybody who reaches SQL may do everything".to_owned(),
            );
        }
        Ok(may_be_empty.then(String::new))
    }

    /// The name and the password of the application's user.
    fn user(&self, notes: &mut Vec<String>) -> Res<Option<(String, String)>> {
        let (name, password) = (self.value("USER")?, self.value("PASSWORD")?);
        if name.is_some() != password.is_some() {
            notes.push(
                "no user is made, because that needs both MARIADB_USER and MARIADB_PASSWORD".to_owned(),
            );
        }
        Ok(name.zip(password))
    }

    fn settings(
        &self,
        database: Option<&str>,
        has_root: bool,
        user: Option<&(String, String)>,
        notes: &mut Vec<String>,
    ) -> Res<Vec<(String, String)>> {
        let mut settings = vec![
            ("sql.mode", MARIADB_MODE.to_owned()),
            ("sql.group_concat_max_len", MARIADB_CONCAT_BYTES.to_string()),
        ];
        settings.extend(database.map(|name| ("sql.database", name.to_owned())));
        let namesake = user.filter(|(name, _)| name == OWN_USER).map(|(_, password)| password);

        match self.0.get(PASSWORD_VARIABLE) {
            Some(password) if namesake.is_some_and(|other| other != password) => {
                notes.push(format!("the user {OWN_USER} has {PASSWORD_VARIABLE}, and not MARIADB_PASSWORD"));
            }
            None if has_root || user.is_some() => {
                settings.push(("sql.users.plait", namesake.cloned().map_or_else(home::secret, Ok)?));
                settings.push(("cache.password", home::secret()?));
                notes.push(format!(
                    "the cache has a random password, which `plait env` shows; {PASSWORD_VARIABLE} chooses one"
                ));
                // The init files may create a database with the usual name.
                settings.extend(database.is_none().then(|| ("sql.database", OWN_USER.to_owned())));
            }
            _ => {}
        }

        settings.retain(|(key, _)| !is_in_environment(key));
        Ok(settings.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
    }

    fn statements(
        &self,
        database: Option<&str>,
        root_password: Option<&str>,
        user: Option<&(String, String)>,
    ) -> Res<Vec<(&'static str, String)>> {
        let host = |short: &str| self.value(short).map(|host| host.unwrap_or_else(|| "%".to_owned()));
        let mut statements = Vec::new();

        // A database of the server's own can be the cluster's, but no statement creates it.
        if let Some(name) = database.filter(|name| *name != "mysql") {
            let text = format!("CREATE DATABASE IF NOT EXISTS {}", quoted_name(name));
            statements.push(("the database of MARIADB_DATABASE", text));
        }

        if let Some(password) = root_password {
            let mut hosts = vec!["localhost".to_owned(), host("ROOT_HOST")?];
            hosts.dedup();
            for account in hosts.iter().map(|host| format!("root@{}", literal(host))) {
                let purpose = "the root of MARIADB_ROOT_HOST";
                statements
                    .push((purpose, format!("CREATE USER {account} IDENTIFIED BY {}", literal(password))));
                statements.push((purpose, format!("GRANT ALL ON *.* TO {account} WITH GRANT OPTION")));
            }
        }

        if let Some((name, password)) = user.filter(|(name, _)| name != OWN_USER) {
            let purpose = "the user of MARIADB_USER";
            let account = format!("{}@{}", literal(name), literal(&host("USER_HOST")?));
            statements.push((purpose, format!("CREATE USER {account} IDENTIFIED BY {}", literal(password))));

            // In a grant, these two are wildcards.
            let pattern = database.map(|name| quoted_name(&name.replace('_', "\\_").replace('%', "\\%")));
            statements
                .extend(pattern.map(|pattern| (purpose, format!("GRANT ALL ON {pattern}.* TO {account}"))));
        }
        Ok(statements)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seed(pairs: &[(&str, &str)]) -> Res<(Seed, String)> {
        let mut notes = Vec::new();
        let variables =
            Variables::of(pairs.iter().map(|(name, value)| (name.to_string(), value.to_string())));
        variables.seed(&mut notes).map(|seed| (seed, notes.join("\n")))
    }

    #[test]
    fn each_spelling_of_each_variable_has_the_same_effect() {
        let scratch = tempfile::tempdir().unwrap();
        let file = scratch.path().join("variable");
        std::fs::write(&file, "it's\r\n").unwrap();
        let others = [("MYSQL_USER", "u"), ("MYSQL_PASSWORD", "p"), ("MYSQL_ROOT_PASSWORD", "r")];

        for short in ["DATABASE", "PASSWORD", "ROOT_HOST", "ROOT_PASSWORD", "USER", "USER_HOST"] {
            let statements = |name: String, value: &str| {
                let mut pairs =
                    Vec::from_iter(others.into_iter().filter(|(it, _)| *it != format!("MYSQL_{short}")));
                pairs.push((&name, value));
                seed(&pairs).unwrap().0.statements
            };

            let wanted = statements(format!("MARIADB_{short}"), "it's");
            assert!(
                wanted.iter().any(|(_, text)| text.contains("'it''s'") || text.contains("`it's`")),
                "{short}"
            );
            assert_eq!(statements(format!("MYSQL_{short}"), "it's"), wanted);
            for prefix in PREFIXES {
                assert_eq!(statements(format!("{prefix}{short}_FILE"), file.to_str().unwrap()), wanted);
            }
        }
    }

    #[test]
    fn other_variables_are_named_and_change_nothing() {
        let (seed, notes) =
            seed(&[("MARIADB_ROOT_PASSWORD_HASH", "*1"), ("MYSQL_HOST", "db"), ("MYSQL_USER", "")]).unwrap();

        assert!(notes.ends_with("MARIADB_ROOT_PASSWORD_HASH, MYSQL_HOST"), "{notes}");
        assert!(
            seed.statements.is_empty() && seed.birth.settings.is_empty() && !seed.birth.has_consecutive_ids
        );
    }

    #[test]
    fn only_a_chosen_account_opens_the_ports() {
        let has_password =
            |pairs| seed(pairs).unwrap().0.birth.settings.iter().any(|(key, _)| key == "cache.password");

        assert!(!has_password(&[("MYSQL_DATABASE", "a"), ("MYSQL_USER", "u")]));
        assert!(!has_password(&[("MYSQL_ROOT_PASSWORD", "r"), (PASSWORD_VARIABLE, "p")]));
        assert!(has_password(&[("MYSQL_ALLOW_EMPTY_PASSWORD", "yes")]));
        assert!(has_password(&[("MARIADB_RANDOM_ROOT_PASSWORD", "1")]));
    }

    #[test]
    fn a_value_that_is_given_twice_or_missing_is_refused() {
        assert!(
            seed(&[("MYSQL_USER", "u"), ("MYSQL_USER_FILE", "/dev/null")])
                .unwrap_err()
                .why
                .contains("set too")
        );
        assert!(seed(&[("MYSQL_USER_FILE", "/no/file")]).unwrap_err().why.contains("/no/file"));
    }
}
