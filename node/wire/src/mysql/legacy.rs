//! Old commands that stand for a statement. Drivers and `mariadb-admin` still send them.

use super::flag::com;
use super::read::Fields;

/// The flags of COM_REFRESH that ask for more than to empty a cache or to reopen a log.
const RESETS: [(u8, &str); 3] = [(1 << 7, "RESET MASTER"), (1 << 6, "RESET SLAVE"), (1 << 4, "FLUSH STATUS")];

/// The statement for a command. `None` if there is none, or if the body is too short.
pub(super) fn statement(command: u8, body: &[u8]) -> Option<String> {
    match command {
        com::PROCESS_INFO => Some("SHOW PROCESSLIST".to_owned()),
        com::PROCESS_KILL => Some(format!("KILL {}", Fields(body).u32()?)),
        com::REFRESH => {
            let flags = body.first()?;
            let reset = RESETS.into_iter().find(|(flag, _)| flags & flag != 0);
            Some(reset.map_or("FLUSH TABLES", |(_, text)| text).to_owned())
        }
        _ => None,
    }
}
