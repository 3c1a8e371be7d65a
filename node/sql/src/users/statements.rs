//! CREATE, ALTER, RENAME and DROP USER, SET PASSWORD, GRANT and REVOKE.
//!
//! A statement changes all its users in one operation, or none of them.

use crate::ddl::alter::Planner;
use crate::ddl::refuse;
use crate::parse::name::Account;
use crate::parse::users::{Grant, On, Options, UserSpec, UserStatement};
use crate::users::rights::{Level, Privilege};
use crate::users::{User, find, hashes, object};
use plait_store::objects::{Change, Edit};
use plait_store::{Error, Op};

/// Maximum length of a user's name, and of its host, in characters. MySQL has the same limits.
const USER_CHARS_MAX: usize = 32;
const HOST_CHARS_MAX: usize = 255;

/// The users that a statement has looked at, as they are after it; `None` for one that does not exist.
struct Changes<'a, 'p> {
    it: &'a mut Planner<'p>,
    users: Vec<(Account, Option<User>)>,
    /// The statement's name, for error 1396.
    verb: &'static str,
}

pub fn planned(it: &mut Planner<'_>, statement: &UserStatement) -> Result<Option<Op>, Error> {
    let mut changes = Changes { it, users: Vec::new(), verb: "" };
    match statement {
        UserStatement::Create { users, if_not_exists, options } => {
            changes.create(users, *if_not_exists, *options)?
        }
        UserStatement::Alter { users, if_exists, options } => changes.alter(users, *if_exists, *options)?,
        UserStatement::Drop { users, if_exists } => changes.drop(users, *if_exists)?,
        UserStatement::Rename(pairs) => changes.rename(pairs)?,
        UserStatement::Grant(grant) => changes.grant(grant)?,
        UserStatement::Revoke(grant) => changes.revoke(grant)?,
    }
    let Changes { it, users, .. } = changes;
    if let UserStatement::Create { options: Options { has_limits: true, .. }, .. }
    | UserStatement::Alter { options: Options { has_limits: true, .. }, .. }
    | UserStatement::Grant(Grant { has_limits: true, .. }) = statement
    {
        it.vars.warn(
            1235,
            "the account's limits are passed over: Plait does not count its connections or statements".into(),
        );
    }

    let change = |(account, user): (Account, Option<User>)| {
        let name = object(&account);
        Change { before: it.txn.object(it.store, &name), after: user.as_ref().map(User::encode), name }
    };
    Ok(Some(Op::Edit(Edit { changes: users.into_iter().map(change).collect(), ..Edit::default() })))
}

impl Changes<'_, '_> {
    /// The user that an account names; `None` names the session's own.
    fn user(&mut self, account: Option<&Account>) -> Result<&mut Option<User>, Error> {
        let account = account.cloned().unwrap_or_else(|| self.it.vars.account());
        if self.it.vars.is_configured(&account.user) {
            let message = format!(
                "Operation {} failed for '{}'@'{}': this user is set by sql.users in the configuration, and has all privileges",
                self.verb, account.user, account.host
            );
            return Err(refuse(1396, "HY000", message));
        }
        let at = self.users.iter().position(|(known, _)| *known == account).unwrap_or_else(|| {
            self.users.push((account.clone(), find(self.it.store, &account)));
            self.users.len() - 1
        });
        Ok(&mut self.users[at].1)
    }

    /// Reports that an account exists or is missing: as a note if the statement excuses that.
    fn failed(&mut self, account: Option<&Account>, excused: bool) -> Result<(), Error> {
        let Account { user, host } = account.cloned().unwrap_or_else(|| self.it.vars.account());
        let error = refuse(1396, "HY000", format!("Operation {} failed for '{user}'@'{host}'", self.verb));
        self.it.excused(excused, error).map(drop)
    }

    fn begin(&mut self, verb: &'static str) -> Result<(), Error> {
        self.verb = verb;
        self.it.vars.may_everywhere(Privilege::CREATE_USER)
    }

    fn create(&mut self, users: &[UserSpec], if_not_exists: bool, options: Options) -> Result<(), Error> {
        self.begin("CREATE USER")?;
        for UserSpec { account, password } in users {
            account.iter().try_for_each(check_name)?;
            match self.user(account.as_ref())? {
                Some(_) => self.failed(account.as_ref(), if_not_exists)?,
                place => {
                    *place = Some(User {
                        hashes: hashes(password.as_deref().unwrap_or_default()),
                        locked: options.locked == Some(true),
                        needs_tls: options.needs_tls == Some(true),
                        ..User::default()
                    })
                }
            }
        }
        Ok(())
    }

    fn alter(&mut self, users: &[UserSpec], if_exists: bool, options: Options) -> Result<(), Error> {
        self.verb = "ALTER USER";
        for UserSpec { account, password } in users {
            // Everybody may change their own password.
            if options != Options::default()
                || account.as_ref().is_some_and(|other| *other != self.it.vars.account())
            {
                self.begin("ALTER USER")?;
            }
            match self.user(account.as_ref())? {
                None => self.failed(account.as_ref(), if_exists)?,
                Some(user) => {
                    password.iter().for_each(|password| user.hashes = hashes(password));
                    user.locked = options.locked.unwrap_or(user.locked);
                    user.needs_tls = options.needs_tls.unwrap_or(user.needs_tls);
                }
            }
        }
        Ok(())
    }

