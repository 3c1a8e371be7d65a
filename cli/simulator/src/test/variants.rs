//! Tests a scenario on each variant of an imitation, and chooses the result that decides.
//!
//! `innodb` stands for MariaDB and for MySQL, so a finding on either counts. The victim of a deadlock is only estimated, so a verdict
//! that changes with the victim is unknown.

use plait_cli::verb::test::Args;
use plait_control::fail::{Code, Res};
use plait_explore::{Cause, Exploration, Hazards, SearchVerdict, WrittenRun};
use plait_scenario::{Event, Like, SERVER, Scenario};
use plait_stage::scenario::VICTIM;

/// The value of [`SERVER`] and the name of each server for which `innodb` stands. The first is the default.
pub const SERVERS: [(&str, &str); 2] = [("mariadb", "MariaDB 10.11"), ("mysql", "MySQL 8.4")];
const VICTIM_DOUBT: &str =
    "not imitated: the real servers may choose another victim of a deadlock, and the verdict depends on that";

/// The result of one run, or of one search.
pub trait Tested {
    fn code(&self) -> Option<Code>;

    /// True if another victim of a deadlock might change its verdict.
    fn may_depend_on_victim(&self) -> bool;

    fn hazards(&self) -> &Hazards;

    /// True if it is valid, and must tell of a deadlock.
    fn tolerates_deadlock(&self) -> bool {
        false
    }
}

impl Tested for WrittenRun {
    fn code(&self) -> Option<Code> {
        self.mismatch.as_ref().map(|_| Code::Invalid)
    }

    fn may_depend_on_victim(&self) -> bool {
        self.hazards.has_other_victim
    }

    fn hazards(&self) -> &Hazards {
        &self.hazards
    }
}

impl Tested for Exploration {
    fn code(&self) -> Option<Code> {
        match self.verdict {
            SearchVerdict::Valid => None,
            SearchVerdict::Invalid(_) => Some(Code::Invalid),
            SearchVerdict::Unknown(_) => Some(Code::Unknown),
        }
    }

    fn may_depend_on_victim(&self) -> bool {
        let has_deadlock = |event: &Event| event.answered().is_some_and(|(_, answer)| answer.is_deadlock());
        self.hazards.has_other_victim
            && match &self.verdict {
                SearchVerdict::Valid => true,
                SearchVerdict::Invalid(finding) => {
                    finding.cause != Cause::Plait && finding.history.iter().any(has_deadlock)
                }
                SearchVerdict::Unknown(_) => false,
            }
    }

    fn hazards(&self) -> &Hazards {
        &self.hazards
    }

    fn tolerates_deadlock(&self) -> bool {
        self.code().is_none() && self.errors.deadlocks() > 0
    }
}

/// The result of one variant.
pub struct Variant<T> {
    pub result: T,
    /// The settings of the command line, and those that choose this variant.
    pub settings: Vec<String>,
    /// The name of its server, if `innodb` has another one with a better result.
    pub server: Option<&'static str>,
    /// The reason why even a finding proves nothing about the real server.
    pub doubt: Option<String>,
}

impl<T: Tested> Variant<T> {
    fn rank(&self) -> (bool, bool, bool) {
        let code = if self.doubt.is_some() { Some(Code::Unknown) } else { self.result.code() };
        let is_valid = code.is_none() && self.result.hazards().doubts().is_empty();
        (code == Some(Code::Invalid), !is_valid, self.result.tolerates_deadlock())
    }
}

fn is_set(args: &Args, scenario: &Scenario, key: &str) -> bool {
    let is_key = |setting: &String| setting.split('=').next().is_some_and(|own| own.trim() == key);
    scenario.settings.iter().map(|(_, setting)| setting).chain(&args.settings()).any(is_key)
}

/// True if the scenario is tested on each of the [`SERVERS`].
pub fn has_both_servers(args: &Args, scenario: &Scenario) -> bool {
    scenario.like == Some(Like::Innodb) && !args.is_live() && !is_set(args, scenario, SERVER)
}

/// `usual` is the result with the command line's own settings. `test` gives the result with others.
pub fn deciding<T: Tested>(
    args: &Args,
    scenario: &Scenario,
    usual: T,
    test: impl Fn(&[String]) -> Res<T>,
) -> Res<Variant<T>> {
    let with = |settings: &[String], key: &str, value: &str| [settings, &[format!("{key}={value}")]].concat();
    let with_both_victims = |result: T, settings: Vec<String>| -> Res<Variant<T>> {
        let own = Variant { result, settings, server: None, doubt: None };
        if !own.result.may_depend_on_victim() || is_set(args, scenario, VICTIM) {
            return Ok(own);
        }

        let settings = with(&own.settings, VICTIM, "other");
        let other = Variant { result: test(&settings)?, settings, server: None, doubt: None };
        Ok(match (own.result.code(), other.result.code()) {
            (usual, changed) if usual == changed => own,
            (None, Some(Code::Unknown)) => other,
            (None, _) => Variant { doubt: Some(VICTIM_DOUBT.to_owned()), ..other },
            (Some(_), _) => Variant { doubt: Some(VICTIM_DOUBT.to_owned()), ..own },
        })
    };

    let first = with_both_victims(usual, args.settings())?;
    if !has_both_servers(args, scenario) {
        return Ok(first);
    }

    let [(mariadb, first_name), (mysql, second_name)] = SERVERS;
    let settings = with(&args.settings(), SERVER, mysql);
    let second = with_both_victims(test(&settings)?, settings)?;
    Ok(match first.rank().cmp(&second.rank()) {
        std::cmp::Ordering::Equal => first,
        std::cmp::Ordering::Less => Variant { server: Some(second_name), ..second },
        std::cmp::Ordering::Greater => {
            Variant { server: Some(first_name), settings: with(&first.settings, SERVER, mariadb), ..first }
        }
    })
}
