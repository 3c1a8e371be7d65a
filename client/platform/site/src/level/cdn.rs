//! Varnish as a point of the CDN.

use super::{Planner, Role, Unit};
use crate::cloud::{Cloud, literally};
use crate::layout::{Host, port};
use plait_control::supervise::plan::Check;
use serde_json::json;

/// The large headers hold the tags of Magento's pages.
const PARAMETERS: [&str; 8] = [
    "thread_pools=1",
    "thread_pool_min=16",
    "vsl_space=1m",
    "http_resp_hdr_len=60k",
    "http_resp_size=64k",
    "workspace_backend=256k",
    "workspace_client=256k",
    "feature=+esi_ignore_https,+esi_disable_xml_check,+esi_ignore_other_elements",
];

pub fn varnish(planner: &Planner<'_>, copy: u8) -> Unit {
    let (name, address) = (format!("cdn{copy}"), planner.layout.at(Host::Cdn(copy), port::HTTP));
    // Varnish looks for relative paths in directories of its own.
    let [state, rules] =
        ["state", "default.vcl"].map(|file| planner.layout.unit_dir(&name).join(file).display().to_string());
    let listen = address.to_string();
    let mut words = vec!["-F", "-j", "none", "-T", "none", "-n", &state, "-a", &listen, "-i", &name];
    words.extend(["-s", "malloc,128m", "-f", &rules]);
    words.extend(PARAMETERS.iter().flat_map(|parameter| ["-p", parameter]));
    let cookies = planner.layout.site.cloud().map(Cloud::route_cookies).unwrap_or_default();
    let cookies: Vec<String> = cookies.into_iter().map(literally).collect();
    let text = planner.fill(include_str!("../../templates/default.vcl"), json!({ "route_cookies": cookies }));
    let mut unit =
        planner.unit(Role::Cdn, &name, None, &planner.tools["varnishd"], &words).listening(vec![address]);
    unit.program.check = Check::Http(address, "/.plait/health".to_owned());
    if planner.layout.site.cloud().is_none() {
        // A deploy purges the pages instead, and so ends no connection.
        unit.program.digest = planner.code.to_owned();
    }
    unit.file("default.vcl", text)
}
