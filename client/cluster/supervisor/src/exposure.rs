//! The address at which a cluster also serves other hosts, and the name by which those know it.

use crate::cluster::started_with;
use crate::home::Place;
use crate::slot::Slot;
use std::net::Ipv4Addr;

pub const LISTEN_ADDRESS: &str = "listen_address";
pub const ADVERTISE_HOST: &str = "advertise_host";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exposure {
    pub address: Ipv4Addr,
    pub host: String,
}

impl Exposure {
    /// That of the cluster's last start.
    pub fn of(place: &Place) -> Exposure {
        let setting = |key: &str| started_with(place, Slot::ALL[0], &[key]);
        let address = setting(LISTEN_ADDRESS).and_then(|it| it.parse().ok()).unwrap_or(Ipv4Addr::LOCALHOST);
        let host = setting(ADVERTISE_HOST).filter(|_| address != Ipv4Addr::LOCALHOST);
        Exposure { address, host: host.unwrap_or_else(|| address.to_string()) }
    }

    pub fn is_local(&self) -> bool {
        self.address == Ipv4Addr::LOCALHOST
    }

    /// The addresses to bind.
    pub fn addresses(&self) -> Vec<Ipv4Addr> {
        plait_proto::doors::with_loopback(self.address)
    }
}
