//! One recorded event.

use serde_json::{Map, Value};

/// One event as it was written.
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// A node's name, or `cluster`.
    pub who: String,
    /// Microseconds since 1970, on the machine's clock.
    pub wall_us: u64,
    pub name: String,
    pub facts: Map<String, Value>,
    /// The whole event as a JSON document.
    pub document: Value,
}

impl Event {
    /// Parses one line. `None` if it is not an event, for example because it is only half written.
    pub fn parse(line: &str) -> Option<Event> {
        let document: Value = serde_json::from_str(line).ok()?;
        Some(Event {
            who: document["node"].as_str()?.to_owned(),
            wall_us: document["wall_us"].as_u64()?,
            name: document["event"].as_str()?.to_owned(),
            facts: document["facts"].as_object().cloned().unwrap_or_default(),
            document,
        })
    }

    /// Reads an event in the form of a log line, as in `lease_lost room=store why=it ran out`.
    pub fn of_line(who: &str, wall_us: u64, line: &str) -> Event {
        let mut words = line.split(' ');
        let name = words.next().unwrap_or_default().to_owned();
        let mut facts: Vec<(String, String)> = Vec::new();
        for word in words {
            let is_name =
                |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
            match (word.split_once('=').filter(|(name, _)| is_name(name)), facts.last_mut()) {
                (Some((name, value)), _) => facts.push((name.to_owned(), value.to_owned())),
                (None, Some((_, value))) => *value = format!("{value} {word}"),
                (None, None) => return Event { name: line.to_owned(), ..Event::of_line(who, wall_us, "") },
            }
        }
        let facts = facts.into_iter().map(|(name, value)| (name, value.into())).collect();
        Event { who: who.to_owned(), wall_us, name, facts, document: Value::Null }
    }

    /// A fact of the event; `?` if it has none with this name.
    pub fn fact(&self, name: &str) -> &str {
        self.facts.get(name).and_then(Value::as_str).unwrap_or("?")
    }

    /// Formats the event as one line, with the time in UTC. Example:
    /// `12:44:33.789  n2       leads now (term 3)`
    pub fn line(&self) -> String {
        format!("{}  {:<7}  {}", time_of_day(self.wall_us), self.who, self.words())
    }

    /// Describes an event that can stop writes, as in `n1 was killed`. `None` for all other events.
    pub fn harm(&self) -> Option<String> {
        let who = &self.who;
        Some(match self.name.as_str() {
            crate::real::EVENT => {
                let (_, clause) = crate::Trouble::of(self)
                    .filter(|(trouble, _)| !trouble.is_effect() && *trouble != crate::Trouble::None)?;
                format!("{who}'s {} {clause}", self.fact("server"))
            }
            // A unit of the site has no part in writes.
            _ if who != "cluster"
                && !crate::incident::NODES.contains(&who.as_str())
                && crate::real::server_of(who).is_none() =>
            {
                return None;
            }
            "killed" => format!("{who} was killed"),
            "stopped" => format!("{who} was stopped"),
            "paused" => format!("{who} was paused"),
            "powered_off" => format!("{who} was powered off"),
            "fault_made" => format!("the fault `{}` began", self.fact("fault")),
            "process_ended" if self.fact("state") == "crashed" => format!("{who} crashed"),
            _ => return None,
        })
    }
}

/// Formats microseconds since 1970 as a time of day in UTC, with milliseconds.
pub fn time_of_day(wall_us: u64) -> String {
    let ms = wall_us / 1000 % 86_400_000;
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn line(who: &str, wall_us: u64, name: &str, facts: Value) -> String {
        json!({ "schema": "plait.event/1", "node": who, "wall_us": wall_us, "event": name, "facts": facts })
            .to_string()
    }

    #[test]
    fn an_event_reads_as_one_line() {
        let elected = line("n1", 1_795_574_673_449_054, "elected", json!({ "term": "3" }));
        let event = Event::parse(&elected).expect("it is an event");
        assert_eq!(event.line(), "02:44:33.449  n1       leads now (term 3)");
        let other =
            Event::parse(&line("n1", 0, "unheard_of", json!({ "below": "7" }))).expect("it is an event");
        assert_eq!(other.words(), "unheard_of below=7");
        assert_eq!(Event::parse(&elected[..40]), None, "half a line is none");
    }

    #[test]
    fn a_log_line_is_read_with_the_spaces_in_its_values() {
        let event = Event::of_line("n2", 5, "lease_lost room=store why=it ran out");
        assert_eq!(
            event.words(),
            "may no longer read the database from its own copy, because the lease has expired"
        );
        assert_eq!(Event::of_line("n2", 5, "is killed at last").words(), "is killed at last");
    }
}
