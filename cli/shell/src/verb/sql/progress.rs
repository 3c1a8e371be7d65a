//! Says how far a script has come, and warns early if its rows will not fit into the store's memory.
//!
//! Both are estimates from the part of the file that has run. So the script is never stopped for them.

use crate::cli::Ctx;
use plait_control::account::NodeStatus;
use plait_control::slot::Slot;
use plait_control::text::bytes;
use plait_library::Admin;
use plait_proto::meter::Meter;
use std::fs::File;
use std::io::Seek;
use std::time::{Duration, Instant};

pub const LARGER: &str =
    "raise sql.memory_bytes_max, or keep the rows on disk with MariaDB: plait up --real sql --name NAME";
const TELL_EVERY: Duration = Duration::from_secs(2);
/// The memory is read this many times in a file, but not after fewer bytes than `LOOK_BYTES_MIN`.
const LOOKS: u64 = 50;
const LOOK_BYTES_MIN: u64 = 256 << 10;
const ASK_MAX: Duration = Duration::from_secs(2);

pub struct Progress {
    /// The script. This handle shares its position with the reader's.
    file: File,
    total: u64,
    meter: Meter,
    told: Instant,
    /// The position at which the memory is read next.
    next_look: u64,
    /// The store's lowest size so far, and the position at that time. A dump may begin by dropping tables.
    lowest: Option<(u64, u64)>,
}

impl Progress {
    /// `None` for a small file, and for a pipe, whose length is not known.
    pub fn of(mut file: File) -> Option<Progress> {
        let total = file.metadata().ok().filter(|it| it.is_file() && it.len() > LOOK_BYTES_MIN)?.len();
        let meter = Meter::from(file.stream_position().ok()?);
        Some(Progress { file, total, meter, told: Instant::now(), next_look: 0, lowest: None })
    }

    /// Call this after each statement.
    pub async fn advance(&mut self, ctx: &Ctx, slot: Slot) {
        let Some(done) = self.file.stream_position().ok().filter(|done| *done < self.total) else { return };
        if self.told.elapsed() >= TELL_EVERY {
            self.told = Instant::now();
            ctx.say.note(&format!(
                "{} of {}: {}",
                bytes(done),
                bytes(self.total),
                self.meter.words(done, self.total)
            ));
        }
        if done < self.next_look {
            return;
        }
        self.next_look = done + LOOK_BYTES_MIN.max(self.total / LOOKS);
        let asked = async { Admin::connect(&ctx.place.admin_socket(slot), ASK_MAX).await?.status().await };
        let Ok(status) = asked.await else { return };
        let NodeStatus { sql_memory_bytes: used, sql_memory_bytes_max: limit, .. } =
            NodeStatus::read(&status);
        let Some((lowest, since)) = self.lowest.filter(|(lowest, _)| *lowest <= used) else {
            self.lowest = Some((used, done));
            return;
        };
        let needed =
            used + ((used - lowest) as f64 * (self.total - done) as f64 / (done - since) as f64) as u64;
        if limit > 0 && needed > limit {
            self.next_look = u64::MAX;
            ctx.say.note(&format!(
                "this file will probably not fit: judging by its first {} %, the store will need {}, but its limit is {}; {LARGER}",
                done * 100 / self.total,
                bytes(needed),
                bytes(limit)
            ));
        }
    }
}
