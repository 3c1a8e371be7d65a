//! The entries of the slow log, in MySQL's format.

use super::Talk;
use plait_base::shape::without_secrets;
use plait_sql::{Client, Error, Reply, StepResult};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// A request that has taken at least `long_query_time`.
#[derive(Default)]
pub(super) struct Slow {
    pub took: Duration,
    pub rows_sent: u64,
    pub rows_affected: u64,
}

impl<S> Talk<S> {
    /// Ends the timing of a request.
    pub(super) fn log_slow(&mut self, slow: Option<Slow>) {
        if let (Some(slow), Some((lines, _))) = (slow, &self.shared.slow_log) {
            self.shared.doors.traffic.slow_queries.add(1);
            lines.slow(slow.entry(self.timing.text(), &self.client, SystemTime::now()));
        }
        self.timing.forget();
    }
}

impl Slow {
    /// Counts the rows in one part of the answer.
    pub fn count(&mut self, answer: &Result<Reply, Error>) {
        for result in answer.iter().flat_map(|reply| &reply.results) {
            match result {
                StepResult::Rows(rows) => self.rows_sent += rows.rows.len() as u64,
                StepResult::Done(done) => self.rows_affected += done.affected,
            }
        }
    }

    fn entry(&self, text: &str, client: &Client, now: SystemTime) -> String {
        let Slow { took, rows_sent, rows_affected } = self;
        let since_1970 = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        let at = time::OffsetDateTime::UNIX_EPOCH + since_1970;
        let (hour, minute, second, micros) = at.to_hms_micro();
        let time = format!("{}T{hour:02}:{minute:02}:{second:02}.{micros:06}Z", at.date());
        let plain = |name: &str| name.replace(|c: char| c.is_control(), " ");
        let (user, host, id) = (plain(&client.user), &client.host, client.connection);
        let database = client.database.as_ref().map(|name| format!("use {};\n", plain(name)));
        // A line that begins with `#` would be taken for the head of another entry.
        let text = format!("\n{}", without_secrets(text.trim().trim_end_matches(';'))).replace("\n#", "\n #");
        format!(
            "# Time: {time}\n# User@Host: {user}[{user}] @  [{host}]  Id: {id}\n\
             # Query_time: {:.6}  Rows_sent: {rows_sent}  Rows_affected: {rows_affected}\n{}SET timestamp={};{text};",
            took.as_secs_f64(),
            database.unwrap_or_default(),
            since_1970.saturating_sub(*took).as_secs(),
        )
    }
}
