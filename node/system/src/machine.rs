//! Facts about the whole machine.

pub use crate::forms::machine::*;
use rustix::system::uname;
use std::net::Ipv4Addr;

pub fn host_name() -> String {
    uname().nodename().to_string_lossy().into_owned()
}

/// This host's IPv4 addresses, without those of the loopback range.
pub fn addresses() -> Vec<Ipv4Addr> {
    let (mut list, mut found) = (std::ptr::null_mut(), Vec::new());
    // SAFETY: the list is valid until it is freed, and an address has the type that its family names.
    unsafe {
        if libc::getifaddrs(&mut list) != 0 {
            return found;
        }

        for interface in std::iter::successors(list.as_ref(), |it| it.ifa_next.as_ref()) {
            if interface.ifa_addr.as_ref().is_some_and(|it| i32::from(it.sa_family) == libc::AF_INET) {
                let address = interface.ifa_addr.cast::<libc::sockaddr_in>().read_unaligned();
                found.push(Ipv4Addr::from(address.sin_addr.s_addr.to_ne_bytes()));
            }
        }
        libc::freeifaddrs(list);
    }

    found.retain(|address| !address.is_loopback());
    found
}

/// The kernel and its release, as in `Linux 6.1.0`.
pub fn kernel() -> String {
    let names = uname();
    format!("{} {}", names.sysname().to_string_lossy(), names.release().to_string_lossy())
}
