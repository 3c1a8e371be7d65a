//! The four tiers of environments, as one table, and the moves between them that it allows.

use plait_control::fail::{Code, Fail, Res};
use plait_site::cloud::Monitoring;
use serde::Serialize;

/// Number of Integration's environments that may run at the same time.
pub const ACTIVE_MAX: usize = 2;

#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct Tier {
    pub title: &'static str,
    pub branch: &'static str,
    pub nodes: u8,
    pub has_cdn: bool,
    pub monitoring: Monitoring,
    pub has_branches: bool,
    /// The branch from which its code comes. `None`: its own branches.
    pub code_from: Option<&'static str>,
    /// True if a changed service needs confirmation.
    pub confirms_services: bool,
    pub has_hourly_backups: bool,
}

pub static INTEGRATION: Tier = Tier {
    title: "Integration",
    branch: "integration",
    nodes: 1,
    has_cdn: false,
    monitoring: Monitoring::No,
    has_branches: true,
    code_from: None,
    confirms_services: false,
    has_hourly_backups: false,
};
pub static STAGING: Tier = Tier {
    title: "Staging",
    branch: "staging",
    nodes: 3,
    has_cdn: true,
    monitoring: Monitoring::Requests,
    has_branches: false,
    code_from: Some("integration"),
    confirms_services: true,
    has_hourly_backups: true,
};
pub static PRODUCTION: Tier = Tier {
    title: "Production",
    branch: "production",
    monitoring: Monitoring::RequestsAndHosts,
    code_from: Some("staging"),
    ..STAGING
};
pub static MASTER: Tier = Tier {
    title: "Master",
    branch: "master",
    has_branches: false,
    code_from: Some("production"),
    ..INTEGRATION
};
/// In the order in which code passes them.
pub static TIERS: [&Tier; 4] = [&INTEGRATION, &STAGING, &PRODUCTION, &MASTER];

/// Any branch but the four belongs to Integration.
pub fn tier(branch: &str) -> &'static Tier {
    TIERS.into_iter().find(|tier| tier.branch == branch).unwrap_or(&INTEGRATION)
}

/// The branch to which a branch's code goes next.
pub fn next(branch: &str) -> Option<&'static str> {
    match tier(branch).branch == branch {
        true => TIERS.into_iter().find(|tier| tier.code_from == Some(branch)).map(|tier| tier.branch),
        false => Some(INTEGRATION.branch),
    }
}

impl Tier {
    /// The rule for the source of its code.
    pub fn code_rule(&self) -> String {
        format!(
            "{} gets its code only from {}",
            self.title,
            self.code_from.map_or("its branches", |from| tier(from).title)
        )
    }

    /// Its settings, each with a name and in words.
    pub fn settings(&self) -> [(&'static str, String); 7] {
        let either = |holds: bool, yes: &str, no: &str| if holds { yes } else { no }.to_owned();
        let monitoring = match self.monitoring {
            Monitoring::No => "no",
            Monitoring::Requests => "requests",
            Monitoring::RequestsAndHosts => "requests and hosts",
        };
        [
            ("nodes", self.nodes.to_string()),
            ("CDN", either(self.has_cdn, "yes", "no")),
            ("monitoring", monitoring.to_owned()),
            ("branching", either(self.has_branches, &format!("yes, {ACTIVE_MAX} active in all"), "no")),
            ("code comes from", self.code_from.map_or("its branches", |from| tier(from).title).to_owned()),
            ("a changed service", either(self.confirms_services, "needs confirmation", "is applied")),
            ("backups", either(self.has_hourly_backups, "hourly", "on request")),
        ]
    }
}

/// A refusal by a rule. Its reason is the rule.
pub fn refusal(what: impl Into<String>, rule: impl Into<String>) -> Fail {
    Fail::new(Code::Unsafe, what, rule)
}

/// Returns the branch to which `from` is promoted.
pub fn promotion(from: &str, to: Option<&str>) -> Res<&'static str> {
    let allowed = next(from).filter(|next| to.is_none_or(|to| to == *next));
    allowed.ok_or_else(|| {
        let rule = match to {
            Some(to) if tier(to).branch == to => tier(to).code_rule(),
            _ => "code goes from a branch to Integration, Staging, Production and Master, in this order"
                .to_owned(),
        };
        let fail = refusal(
            format!("{from} is not promoted{}", to.map(|to| format!(" to {to}")).unwrap_or_default()),
            rule,
        );
        match next(from) {
            Some(next) => fail.next(format!("promote it to {next}: plait environment promote {from}")),
            None => fail.next("commit a change on integration, then: plait environment promote integration"),
        }
    })
}

pub fn branching(from: &str) -> Res<()> {
    let rule = "only Integration has branches";
    match tier(from).has_branches {
        true => Ok(()),
        false => Err(refusal(format!("no environment is branched from {from}"), rule)
            .next("branch from integration: leave out --from")),
    }
}

/// Checks that one environment's data may become that of another, by a sync or by a restore.
pub fn copying(from: &str, to: &str) -> Res<()> {
    let what = format!("the data of {from} is not copied to {to}");
    match (tier(from), tier(to)) {
        _ if from == to => Ok(()),
        (source, target) if (source, target) == (&PRODUCTION, &STAGING) || source == target => Ok(()),
        (source, target) if *target == INTEGRATION && source.has_hourly_backups => {
            Err(refusal(what, "Integration can't be restored from Staging or Production")
                .next("test with Production's data on Staging: plait environment sync"))
        }
        _ => Err(refusal(what, "between tiers, data goes only from Production to Staging")
            .next("plait environment sync")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_all_moves_only_those_of_the_table_are_allowed() {
        let all = ["feature", "integration", "staging", "production", "master"];
        let pairs = || all.into_iter().flat_map(|from| all.map(|to| (from, to)));
        let promoted: Vec<_> = pairs().filter(|(from, to)| promotion(from, Some(to)).is_ok()).collect();
        assert_eq!(promoted, all.into_iter().zip(all.into_iter().skip(1)).collect::<Vec<_>>());
        let copied: Vec<_> = pairs().filter(|(from, to)| from != to && copying(from, to).is_ok()).collect();
        assert_eq!(
            copied,
            [("feature", "integration"), ("integration", "feature"), ("production", "staging")]
        );
        assert_eq!(all.map(|from| branching(from).is_ok()), [true, true, false, false, false]);
        assert!(promotion("master", None).is_err());
    }
}
