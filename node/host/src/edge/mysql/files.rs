//! Fetches the client's file for `LOAD DATA LOCAL`.
//!
//! The file is held in memory until its statement has run, so its size is limited, and so is the number of such files.

use super::{Talk, read};
use plait_sql::{self as store, WantedFile};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

/// Maximum size of a file, in bytes. Its rows are one write-set, which has the same limit by default.
const FILE_BYTES_MAX: usize = 64 << 20;
/// Number of files that a node holds at a time. Further statements wait.
pub(super) const FILES_MAX: usize = 4;

impl<S: AsyncRead + AsyncWrite + Unpin> Talk<S> {
    /// Asks the client for a file, and gives it to the session. Returns the answer to the statement.
    pub(super) async fn load(
        &mut self,
        wanted: WantedFile,
    ) -> io::Result<Result<store::Reply, store::Error>> {
        let shared = Arc::clone(&self.shared);
        let _permit = shared.files.acquire().await.map_err(io::Error::other)?;
        if !self.conn.ask_for_file(&wanted.name, &mut self.out) {
            let message =
                "Loading local data is disabled; this must be enabled on the client (--local-infile)".into();
            return Ok(Err(store::Error::Sql { code: 3948, state: "42000", message }));
        }
        self.write().await?;
        let (mut bytes, mut size, budget) = (Vec::new(), 0, &shared.doors.budget);
        // The protocol cannot stop a client, so the rest of a file that is too large is read and dropped.
        while let Some(part) = self.file_part().await? {
            size += part.len();
            if size <= FILE_BYTES_MAX && size == bytes.len() + part.len() && budget.admits(2 * size as u64) {
                bytes.extend(part);
            }
        }
        if size > FILE_BYTES_MAX {
            let (got, max) = (size as u64, FILE_BYTES_MAX as u64);
            return Ok(Err(store::Error::TooLarge {
                what: "the size of a file for LOAD DATA, in bytes,",
                got,
                max,
            }));
        }
        if bytes.len() < size {
            let message = budget.refusal("The file", "Load it in parts");
            return Ok(Err(store::Error::Sql { code: 1041, state: "HY000", message }));
        }
        let file = tokio::task::spawn_blocking(|| wanted.with(bytes)).await.map_err(io::Error::other)?;
        self.ask(store::Request::File(Arc::new(file))).await
    }

    /// The next bytes of the file; `None` at its end.
    async fn file_part(&mut self) -> io::Result<Option<Vec<u8>>> {
        let within = Duration::from_secs(self.patience.read_s.into());
        loop {
            match self.conn.file_part(&mut self.out) {
                Some(Ok(part)) => return Ok(Some(part).filter(|part| !part.is_empty())),
                Some(Err(why)) => {
                    self.write().await?;
                    return Err(io::Error::new(io::ErrorKind::InvalidData, why.to_string()));
                }
                None => {}
            }
            let late = |_| io::Error::new(io::ErrorKind::TimedOut, "it did not send its file in time");
            if timeout(within, read(&mut self.stream, &mut self.conn)).await.map_err(late)?? == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the client went away"));
            }
        }
    }
}
