//! Runs the requests of the `files-…` workloads over gRPC.
//!
//! A node reads contents on a real thread, which turmoil does not schedule. So the clients keep their values in the
//! metadata: the number `n` is a file of `n` lines, and a set has one file for each element. [`check_contents`] reads
//! the bytes after the run's hash is complete.

use crate::clients::RETRY_AFTER;
use crate::grpc::{channel, logged_in};
use plait_load::{Answer, Got};
use plait_proto::files::v1::files_client::FilesClient;
use plait_proto::files::v1::{
    Entry, Kind, MakeDirectoryRequest, Path, ReadRequest, RemoveRequest, WriteRequest,
};
use tokio::time::sleep;
use tokio_stream::StreamExt;
use tonic::transport::Channel;
use tonic::{Code, Status};

const DIRECTORY: &str = "var";
pub const LINE_BYTES: u64 = 64;

pub struct Connection(FilesClient<Channel>);

fn path(name: &str) -> String {
    format!("{DIRECTORY}/{name}")
}

/// Each line of a file holds the file's name.
fn content(name: &str, lines: u64) -> Vec<u8> {
    let width = LINE_BYTES as usize - 1;
    format!("{name:width$}\n").repeat(lines as usize).into_bytes()
}

/// A node's errors begin with the path, and those of the transport do not.
fn is_from_node(status: &Status) -> bool {
    status.message().starts_with(DIRECTORY)
}

impl Connection {
    pub async fn open(node: &'static str) -> turmoil::Result<Connection> {
        Ok(Connection(FilesClient::new(channel(node).await?)))
    }

    pub async fn ask(&mut self, request: &str) -> turmoil::Result<Answer> {
        let words: Vec<&str> = request.split(' ').collect();
        let numbers = match self.run(&words).await {
            Ok(numbers) => numbers,
            Err(status) => match (words[0], status.code()) {
                ("read" | "read-locked" | "exists" | "rmdir", Code::NotFound) => Vec::new(),
                ("mkdir", Code::AlreadyExists) => Vec::new(),
                // An addition reads the file's attributes after its write, so any of its errors leaves the outcome unknown.
                (verb, Code::Unavailable) if verb != "add-locked" && is_from_node(&status) => {
                    return Ok(Answer::Declined(status.message().to_owned()));
                }
                _ => return Err(status.message().into()),
            },
        };

        let row = numbers.iter().map(|number| Some(number.to_string())).collect();
        Ok(Answer::Done(Got { rows: vec![row], ..Got::default() }))
    }

    /// Returns the numbers that were read, or 1 for any other success.
    async fn run(&mut self, words: &[&str]) -> Result<Vec<u64>, Status> {
        let name = words[1];
        let path = path(name);
        let number = || words[2].parse::<u64>().expect("workloads write numbers");

        match words[0] {
            "read" if name.contains("files-set") => {
                let element = |entry: &Entry| entry.name.rsplit_once('.')?.1.parse().ok();
                return Ok(self.list().await?.iter().filter_map(element).collect());
            }
            "read" | "read-locked" => {
                let entry = self.0.stat(logged_in(Path { path })).await?.into_inner();
                return Ok(vec![entry.size / LINE_BYTES]);
            }
            "exists" => _ = self.0.stat(logged_in(Path { path })).await?,
            "mkdir" => {
                _ = self.0.make_directory(logged_in(MakeDirectoryRequest { path, parents: false })).await?
            }
            "rmdir" => _ = self.0.remove(logged_in(RemoveRequest { path, recursive: false })).await?,
            "replace" => self.write(name, number(), false).await?,
            "add-locked" => self.write(name, number(), true).await?,
            "append" => self.write(&format!("{name}.{}", number()), number() % 16, false).await?,
            other => unreachable!("no workload sends '{other}'"),
        }
        Ok(vec![1])
    }

    async fn write(&mut self, name: &str, lines: u64, append: bool) -> Result<(), Status> {
        let bytes = content(name, lines).into();
        let request = WriteRequest { path: path(name), append, bytes, ..WriteRequest::default() };
        self.0.write(logged_in(tokio_stream::once(request))).await.map(drop)
    }

    async fn list(&mut self) -> Result<Vec<Entry>, Status> {
        let entries = self.0.list(logged_in(Path { path: DIRECTORY.into() })).await?;
        entries.into_inner().collect().await
    }

    /// Returns the name of a file whose content is wrong, if there is one.
    async fn find_damaged(&mut self) -> Result<Option<String>, Status> {
        for entry in self.list().await?.into_iter().filter(|entry| entry.kind() == Kind::File) {
            let request = ReadRequest { path: path(&entry.name), at: 0, bytes_max: entry.size };
            let mut pieces = self.0.read(logged_in(request)).await?.into_inner();

            let mut bytes = Vec::new();
            while let Some(piece) = pieces.message().await? {
                bytes.extend(piece.bytes);
            }
            if bytes != content(&entry.name, entry.size / LINE_BYTES) {
                return Ok(Some(entry.name));
            }
        }
        Ok(None)
    }
}

/// Checks that a node returns the right bytes for each file.
pub async fn check_contents(node: &'static str) -> turmoil::Result {
    let mut connection = Connection::open(node).await?;
    loop {
        match connection.find_damaged().await {
            Ok(None) => return Ok(()),
            Ok(Some(name)) => return Err(format!("{name} has a wrong content on {node}").into()),
            Err(status) if status.code() == Code::Unavailable => sleep(RETRY_AFTER).await,
            Err(status) => return Err(format!("{node} can't read {}", status.message()).into()),
        }
    }
}
