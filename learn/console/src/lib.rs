//! The console: one web page that shows a running cluster, and lets its owner break it.
//!
//! It is a process of its own, a unit of the supervisor, so it can't delay the front doors. `watch` makes a frame four
//! times a second while somebody looks: `sample` asks the nodes, `writes` joins their logs, `ids` reads their newest
//! ids, `feed` follows the event files, `shop` follows the buyers, and `history` keeps the frames. `routes`, `stream` and `labs` serve all that
//! behind `guard`. `site` samples the site on request. The scripts are in `page/`; `page` joins them into one document,
//! for a browser or for a recording. `playground` serves the same scripts for a simulated cluster.

mod buttons;
mod feed;
mod guard;
mod history;
mod ids;
mod labs;
mod page;
pub mod playground;
mod prober;
mod routes;
mod sample;
mod shop;
mod site;
mod stream;
mod watch;

use plait_control::context::Context;
use plait_control::exposure::Exposure;
use plait_control::fail::{Fail, Res};
use plait_control::home::{self, Place};
use plait_control::ops::console::make_token;
use plait_control::ports::Block;
use plait_control::supervise::talk::Pids;
use plait_words::writes;
use std::io::Read;
use std::sync::Arc;
use watch::Watch;

/// The state that all requests share.
struct Console {
    watch: Arc<Watch>,
    guard: guard::Guard,
    /// Holds the SQL sessions, and carries out the steps of a lab.
    runner: plait_labs::Runner,
    site: site::SiteSampler,
}

/// Serves the console of a cluster until standard input closes, which means that the supervisor has ended.
pub async fn serve(place: Place) -> Res<()> {
    let base = Pids::read(&place).view.map(|view| view.port_base);
    let port = Block::new(base.ok_or_else(|| plait_control::supervise::talk::down(&place))?)?.console();
    let exposure = Exposure::of(&place);
    let mut listeners = Vec::new();
    for address in exposure.addresses_of_pages() {
        let listener = tokio::net::TcpListener::bind((address, port)).await;
        listeners
            .push(listener.map_err(|e| Fail::unfit(format!("can't listen on port {port}"), e.to_string()))?);
    }
    let guard = guard::Guard::new(make_token(&place)?, exposure.host);
    // The commands on the page need `--data-dir` only if the user's shell would not find the cluster.
    let data_dir = (home::home(None).ok().as_ref() != Some(&place.home)).then(|| place.home.clone());
    let watch = Arc::new(Watch::new(Context::new(place, data_dir.as_deref())));
    let console = Arc::new(Console {
        watch: watch.clone(),
        guard,
        runner: plait_labs::Runner::default(),
        site: site::SiteSampler::default(),
    });
    let (ended, end) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        while std::io::stdin().read(&mut [0; 64]).is_ok_and(|bytes| bytes > 0) {}
        ended.send(())
    });
    let routes = routes::all(console);
    let serve = async |listener| match listener {
        Some(listener) => guard::serve(listener, routes.clone(), "/api/").await,
        None => Ok(()),
    };
    let all = async { tokio::try_join!(serve(listeners.pop()), serve(listeners.pop())).map(drop) };
    tokio::select! {
        served = all => served.map_err(|e| Fail::unfit("the console has stopped", e.to_string())),
        () = watch.run() => Ok(()),
        _ = end => Ok(()),
    }
}

/// Watches a cluster until `end`, and returns an HTML page that plays what happened.
pub async fn record(ctx: Context, end: impl Future<Output = ()>) -> String {
    let watch = Arc::new(Watch::new(ctx));
    let _viewer = watch.viewer();
    tokio::select! {
        () = watch.run() => {}
        () = end => {}
    }
    page::recording(&watch)
}
