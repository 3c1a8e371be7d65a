//! `plait play` serves the playground until Ctrl-C. The simulator is in `plait-chaos`, so that program does the serving.

use crate::say::print_line;
pub use plait_console::playground::Host;
use plait_console::playground::OpenedFile;
use plait_control::exposure::is_in_image;
use plait_control::fail::{Fail, Res};
use plait_control::like::Like;
use std::net::Ipv4Addr;
use std::process::ExitCode;
use tokio::net::TcpListener;

/// With the same port on every machine, a link that a student hands in opens for the instructor too.
const USUAL_PORT: u16 = 13299;

#[derive(Debug, clap::Args)]
#[group(id = "playground")]
pub struct Args {
    /// A scenario to step through, such as a finding of `plait test --explore`
    pub file: Option<String>,
    /// Play it by this server's rules: innodb (one MySQL or MariaDB), galera or plait [default: as the file says, or plait]
    #[arg(long, value_name = "SERVER", requires = "file")]
    pub like: Option<Like>,
    /// Port on 127.0.0.1 [default: 13299, or any free one if that is taken]
    #[arg(long)]
    pub port: Option<u16>,
    /// Only print the address, and open no browser
    #[arg(long)]
    pub no_open: bool,
}

impl Args {
    /// The arguments for `plait-chaos`.
    pub fn words(&self) -> Vec<String> {
        let options = [
            self.like.map(|like| format!("--like={like}")),
            self.port.map(|port| format!("--port={port}")),
            self.no_open.then(|| "--no-open".to_owned()),
        ];
        let file = self.file.iter().flat_map(|file| ["--".to_owned(), file.clone()]);
        ["play".to_owned()].into_iter().chain(options.into_iter().flatten()).chain(file).collect()
    }
}

async fn listen(port: Option<u16>) -> std::io::Result<(u16, TcpListener)> {
    let address = if is_in_image() { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::LOCALHOST };
    let listener = match TcpListener::bind((address, port.unwrap_or(USUAL_PORT))).await {
        Err(_) if port.is_none() => TcpListener::bind((address, 0)).await?,
        first => first?,
    };
    Ok((listener.local_addr()?.port(), listener))
}

/// `read` turns the file of a scenario into a run of the playground.
pub fn serve<H: Host>(args: &Args, json: bool, read: impl Fn(&str) -> Res<String>) -> ExitCode {
    let unfit = |e: std::io::Error| {
        Fail::unfit("the playground can't be served", e.to_string()).next("choose another --port")
    };
    let served = async {
        let opened = match &args.file {
            Some(file) => Some(OpenedFile { run: read(file)?, token: plait_control::home::secret()? }),
            None => None,
        };
        let fragment = opened.as_ref().map(|it| format!("#file={}", it.token)).unwrap_or_default();
        let token = if is_in_image() { plait_control::home::secret()? } else { String::new() };
        let query = if token.is_empty() { String::new() } else { format!("?token={token}") };

        let (port, listener) = listen(args.port).await.map_err(unfit)?;
        let address = format!("http://127.0.0.1:{port}/{query}{fragment}");
        print_line(&match json {
            true => serde_json::json!({ "schema": "plait.play/1", "address": address }).to_string(),
            false => {
                format!("The playground is at {address}\nIt touches no cluster of yours. Ctrl-C ends it.")
            }
        });
        let open = async {
            if !args.no_open && !json && super::console::open(&address).await.is_err() {
                print_line("No browser could be opened, so open that address yourself.");
            }
        };
        tokio::join!(plait_console::playground::serve::<H>(listener, token, opened), open).0.map_err(unfit)
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(unfit);
    let Err(fail): Res<()> = runtime.and_then(|runtime| runtime.block_on(served)) else {
        return ExitCode::SUCCESS;
    };
    if json {
        print_line(&fail.json().to_string())
    } else {
        crate::say::tell(&fail)
    }
    ExitCode::from(fail.code as u8)
}
