//! Addresses of the site that a user has typed.

use crate::layout::Layout;
use plait_control::fail::{Fail, Res};

/// Reads an address that a user has typed: a path, or a whole address of this site. Returns its path and query.
pub fn path_of(layout: &Layout, typed: &str) -> Res<String> {
    let refusal = |why: String| {
        Fail::usage(format!("'{typed}' is no address of the site"), why)
            .next("give its path, as in /category/tea")
    };
    let site = url::Url::parse(&layout.url()).expect("it is an address");
    let address = site.join(typed.trim()).map_err(|e| refusal(e.to_string()))?;
    let is_local = matches!(address.host_str(), Some("127.0.0.1" | "localhost"));
    if !is_local || address.port() != site.port() {
        return Err(refusal(format!("the site is at {site}")));
    }
    Ok(address[url::Position::BeforePath..url::Position::AfterQuery].to_owned())
}
