//! Gives a Magento store two databases of the cache, and asks for them to be `async` with LRU eviction.
//!
//! Magento keeps only copies there, and empties both databases whenever its cache is flushed. So it gets none that has
//! other keys.
//! Invariant: a parameter of the cache is changed only if nobody has set it, or if it has the value that was set here.

use crate::description::Kind;
use crate::layout::Layout;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::real::Service;
use plait_control::service::{Services, open_cache};
use plait_library::resp::{self, Answer, AsyncConnection};
use plait_proto::doors;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

/// The databases that Magento's own tools choose. Database 0 has the sessions.
pub const USUAL: [u8; 2] = [1, 2];
const DATABASES: u8 = 16;
/// Magento's backend for Redis begins each key with this.
const MAGENTO_PREFIX: &str = "zc:";
const MODES: &str = "repl-ack";
const POLICY: &str = "maxmemory-async-policy";
/// Longest wait for a primary, at a timing scale of 1.
const PRIMARY_MAX: Duration = Duration::from_secs(30);

/// The site's use of the cache, as its description keeps it.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The databases of Magento's cache and of its page cache. `None` if the application is another one.
    pub databases: Option<[u8; 2]>,
    /// The parameters that the site has set, with their values.
    set: BTreeMap<String, String>,
}

struct Cache(AsyncConnection);

impl Cache {
    async fn ask(&mut self, words: &[&str]) -> io::Result<serde_json::Value> {
        match self.0.ask(words).await? {
            Answer::Error(why) => Err(io::Error::other(why)),
            answer => Ok(resp::json(&answer)),
        }
    }

    async fn get(&mut self, name: &str) -> io::Result<String> {
        Ok(self.ask(&["CONFIG", "GET", name]).await?[1].as_str().unwrap_or_default().to_owned())
    }

    async fn has_other_keys(&mut self, database: u8) -> io::Result<bool> {
        self.ask(&["SELECT", &database.to_string()]).await?;

        let mut cursor = "0".to_owned();
        loop {
            let page = self.ask(&["SCAN", &cursor, "COUNT", "1000"]).await?;
            let mut keys = page[1].as_array().into_iter().flatten().filter_map(|key| key.as_str());
            if keys.any(|key| !key.starts_with(MAGENTO_PREFIX)) {
                return Ok(true);
            }
            match page[0].as_str() {
                Some("0") | None => return Ok(false),
                Some(next) => next.clone_into(&mut cursor),
            }
        }
    }

    /// The first two databases that have no keys but Magento's. `None` if there are fewer.
    async fn free_databases(&mut self) -> io::Result<Option<[u8; 2]>> {
        let mut free = Vec::new();
        for database in USUAL[0]..DATABASES {
            if !self.has_other_keys(database).await? {
                free.push(database);
            }
            if let [first, second] = free[..] {
                return Ok(Some([first, second]));
            }
        }
        Ok(None)
    }

    /// Sets a parameter, unless the user has done so. Returns false in that case.
    async fn offer(&mut self, claim: &mut Claim, name: &str, value: &str) -> io::Result<bool> {
        let (info, present) = (self.ask(&["INFO", "memory"]).await?, self.get(name).await?);
        let mut lines = info.as_str().unwrap_or_default().lines();
        let all_set = lines.find_map(|line| line.strip_prefix("config_set:")).unwrap_or_default();

        let is_set = all_set.split(',').any(|it| it == name);
        // The wanted value may also come from an attempt whose answer was lost, or from another environment's backup.
        let is_own = claim.set.get(name) == Some(&present) || present == value;
        if is_set && !is_own {
            return Ok(false);
        }
        if present != value {
            self.ask(&["CONFIG", "SET", name, value]).await?;
            claim.set.insert(name.to_owned(), value.to_owned());
        }
        Ok(true)
    }

    /// Makes exactly Magento's databases `async`, and says which modes are in force.
    async fn ask_for_modes(&mut self, claim: &mut Claim) -> io::Result<String> {
        let (modes, policy) = match claim.databases {
            Some([first, second]) => (format!("quorum {first}:async {second}:async"), "allkeys-lru"),
            None => ("quorum".to_owned(), "noeviction"),
        };
        // The policy applies to all `async` databases, so it belongs to whoever has chosen them.
        if self.offer(claim, MODES, &modes).await? {
            self.offer(claim, POLICY, policy).await?;
        }

        let (present, policy) = (self.get(MODES).await?, self.get(POLICY).await?);
        Ok(match (present == modes, claim.databases) {
            (true, Some(_)) => {
                format!(
                    "they are async, so a failover may lose their last writes, and their eviction policy is {policy}"
                )
            }
            (true, None) => "all databases of the cache are durable again".to_owned(),
            (false, _) => format!("the cache keeps the modes that you have set ({MODES} {present})"),
        })
    }
}

/// Prepares the cache for the site's application, and notes that in its description. A site that is no longer Magento gives
/// its databases back.
pub async fn arrange(ctx: &Context, layout: &mut Layout) -> Res<()> {
    let is_magento = layout.site.application.kind() == Kind::Magento;
    let mut claim = layout.site.cache.clone().unwrap_or_default();
    if !is_magento && claim.databases.take().is_none() {
        return Ok(());
    }

    // A real Redis has no modes.
    let has_modes = !Services::at(&ctx.place)?.real().contains(&Service::Cache);
    let (port, patience) =
        (layout.block.front(&doors::CACHE_FRONT), ctx.patience(layout.scaled(PRIMARY_MAX)));
    let mut attempt = async || -> io::Result<Option<String>> {
        let mut cache = Cache(open_cache(&ctx.place, port).await?);
        if is_magento && claim.databases.is_none() {
            claim.databases = cache.free_databases().await?;
        }
        if !has_modes {
            return Ok(None);
        }
        match cache.ask_for_modes(&mut claim).await {
            // The user has taken CONFIG away from this login.
            Err(why) if why.to_string().starts_with("NOPERM") => Ok(Some(format!("the modes stay: {why}"))),
            modes => modes.map(Some),
        }
    };
    let look =
        async || Ok(tokio::time::timeout(patience, attempt()).await.unwrap_or_else(|late| Err(late.into())));
    let modes = ctx.until(patience, look).await?.map_err(|why| {
        Fail::state("the cache can't be prepared for the application", why.to_string())
            .next(ctx.command("status"))
    })?;

    let used =
        claim.databases.map(|[first, second]| format!("Magento caches in databases {first} and {second}"));
    if is_magento && used.is_none() {
        let why = "it needs two of the databases 1 to 15 for itself, and they have other keys";
        return Err(Fail::state("Magento has no room in the cache", why)
            .next(format!("see which are in use: {}", ctx.command("cache INFO keyspace"))));
    }
    let said: Vec<String> = used.into_iter().chain(modes).collect();
    if !said.is_empty() {
        ctx.note(&said.join("; "));
    }
    layout.site.cache = Some(claim);
    Ok(())
}
