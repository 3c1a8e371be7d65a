//! The users and their grants as the tables of the database `mysql`, and `SHOW CREATE USER`.

use crate::ddl::refuse;
use crate::ddl::written::quoted;
use crate::parse::name::Account;
use crate::show::collected::Collected;
use crate::show::users::sees_others;
use crate::show::{Answer, Catalogue, row};
use crate::users::rights::{Level, Privilege, Rights};
use crate::users::{self, User};
use plait_store::{Error, Value};

pub const USER: &str = "Host =User Select_priv Insert_priv Update_priv Delete_priv Create_priv Drop_priv Reload_priv \
    Shutdown_priv Process_priv File_priv References_priv Index_priv Alter_priv Show_db_priv Super_priv \
    Create_tmp_table_priv Lock_tables_priv Execute_priv Repl_slave_priv Repl_client_priv Create_view_priv \
    Show_view_priv Create_routine_priv Alter_routine_priv Create_user_priv Event_priv Trigger_priv Grant_priv \
    ssl_type ssl_cipher x509_issuer x509_subject #max_questions #max_updates #max_connections #max_user_connections \
    plugin =authentication_string password_expired account_locked";
pub const DB: &str = "Host =Db =User Select_priv Insert_priv Update_priv Delete_priv Create_priv Drop_priv \
    References_priv Index_priv Alter_priv Create_tmp_table_priv Lock_tables_priv Execute_priv Create_view_priv \
    Show_view_priv Create_routine_priv Alter_routine_priv Event_priv Trigger_priv Grant_priv";
pub const TABLES_PRIV: &str = "Host =Db =User =Table_name Table_priv Column_priv";
const PLUGIN: &str = "mysql_native_password";
/// The size of that plugin's hash.
const HASH_BYTES: usize = 20;

/// The users of the configuration, and then the stored ones.
fn all(it: &Catalogue<'_>) -> impl Iterator<Item = (Account, User)> {
    let configured = it.vars.client.configured.iter().map(|name| {
        let hashes = it.vars.client.configured_hashes.get(name).map_or(Vec::new(), |hash| hash.to_vec());
        let user = User { hashes, rights: Rights::everything(), ..User::default() };
        (Account { user: name.clone(), host: "%".into() }, user)
    });
    configured.chain(users::all(it.store))
}

fn letter(yes: bool) -> Value {
    Value::Text(if yes { "Y" } else { "N" }.into())
}

/// A cell for each privilege of the level, and one for GRANT OPTION.
fn letters(level: &Level, granted: Privilege) -> Vec<Value> {
    let each = level.all().names().filter_map(Privilege::named).chain([Privilege::GRANT_OPTION]);
    each.map(|one| letter(granted.has(one))).collect()
}

fn hash(user: &User) -> String {
    let digits = |hash: &[u8]| hash.iter().map(|byte| format!("{byte:02X}")).collect::<String>();
    user.hashes.get(..HASH_BYTES).map_or_else(String::new, |hash| format!("*{}", digits(hash)))
}

pub fn user(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    let one = |(account, user): (Account, User)| {
        let ssl = if user.needs_tls { "ANY" } else { "" };
        let rest = row![ssl, "", "", "", 0, 0, 0, 0, PLUGIN, hash(&user), "N"];
        let rights = letters(&Level::Server, user.rights.on(None, None));
        [row![account.host, account.user], rights, rest, vec![letter(user.locked)]].concat()
    };
    Collected::of(it.vars, all(it).map(one))
}

/// One row for each grant for which `row` gives one.
fn grants(
    it: &Catalogue<'_>,
    row: fn(&Account, &Level, Privilege) -> Option<Vec<Value>>,
) -> Result<Collected, Error> {
    let of_user = |(account, user): (Account, User)| {
        user.rights.0.into_iter().filter_map(move |(level, granted)| row(&account, &level, granted))
    };
    Collected::of(it.vars, all(it).flat_map(of_user))
}

pub fn db(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    grants(it, |account, level, granted| {
        let Level::Databases(pattern) = level else { return None };
        Some([row![&account.host, pattern, &account.user], letters(level, granted)].concat())
    })
}

pub fn tables_priv(it: &mut Catalogue<'_>) -> Result<Collected, Error> {
    grants(it, |account, level, granted| {
        let Level::Table(database, table) = level else { return None };
        let capitals = |word: &str| word[..1].to_owned() + &word[1..].to_ascii_lowercase();
        let names = granted.names().chain(granted.has(Privilege::GRANT_OPTION).then_some("GRANT"));
        let names: Vec<String> =
            names.map(|name| Vec::from_iter(name.split(' ').map(capitals)).join(" ")).collect();
        Some(row![&account.host, database, &account.user, table, names.join(","), ""])
    })
}

pub fn create_user(it: &Catalogue<'_>, account: Option<&Account>) -> Result<Answer, Error> {
    let account = account.cloned().unwrap_or_else(|| it.vars.account());
    if account != it.vars.account() {
        sees_others(it)?;
    }
    let Account { user: name, host } = &account;
    let Some((_, user)) = all(it).find(|(other, _)| *other == account) else {
        return Err(refuse(
            1396,
            "HY000",
            format!("Operation SHOW CREATE USER failed for '{name}'@'{host}'"),
        ));
    };
    let password = if user.hashes.is_empty() { String::new() } else { format!(" AS '{}'", hash(&user)) };
    let (tls, lock) =
        (if user.needs_tls { "SSL" } else { "NONE" }, if user.locked { "LOCK" } else { "UNLOCK" });
    let text = format!(
        "CREATE USER {}@{} IDENTIFIED WITH '{PLUGIN}'{password} REQUIRE {tls} PASSWORD EXPIRE DEFAULT ACCOUNT {lock}",
        quoted(name),
        quoted(host)
    );
    Ok(Answer::of(&[&format!("CREATE USER for {name}@{host}")], [row![text]]))
}

/// The rows of `SHOW PRIVILEGES`.
pub fn privileges() -> Vec<Vec<Value>> {
    let of_table = Level::Table(String::new(), String::new()).all();
    let of_database = Level::Databases(String::new()).all();
    let one = |name: &str| {
        let context = match Privilege::named(name) {
            _ if name == "FILE" => "File access on server",
            _ if matches!(name, "EXECUTE" | "ALTER ROUTINE") => "Functions,Procedures",
            Some(one) if of_table.has(one) => "Databases,Tables",
            Some(one) if of_database.has(one) => "Databases",
            _ => "Server Admin",
        };
        row![name[..1].to_owned() + &name[1..].to_ascii_lowercase(), context, ""]
    };
    let more = [row!["Grant option", "Databases,Tables", ""], row!["Usage", "Server Admin", ""]];
    Level::Server.all().names().map(one).chain(more).collect()
}
