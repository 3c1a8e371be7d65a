//! The real processes behind a driver: a cluster, or one machine.

use super::cluster::LiveCluster;
use super::single::OneMachine;
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_scenario::{Action, Service};

pub enum Servers {
    Cluster(LiveCluster),
    Single(OneMachine),
}

impl Servers {
    pub fn ctx(&self) -> &Context {
        match self {
            Servers::Cluster(cluster) => &cluster.ctx,
            Servers::Single(machine) => &machine.ctx,
        }
    }

    pub fn scale(&self) -> u32 {
        match self {
            Servers::Cluster(cluster) => cluster.scale,
            Servers::Single(machine) => machine.scale,
        }
    }

    pub async fn round_trip(&self, service: Service, node: Slot) {
        match self {
            Servers::Cluster(cluster) => Box::pin(cluster.round_trip(service, node)).await,
            Servers::Single(machine) => Box::pin(machine.round_trip(service)).await,
        }
    }

    /// Returns the nodes that are down afterwards.
    pub async fn act(&mut self, action: &Action) -> Res<Vec<Slot>> {
        let mut down = Slot::ALL.to_vec();
        match self {
            Servers::Cluster(cluster) => {
                Box::pin(cluster.act(action)).await?;
                let view = talk::view(&cluster.ctx.place).await?;
                down.retain(|node| !view.node(*node).state.up());
            }
            Servers::Single(machine) => {
                Box::pin(machine.act(action)).await?;
                down.retain(|_| !machine.is_up());
            }
        }
        Ok(down)
    }

    pub async fn leader(&self) -> Option<Slot> {
        match self {
            Servers::Cluster(cluster) => cluster.leader().await,
            Servers::Single(machine) => machine.serves().then_some(Slot::ALL[0]),
        }
    }

    pub async fn serving(&self) -> Vec<Slot> {
        match self {
            Servers::Cluster(cluster) => Box::pin(cluster.serving()).await.unwrap_or_default(),
            Servers::Single(_) => Vec::from_iter(self.leader().await),
        }
    }
}
