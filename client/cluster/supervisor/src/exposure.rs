//! The address at which a cluster also serves other hosts, and the name by which those know it.

use crate::cluster::started_with;
use crate::home::Place;
use crate::slot::Slot;
use std::net::Ipv4Addr;

pub const LISTEN_ADDRESS: &str = "listen_address";
pub const ADVERTISE_HOST: &str = "advertise_host";
/// The container image sets this variable.
const IN_IMAGE: &str = "PLAIT_IN_IMAGE";

/// In the image, the console, the playground and the site's front listen on all addresses, because a published port does not
/// lead to the container's loopback. SQL and the cache stay closed.
pub fn is_in_image() -> bool {
    std::env::var_os(IN_IMAGE).is_some_and(|value| !value.is_empty())
}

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

    /// The addresses to bind for a page that has a token.
    pub fn addresses_of_pages(&self) -> Vec<Ipv4Addr> {
        if is_in_image() { vec![Ipv4Addr::UNSPECIFIED] } else { self.addresses() }
    }
}
