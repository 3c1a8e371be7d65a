//! The servers of a trial.

use plait_control::cluster::{Cluster, Login};
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_load::Service;
use plait_proto::doors;
use std::path::PathBuf;
use std::sync::Arc;

const LOCAL: &str = "127.0.0.1";

#[derive(Clone)]
pub enum Address {
    Sql {
        host: String,
        port: u16,
        login: Login,
    },
    /// `replica` is the port of the server's own copy, if `port` leads elsewhere.
    Cache {
        host: String,
        port: u16,
        replica: Option<u16>,
        login: Login,
    },
    /// A mount of the shared files, and the turn of the thread that checks it.
    Mount(PathBuf, Arc<tokio::sync::Mutex<()>>),
    /// Plait's files without a mount: on one node, or on any that serves.
    Files(Context, Option<Slot>),
    /// A command of the shell that places an order, and its variables.
    Shell(String, Vec<(&'static str, String)>),
}

#[derive(Clone)]
pub struct Server {
    /// Its name in histories, as in `n1`.
    pub name: String,
    pub address: Address,
}

impl Server {
    /// A service of one node, or its front door (`None`).
    pub fn of(ctx: &Context, service: Service, node: Option<Slot>) -> Res<Server> {
        let (block, host) = (Cluster::load(&ctx.place)?.block(), LOCAL.to_owned());
        let address = match (service, node) {
            (Service::Sql, _) => {
                let port = node.map_or(block.door(), |slot| block.sql(slot));
                Address::Sql { host, port, login: Login::told(&ctx.place)? }
            }
            (Service::Cache, _) => {
                let password = Login::of_cache(&ctx.place)?.unwrap_or_default();
                let login = Login { user: String::new(), password, database: "0".to_owned() };
                let port =
                    node.map_or(block.front(&doors::CACHE_FRONT), |slot| block.port(&doors::CACHE, slot));
                Address::Cache {
                    host,
                    port,
                    replica: node.map(|slot| block.port(&doors::REPLICA, slot)),
                    login,
                }
            }
            (Service::Files, Some(slot)) => Address::Mount(ctx.place.mount(slot), Arc::default()),
            (Service::Files, None) => Address::Files(ctx.clone(), None),
        };
        Ok(Server {
            name: node.map_or(plait_report::FRONT_DOOR.to_owned(), |slot| slot.to_string()),
            address,
        })
    }

    /// A service of each node.
    pub fn all(ctx: &Context, service: Service) -> Res<Vec<Server>> {
        Cluster::load(&ctx.place)?.slots().iter().map(|slot| Server::of(ctx, service, Some(*slot))).collect()
    }

    /// Its host and port. Files have none.
    pub fn socket(&self) -> Option<(&str, u16)> {
        match &self.address {
            Address::Sql { host, port, .. } | Address::Cache { host, port, .. } => Some((host, *port)),
            _ => None,
        }
    }
}
