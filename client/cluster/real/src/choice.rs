//! Reads `--real` and the options that name a user's own configuration files, and keeps them with the cluster.
//!
//! They travel among the settings of `plait up`, as `real=sql,cache` and `real.my.cnf=FILE`.

use crate::{Service, check, tools};
use plait_supervisor::cluster::{Cluster, Origin, REAL, Setting, plain, service_word};
use plait_supervisor::context::Context;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::{self, Place};

/// The services that can be real.
pub const OFFERED: [Service; 3] = [Service::Sql, Service::Cache, Service::Files];
/// The files that a user can add, each with its service. The cluster keeps a copy in its directory.
pub const FILES: [(&str, Service); 3] =
    [("my.cnf", Service::Sql), ("redis.conf", Service::Cache), ("sentinel.conf", Service::Cache)];
/// Settings with which Plait's own service imitates the real one.
pub const IMITATIONS: [(&str, Service); 2] =
    [("galera_compat", Service::Sql), ("cache.classic", Service::Cache)];

/// The user's wishes for one start.
#[derive(Debug, Default, PartialEq)]
pub struct Choice {
    /// `None`: the cluster keeps its services.
    pub services: Option<Vec<Service>>,
    /// Name, service and text of each of the user's files.
    files: Vec<(&'static str, Service, String)>,
}

/// Reads a list such as `sql,cache`. `none` is the empty list.
pub fn parse(list: &str) -> Res<Vec<Service>> {
    let named: Vec<&str> = if list == "none" { Vec::new() } else { list.split(',').map(str::trim).collect() };
    if let Some(word) =
        named.iter().find(|word| OFFERED.iter().all(|service| service_word(*service) != **word))
    {
        let why = format!("the services are {}", words(&OFFERED).replace(',', ", "));
        return Err(
            Fail::usage(format!("there is no service '{word}'"), why).next("for example: --real sql,cache")
        );
    }
    Ok(OFFERED.into_iter().filter(|it| named.contains(&service_word(*it))).collect())
}

/// Writes a list as [`parse`] reads it.
pub fn words(services: &[Service]) -> String {
    let words: Vec<&str> = services.iter().map(|service| service_word(*service)).collect();
    if words.is_empty() { "none".to_owned() } else { words.join(",") }
}

fn decode(path: &std::path::Path, bytes: &[u8]) -> Res<String> {
    plait_words::text::decode(bytes).map_err(|why| {
        Fail::usage(format!("can't read {}", path.display()), why.to_string()).next("save it as UTF-8")
    })
}

/// The text of a file that the user has added. It is empty if there is none.
pub(crate) fn users_file(place: &Place, name: &str) -> Res<String> {
    let path = place.dir().join(name);
    match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(String::new()),
        read => decode(&path, &read.map_err(|error| Fail::file("read", &path, &error))?),
    }
}

impl Choice {
    /// Takes its own settings out of `flags`.
    pub fn take(flags: &mut Vec<String>) -> Res<Choice> {
        let (mut choice, mut others) = (Choice::default(), Vec::new());
        for flag in std::mem::take(flags) {
            let (key, value) = flag.split_once('=').unwrap_or_default();
            match FILES.into_iter().find(|(name, _)| key.strip_prefix("real.") == Some(name)) {
                Some((name, service)) => {
                    let bytes = std::fs::read(value).map_err(|error| {
                        Fail::usage(format!("can't read '{value}' as {name}"), error.to_string())
                            .next("name a text file")
                    })?;
                    choice.files.push((name, service, decode(value.as_ref(), &bytes)?));
                }
                None if key == REAL => choice.services = Some(parse(value)?),
                None => others.push(flag),
            }
        }
        *flags = others;
        Ok(choice)
    }

