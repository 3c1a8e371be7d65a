//! A connection to a server that speaks the protocol of Redis.

use plait_control::cluster::Login;
use plait_load::Answer;
use plait_wire::resp;
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub struct Link {
    main: TcpStream,
    /// Connection to the port that serves the node's local replica, if there is such a port.
    replica: Option<TcpStream>,
}

impl Link {
    pub async fn open(host: &str, port: u16, replica: Option<u16>, login: &Login) -> Result<Link, String> {
        let open = async |port| log_in(host, port, login).await.map_err(|why| why.to_string());
        let replica = match replica {
            Some(port) => Some(open(port).await?),
            None => None,
        };
        Ok(Link { main: open(port).await?, replica })
    }

    pub async fn ask(&mut self, commands: &str, replica: bool) -> Answer {
        let stream = self.replica.as_mut().filter(|_| replica).unwrap_or(&mut self.main);
        exchange(stream, commands).await.map_or_else(|why| Answer::Lost(why.to_string()), Answer::from)
    }
}

async fn log_in(host: &str, port: u16, login: &Login) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    let Login { user, password, database } = login;
    let auth =
        (!password.is_empty()).then(|| format!("AUTH {user} \"{}\"", password.as_bytes().escape_ascii()));
    for command in auth.into_iter().chain([format!("SELECT {database}")]) {
        if let resp::Answer::Error(why) = exchange(&mut stream, &command).await? {
            return Err(io::Error::other(why));
        }
    }
    Ok(stream)
}

/// Sends commands, one on each line, and returns the answer to the last one.
async fn exchange(stream: &mut TcpStream, commands: &str) -> io::Result<resp::Answer> {
    stream.write_all(format!("{commands}\n").replace('\n', "\r\n").as_bytes()).await?;
    let mut bytes = Vec::with_capacity(4096);
    while stream.read_buf(&mut bytes).await? > 0 {
        let answers = resp::Answer::all(&bytes).map_err(io::Error::other)?;
        if let Some(last) = answers.into_iter().nth(commands.lines().count() - 1) {
            return Ok(last);
        }
    }
    Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the server closed the connection"))
}
