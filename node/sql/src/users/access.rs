//! Checks a session's rights: for one table, and for each kind of definition.

use crate::ddl::refuse;
use crate::parse::alter::{Change, Dropped};
use crate::parse::command::Definition;
use crate::parse::name::{Account, TableRef};
use crate::parse::stored::IfExists;
use crate::parse::table::Element;
use crate::session::vars::Vars;
use crate::show::information_schema;
use crate::users;
use crate::users::rights::{Privilege, Rights};
use plait_base::Seqno;
use plait_store::{Error, Store};
use std::sync::Arc;

/// The rights under which statements run.
#[derive(Debug, Default, Clone)]
pub struct Access {
    /// `None` for a user of the configuration, who may do everything.
    limited: Option<(Account, Arc<Rights>)>,
    /// The catalogue's last change when the rights were read.
    read_at: Option<Seqno>,
}

impl Access {
    /// The access of a stored user. It allows nothing before [`refresh`](Access::refresh).
    pub fn of(account: Account) -> Access {
        Access { limited: Some((account, Arc::default())), read_at: None }
    }

    pub fn is_limited(&self) -> bool {
        self.limited.is_some()
    }

    /// Reads the rights again if the catalogue has changed.
    #[inline]
    pub fn refresh(&mut self, store: &Store) {
        let Some((account, rights)) = &mut self.limited else { return };
        // A change that is applied but not yet published must be looked for again.
        let changed = store.catalogue_changed().min(store.applied());
        if self.read_at.replace(changed) != Some(changed) {
            *rights = Arc::new(users::find(store, account).unwrap_or_default().rights);
        }
    }

    #[inline]
    fn may(&self, privilege: Privilege, database: &str, table: Option<&str>) -> Result<(), Error> {
        let Some((account, rights)) = &self.limited else { return Ok(()) };
        let Some(missing) = privilege.without(rights.on(Some(database), table)).names().next() else {
            return Ok(());
        };
        let Account { user, host } = account;
        Err(match table {
            Some(table) => refuse(
                1142,
                "42000",
                format!("{missing} command denied to user '{user}'@'{host}' for table '{table}'"),
            ),
            None if privilege == Privilege::EXECUTE => refuse(
                1370,
                "42000",
                format!("execute command denied to user '{user}'@'{host}' for the routines of '{database}'"),
            ),
            None => denied(account, database),
        })
    }

    pub fn rights(&self) -> Arc<Rights> {
        self.limited.as_ref().map_or_else(|| Arc::new(Rights::everything()), |(_, rights)| Arc::clone(rights))
    }
}

/// A privilege that a bound statement needs. Sessions share plans, so each use of a plan checks it again.
#[derive(Debug, PartialEq, Eq)]
pub struct Demand {
    /// The definer of the view that names the table; `None` if the session itself needs the privilege.
    pub owner: Option<String>,
    pub privilege: Privilege,
    pub database: String,
    pub table: Option<String>,
}

impl Demand {
    #[inline]
    pub fn check(&self, vars: &Vars, store: &Store) -> Result<(), Error> {
        let may = |access: &Access| access.may(self.privilege, &self.database, self.table.as_deref());
        self.owner.as_ref().map_or_else(|| may(&vars.access), |owner| may(&vars.access_of(store, owner)))
    }
}

fn denied(Account { user, host }: &Account, database: &str) -> Error {
    refuse(1044, "42000", format!("Access denied for user '{user}'@'{host}' to database '{database}'"))
}

impl Vars {
    /// The account as which the client logged in.
    pub fn account(&self) -> Account {
        Account {
            user: self.client.user.clone(),
            host: self.client.account_host.clone().unwrap_or_else(|| "%".into()),
        }
    }

    /// Returns whether the configuration has a user of this name.
    pub fn is_configured(&self, user: &str) -> bool {
        self.client.configured.iter().any(|name| name == user)
            || (self.client.account_host.is_none() && user == self.client.user)
    }

    /// The access under which a view or a stored program runs, if its definer is `user@host`. If there is no such user, it
    /// has only the rights of its caller. An empty definer is from a time when all users were the configuration's.
    pub fn access_of(&self, store: &Store, definer: &str) -> Access {
        let (user, host) = definer.rsplit_once('@').unwrap_or((definer, "%"));
        if definer.is_empty() || self.is_configured(user) {
            return Access::default();
        }
        let account = Account { user: user.into(), host: host.into() };
        let found = users::find(store, &account).map(|found| (account, Arc::new(found.rights)));
        found.map_or_else(|| self.access.clone(), |limited| Access { limited: Some(limited), read_at: None })
    }

    /// Fails unless the session has all these privileges for a table, or without a table for the whole database.
    #[inline]
    pub fn may(&self, privilege: Privilege, database: &str, table: Option<&str>) -> Result<(), Error> {
        self.access.may(privilege, database, table)
    }

    /// Like [`may`](Vars::may), for a table as a statement names it. A session may do everything with its temporary
    /// tables.
    pub fn may_use(&self, privilege: Privilege, table: &TableRef) -> Result<(), Error> {
        if !self.access.is_limited() || self.temporary.table(&self.table(table)?).is_some() {
            return Ok(());
        }
        self.may_stored(privilege, table)
    }

    /// Like [`may_use`](Vars::may_use), for a statement that does not look at temporary tables.
    pub fn may_stored(&self, privilege: Privilege, table: &TableRef) -> Result<(), Error> {
        self.may(privilege, self.database_or_selected(table.database.as_deref())?, Some(&table.name))
    }

