//! Names that a release has offered, and that Plait no longer uses. Each takes an unreadable cluster for one without
//! real services.
#![allow(deprecated)]

use crate::Service;
use plait_supervisor::cluster::Cluster;
use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home::Place;

/// The services of a cluster that real programs provide.
#[deprecated = "use `Cluster::load(place)?.real()`"]
pub fn services(place: &Place) -> Vec<Service> {
    Cluster::load(place).map(|cluster| cluster.real()).unwrap_or_default()
}

/// True if a real program provides this service of the cluster.
#[deprecated = "use `Cluster::load(place)?.real()`"]
pub fn is_real(place: &Place, service: Service) -> bool {
    services(place).contains(&service)
}

/// Fails if one of these services is real.
#[deprecated = "use `Cluster::load(place)?.real()`"]
pub fn refuse(place: &Place, of: &[Service], deed: &str, why: &str) -> Res<()> {
    let mut real = services(place);
    real.retain(|service| of.contains(service));
    if real.is_empty() {
        return Ok(());
    }
    Err(Fail::state(format!("{deed} does not work on {}", crate::programs(&real)), why)
        .next("use a cluster without --real: plait up --name NAME"))
}