    fn drop(&mut self, users: &[Option<Account>], if_exists: bool) -> Result<(), Error> {
        self.begin("DROP USER")?;
        for account in users {
            if self.user(account.as_ref())?.take().is_none() {
                self.failed(account.as_ref(), if_exists)?;
            }
        }
        Ok(())
    }

    fn rename(&mut self, pairs: &[(Option<Account>, Option<Account>)]) -> Result<(), Error> {
        self.begin("RENAME USER")?;
        for (old, new) in pairs {
            new.iter().try_for_each(check_name)?;
            match (self.user(old.as_ref())?.take(), self.user(new.as_ref())?) {
                (Some(user), place @ None) => *place = Some(user),
                _ => self.failed(old.as_ref(), false)?,
            }
        }
        Ok(())
    }

    /// The level and the privileges of a GRANT or REVOKE. Fails unless the session may pass them on.
    fn granted(&self, grant: &Grant, on: &On) -> Result<(Level, Privilege), Error> {
        let vars = &*self.it.vars;
        let level = match on {
            On::Server => Level::Server,
            On::Database(Some(pattern)) => Level::Databases(pattern.clone()),
            On::Database(None) => Level::Databases(vars.database_or_selected(None)?.into()),
            On::Table(table) => {
                Level::Table(vars.database_or_selected(table.database.as_deref())?.into(), table.name.clone())
            }
        };
        let privileges = grant.privileges.with(if grant.all { level.all() } else { Privilege::NONE });
        if !level.all().with(Privilege::GRANT_OPTION).has(privileges) {
            return Err(match level {
                Level::Table(..) => {
                    refuse(1144, "42000", "Illegal GRANT/REVOKE command: a privilege is not for a table")
                }
                _ => refuse(1221, "HY000", "Incorrect usage of DB GRANT and GLOBAL PRIVILEGES"),
            });
        }
        if vars.access.rights().throughout(&level).has(privileges.with(Privilege::GRANT_OPTION)) {
            return Ok((level, privileges));
        }
        let Account { user, host } = vars.account();
        Err(match level {
            Level::Server => refuse(1045, "28000", format!("Access denied for user '{user}'@'{host}'")),
            Level::Databases(pattern) => vars.denied(&pattern),
            Level::Table(_, table) => refuse(
                1142,
                "42000",
                format!("GRANT command denied to user '{user}'@'{host}' for table '{table}'"),
            ),
        })
    }

    fn grant(&mut self, grant: &Grant) -> Result<(), Error> {
        self.verb = "GRANT";
        let (level, privileges) = self.granted(grant, grant.on.as_ref().expect("the grammar demands ON"))?;
        if let (Level::Table(database, table), false) = (&level, privileges.has(Privilege::CREATE)) {
            self.it.txn.table(self.it.store, &self.it.vars.stored_name(database, table))?;
        }
        for UserSpec { account, password } in &grant.users {
            // A user of the configuration has these privileges already.
            if password.is_none()
                && self.it.vars.is_configured(&account.clone().unwrap_or_else(|| self.it.vars.account()).user)
            {
                continue;
            }
            // As in MariaDB, a GRANT with a password also creates or alters its user.
            if let Some(password) = password {
                self.begin("GRANT")?;
                account.iter().try_for_each(check_name)?;
                self.user(account.as_ref())?.get_or_insert_default().hashes = hashes(password);
            }
            let missing = || refuse(1410, "42000", "You are not allowed to create a user with GRANT");
            let user = self.user(account.as_ref())?.as_mut().ok_or_else(missing)?;
            if privileges != Privilege::NONE {
                let held = user.rights.0.entry(level.clone()).or_default();
                *held = held.with(privileges);
            }
        }
        Ok(())
    }

    fn revoke(&mut self, grant: &Grant) -> Result<(), Error> {
        self.verb = "REVOKE";
        let some = grant.on.as_ref().map(|on| self.granted(grant, on)).transpose()?;
        if some.is_none() {
            self.begin("REVOKE")?;
        }
        for UserSpec { account, .. } in &grant.users {
            let Account { user, host } = account.clone().unwrap_or_else(|| self.it.vars.account());
            let missing = |code| {
                refuse(
                    code,
                    "42000",
                    format!("There is no such grant defined for user '{user}' on host '{host}'"),
                )
            };
            let rights = &mut self.user(account.as_ref())?.as_mut().ok_or_else(|| missing(1141))?.rights.0;
            let Some((level, privileges)) = &some else {
                rights.clear();
                continue;
            };
            match (rights.remove(level), level) {
                (None, Level::Databases(_)) => return Err(missing(1141)),
                (None, Level::Table(..)) => return Err(missing(1147)),
                (held, _) => {
                    let left = held.unwrap_or_default().without(*privileges);
                    rights.extend((left != Privilege::NONE).then(|| (level.clone(), left)));
                }
            }
        }
        Ok(())
    }
}

fn check_name(Account { user, host }: &Account) -> Result<(), Error> {
    if user.is_empty() || host.contains('/') {
        return Err(Error::Unsupported { what: "anonymous users, and hosts with a netmask".into() });
    }
    for (name, what, most) in [(user, "user name", USER_CHARS_MAX), (host, "host name", HOST_CHARS_MAX)] {
        if name.chars().count() > most {
            let shown: String = name.chars().take(most).collect();
            return Err(refuse(
                1470,
                "HY000",
                format!("String '{shown}…' is too long for {what} (should be no longer than {most})"),
            ));
        }
    }
    Ok(())
}