    /// Fails unless the session has a privilege for the whole server.
    pub fn may_everywhere(&self, privilege: Privilege) -> Result<(), Error> {
        match &self.access.limited {
            Some((_, rights)) if !rights.on(None, None).has(privilege) => {
                let name = privilege.names().next().unwrap_or_default();
                Err(refuse(
                    1227,
                    "42000",
                    format!(
                        "Access denied; you need (at least one of) the {name} privilege(s) for this operation"
                    ),
                ))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether the session may know of a table, or without a table of a database.
    pub fn sees(&self, database: &str, table: Option<&str>) -> bool {
        self.access.limited.as_ref().is_none_or(|(_, rights)| {
            rights.reach(database, table) || database.eq_ignore_ascii_case(information_schema::NAME)
        })
    }

    /// The error for a database that this session may not use or change.
    pub fn denied(&self, database: &str) -> Error {
        denied(
            &self.access.limited.as_ref().map_or_else(|| self.account(), |(account, _)| account.clone()),
            database,
        )
    }
}

/// Fails unless the session may run a definition. Statements about users check their rights by themselves.
pub fn may_define(definition: &Definition, vars: &Vars) -> Result<(), Error> {
    if !vars.access.is_limited() {
        return Ok(());
    }
    let in_database = |privilege, name: &TableRef| {
        vars.may(privilege, vars.database_or_selected(name.database.as_deref())?, None)
    };
    let replaces = |if_exists: IfExists, needs: Privilege| {
        if if_exists == IfExists::Replace { needs } else { Privilege::NONE }
    };
    let defines_as = |definer: &Option<Account>| match definer {
        Some(other) if *other != vars.account() => vars.may_everywhere(Privilege::SUPER),
        _ => Ok(()),
    };
    match definition {
        Definition::CreateTable(table) => {
            match table.temporary {
                true => in_database(Privilege::CREATE_TEMPORARY_TABLES, &table.name)?,
                false => vars.may_stored(
                    Privilege::CREATE.with(if table.or_replace { Privilege::DROP } else { Privilege::NONE }),
                    &table.name,
                )?,
            }
            table.like.iter().try_for_each(|model| vars.may_use(Privilege::SELECT, model))?;
            table.elements.iter().try_for_each(|element| may_refer(element, &table.name, vars))
        }
        Definition::AlterTable(alter) => {
            let of_keys = |change: &Change| {
                matches!(change, Change::Add(Element::Key(_)) | Change::Drop { what: Dropped::Index, .. })
            };
            let indexes = alter.is_index_statement && alter.changes.iter().all(of_keys);
            vars.may_use(if indexes { Privilege::INDEX } else { Privilege::ALTER }, &alter.table)?;
            alter.changes.iter().try_for_each(|change| match change {
                Change::Rename(new) => may_rename(&alter.table, new, vars),
                Change::Add(element) => may_refer(element, &alter.table, vars),
                Change::AddColumn { column, .. } | Change::Redefine { column, .. } => {
                    may_refer(&Element::Column(column.clone()), &alter.table, vars)
                }
                _ => Ok(()),
            })
        }
        Definition::Truncate(table) => vars.may_use(Privilege::DROP, table),
        Definition::Optimize(table) => vars.may_use(Privilege::INSERT, table),
        Definition::Rename(pairs) => pairs.iter().try_for_each(|(old, new)| may_rename(old, new, vars)),
        Definition::CreateView(view) => vars
            .may_stored(Privilege::CREATE_VIEW.with(replaces(view.if_exists, Privilege::DROP)), &view.name)
            .and_then(|()| defines_as(&view.definer)),
        Definition::CreateTrigger(trigger) => {
            let database = vars.database_or_selected(trigger.name.database.as_deref())?;
            vars.may(Privilege::TRIGGER, database, Some(&trigger.table.name))
                .and_then(|()| defines_as(&trigger.definer))
        }
        Definition::CreateRoutine(routine) => {
            in_database(
                Privilege::CREATE_ROUTINE.with(replaces(routine.if_exists, Privilege::ALTER_ROUTINE)),
                &routine.name,
            )?;
            defines_as(&routine.definer)
        }
        Definition::AlterRoutine { name, .. } | Definition::DropRoutine { name, .. } => {
            in_database(Privilege::ALTER_ROUTINE, name)
        }
        Definition::CreateDatabase { name, if_exists, .. } => {
            vars.may(Privilege::CREATE.with(replaces(*if_exists, Privilege::DROP)), name, None)
        }
        Definition::AlterDatabase { name, .. } => {
            vars.may(Privilege::ALTER, vars.database_or_selected(name.as_deref())?, None)
        }
        Definition::DropDatabase { name, .. } => vars.may(Privilege::DROP, name, None),
        // The table of a trigger is known only once the trigger is found.
        Definition::DropTrigger { .. } | Definition::Users(_) => Ok(()),
    }
}

fn may_rename(old: &TableRef, new: &TableRef, vars: &Vars) -> Result<(), Error> {
    vars.may_stored(Privilege::ALTER.with(Privilege::DROP), old)?;
    vars.may_stored(Privilege::CREATE.with(Privilege::INSERT), new)
}

/// A foreign key reveals and constrains its parent's rows.
fn may_refer(element: &Element, child: &TableRef, vars: &Vars) -> Result<(), Error> {
    let parent = match element {
        Element::Foreign { reference, .. } => &reference.parent,
        Element::Column(column) if column.reference.is_some() => {
            &column.reference.as_ref().expect("it is there").parent
        }
        _ => return Ok(()),
    };
    let database = vars.database_or_selected(parent.database.as_deref().or(child.database.as_deref()))?;
    vars.may(Privilege::REFERENCES, database, Some(&parent.name))
}
