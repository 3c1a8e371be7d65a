//! Runs single commands as functions from keys to keys, for the simulator's model.
//!
//! There is no log, no undo, no limit on memory, and no connection that keeps a state. No command blocks.

use super::Server;
use crate::args::Args;
use crate::cache::Cache;
use crate::client::{Client, Door};
use crate::command::Cx;
use crate::keyspace::Keyspace;
use plait_base::Mono;
use plait_wire::resp::Reply;
use std::rc::Rc;

/// The circumstances of a command. See [`CommandRun`](super::CommandRun).
#[derive(Debug, Clone)]
pub struct CommandScope {
    pub door: Door,
    pub db: usize,
    pub time: u64,
    pub woken_by: Option<Box<[u8]>>,
}

pub struct Standalone {
    server: Server,
    cache: Cache,
    /// The keys that `cache` has a copy of.
    loaded: Rc<Keyspace>,
}

impl Default for Standalone {
    fn default() -> Standalone {
        let mut cache = Cache::new(0);
        let mut server = Server::new(0);
        server.scripts.compiled_bytes_max = u64::MAX;
        server.config.give_both_modes();
        server.refresh(&mut cache);
        Standalone { server, cache, loaded: Rc::default() }
    }
}

impl Standalone {
    /// Checks a command's name, its number of arguments, and that this port allows it.
    pub fn admit(&mut self, door: Door, args: Args) -> Result<(), String> {
        let client = self.client(door);
        self.server.admit(&client, client.role(), args).map(drop).map_err(|fail| fail.0.to_string())
    }

    /// Runs a command and returns its answer. If it changes anything, `keys` is replaced. Each changed key and database
    /// then has a wave number that no other call uses.
    pub fn run(&mut self, keys: &mut Rc<Keyspace>, scope: &CommandScope, args: Args) -> Vec<u8> {
        self.load(keys);
        let mut client = self.client(scope.door);
        client.db = scope.db;
        client.woken_by = scope.woken_by.clone();

        let Standalone { server, cache, .. } = self;
        let role = client.role();
        server.role = role;
        server.scripts.budget = u32::MAX;
        cache.begin_unlogged_wave();

        let mut out = Reply::default();
        let now = scope.time;
        let mut cx =
            Cx { cache, server, client: &mut client, role, now, wrote: [0; 2], may_block: false, flags: 0 };
        Server::call(&mut cx, args, &mut out);

        if self.cache.gathered_bytes() > 0 {
            self.loaded = Rc::new(self.cache.keyspace.copy());
            *keys = self.loaded.clone();
        }
        out.bytes
    }

    fn load(&mut self, keys: &Rc<Keyspace>) {
        if !Rc::ptr_eq(keys, &self.loaded) {
            let old = std::mem::replace(&mut self.cache.keyspace, keys.copy());
            self.cache.keyspace.settings_version =
                old.settings_version + u64::from(old.settings != keys.settings);
            self.loaded = keys.clone();
        }
        self.server.refresh(&mut self.cache);
    }

    fn client(&self, door: Door) -> Client {
        let mut client = Client::new(1, door, String::new(), String::new(), Mono(0));
        client.user = self.server.users.newcomer().cloned();
        client.spare_bytes = self.server.spare_bytes();
        client
    }
}