    /// Gives a new cluster the chosen services, and refuses others for one that has data. Checks that the machine can
    /// run them.
    pub fn apply(&self, ctx: &Context, cluster: &mut Cluster, settings: &[Setting]) -> Res<()> {
        let had = cluster.rest.get(REAL).map_or(Ok(Vec::new()), |list| parse(&plain(list)))?;
        let real = self.services.as_ref().unwrap_or(&had);
        if *real != had && cluster.born {
            return Err(refuse_change(ctx, &had, real));
        }
        if let Some((name, service, _)) = self.files.iter().find(|(_, service, _)| !real.contains(service)) {
            let why = format!("this cluster does not run {}", crate::program(*service));
            return Err(Fail::usage(format!("no server would read your {name}"), why)
                .next(format!("for a new cluster, add --real {}", service_word(*service))));
        }
        if !real.is_empty() {
            if cluster.slots().len() == 1 {
                return Err(Fail::usage("--real needs three nodes", "this cluster has only n1")
                    .next("use a cluster of three nodes, or leave out --real"));
            }
            refuse_imitations(real, settings)?;
            tools::check(&ctx.place, real)?;
            self.check_files(&ctx.place, real)?;
        }
        if *real != had {
            cluster.keep(&[Setting {
                key: REAL.to_owned(),
                value: words(real).into(),
                origin: Origin::Flag,
            }]);
        }
        Ok(())
    }

    /// Checks each file that the servers would read: the one that the user names now, or else the cluster's copy.
    fn check_files(&self, place: &Place, real: &[Service]) -> Res<()> {
        for (name, _) in FILES.into_iter().filter(|(_, service)| real.contains(service)) {
            match self.files.iter().find(|(given, ..)| *given == name) {
                Some((.., text)) => check::file(name, text, "the file, and name it again")?,
                None => check::file(
                    name,
                    &users_file(place, name)?,
                    &place.dir().join(name).display().to_string(),
                )?,
            }
        }
        Ok(())
    }

    /// Copies the user's files into the cluster's directory. Returns the names of those that have changed.
    pub fn keep_files(&self, place: &Place) -> Res<Vec<&'static str>> {
        let mut changed = Vec::new();
        for (name, _, text) in &self.files {
            if users_file(place, name).ok().as_ref() != Some(text) {
                home::replace(&place.dir().join(name), text)?;
                changed.push(*name);
            }
        }
        Ok(changed)
    }
}

fn refuse_change(ctx: &Context, had: &[Service], wanted: &[Service]) -> Fail {
    let flag = if wanted.is_empty() { String::new() } else { format!(" --real {}", words(wanted)) };
    let why = match had {
        [] => "its data is in Plait's own services".to_owned(),
        had => format!("it was made with --real {}, and its data is in those servers", words(had)),
    };
    Fail::state(format!("the cluster '{}' can't change to --real {}", ctx.place.name, words(wanted)), why)
        .next(format!(
            "move its data to a new cluster: {}, then {}",
            ctx.command("backup create"),
            ctx.command(&format!("backup restore latest --into NAME{flag}"))
        ))
        .next(format!("make an empty one: plait up --name NAME{flag}"))
}

fn refuse_imitations(real: &[Service], settings: &[Setting]) -> Res<()> {
    let is_on = |key: &str| {
        settings.iter().any(|it| it.key == key && !matches!(plain(&it.value).as_str(), "off" | "false" | "0"))
    };
    match IMITATIONS.into_iter().find(|(key, service)| real.contains(service) && is_on(key)) {
        None => Ok(()),
        Some((key, service)) => Err(Fail::usage(
            format!("`{key}` has no effect on {}", crate::program(service)),
            "it makes Plait's own service imitate that program",
        )
        .next("leave it out")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_read_in_any_order_and_a_wrong_word_is_named() {
        assert_eq!(parse("cache, sql,cache"), Ok(vec![Service::Sql, Service::Cache]));
        assert_eq!(parse(&words(&[])), Ok(Vec::new()));
        for (list, word) in [("redis", "'redis'"), ("sql,", "''"), ("", "''"), ("none,sql", "'none'")] {
            assert!(parse(list).is_err_and(|fail| fail.what.contains(word)), "{list}");
        }
    }

    #[test]
    fn a_cluster_with_data_keeps_its_services() {
        let ctx = Context::new(Place::new("/srv/plait".into(), "a").expect("a name"), None);
        let mut flags = vec!["nodes=3".to_owned(), "real=sql".to_owned()];
        let choice = Choice::take(&mut flags).expect("a choice");
        assert_eq!(flags, ["nodes=3"]);
        let mut cluster = Cluster::new(13300).expect("a cluster");
        cluster.born = true;
        let fail = choice.apply(&ctx, &mut cluster, &[]).expect_err("it has data");
        assert!(fail.next[0].contains("backup restore latest --into NAME --real sql"), "{fail}");
        assert_eq!(cluster.real(), []);
    }
}
