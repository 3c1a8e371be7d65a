//! One HTTP request to a port of this machine.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Longest wait for the answer.
const PATIENCE: Duration = Duration::from_secs(20);

/// Returns the whole answer, with its head.
pub fn get(port: u16, route: &str) -> io::Result<String> {
    ask(port, &format!("GET {route} HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n"), PATIENCE)
}

/// Sends a JSON document, and returns the whole answer.
pub fn post(port: u16, route: &str, json: &str, patience: Duration) -> io::Result<String> {
    let head =
        format!("Host: 127.0.0.1:{port}\r\nContent-Type: application/json\r\nContent-Length: {}", json.len());
    ask(port, &format!("POST {route} HTTP/1.1\r\n{head}\r\nConnection: close\r\n\r\n{json}"), patience)
}

fn ask(port: u16, request: &str, patience: Duration) -> io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(patience))?;
    stream.write_all(request.as_bytes())?;

    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}
