//! `--like innodb --live`: a scenario's steps and faults on one real MariaDB and one real Redis.

use super::first_use;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::fault::Fault;
use plait_control::real::single::SingleServer;
use plait_scenario::{Action, Like, SERVER, SYNC_WAIT, Scenario, Service};

/// The settings that MariaDB follows, each with its system variable.
const VARIABLES: [(&str, &str); 4] = [
    ("sql.transaction_isolation", "transaction_isolation"),
    ("sql.mode", "sql_mode"),
    ("sql.time_zone", "default_time_zone"),
    ("sql.innodb_snapshot_isolation", "innodb_snapshot_isolation"),
];

/// The servers of the services that a scenario uses. A fault hits them all, as if they shared a machine.
pub struct OneMachine {
    pub ctx: Context,
    /// The factor for waits, as `timing_scale` gives it.
    pub scale: u32,
    servers: Vec<SingleServer>,
}

#[derive(Default)]
pub struct MachineSettings {
    variables: Vec<(String, String)>,
    scale: Option<u32>,
}

impl MachineSettings {
    fn set(&mut self, setting: &str) -> Res<()> {
        let (key, value) =
            setting.split_once('=').map_or((setting, ""), |(key, value)| (key.trim(), value.trim()));
        match VARIABLES.iter().find(|(own, _)| *own == key) {
            Some((_, name)) => self.variables.push(((*name).to_owned(), value.to_owned())),
            None if key == "timing_scale" && value.parse::<u8>().is_ok_and(|it| it > 0) => {
                self.scale = value.parse().ok()
            }
            None if Like::Innodb.decides(key) || key == SYNC_WAIT || (key, value) == (SERVER, "mariadb") => {}
            None if key == SERVER => {
                return Err(Fail::usage(
                    format!("`{setting}` does not work with --live"),
                    "the real server is MariaDB",
                )
                .next("leave it out, or send the steps to your own MySQL"));
            }
            None => {
                let keys = VARIABLES.map(|(key, _)| key).join(", ");
                return Err(Fail::usage(
                    format!("`{setting}` has no effect on one MariaDB"),
                    format!("it follows only {keys}"),
                )
                .next("leave it out"));
            }
        }
        Ok(())
    }

    /// Also refuses the lines that one server can't carry out.
    pub fn of(scenario: &Scenario, overrides: &[String]) -> Res<MachineSettings> {
        scenario.need_one_server()?;
        if let Some(step) = first_use(scenario, Service::Files) {
            let fail =
                Fail::usage("a step with `:files` does not work here", "there is only MariaDB and Redis");
            return Err(step.place.locate(fail.next("leave out --live")));
        }

        let mut settings = MachineSettings::default();
        for (place, setting) in &scenario.settings {
            settings.set(setting).map_err(|fail| place.locate(fail))?;
        }
        overrides.iter().try_for_each(|setting| settings.set(setting))?;
        Ok(settings)
    }
}

impl OneMachine {
    pub async fn start(ctx: &Context, scenario: &Scenario, settings: MachineSettings) -> Res<OneMachine> {
        let mut servers = Vec::new();
        if first_use(scenario, Service::Sql).is_some() {
            servers.push(SingleServer::mariadb(ctx, &settings.variables).await?);
        }
        if first_use(scenario, Service::Cache).is_some() {
            servers.push(SingleServer::redis(ctx)?);
        }

        for server in &mut servers {
            server.start(ctx).await?;
        }
        Ok(OneMachine { ctx: ctx.clone(), scale: settings.scale.unwrap_or(1), servers })
    }

    pub fn server(&self, service: Service) -> Option<&SingleServer> {
        self.servers.iter().find(|server| server.service == service)
    }

    pub fn is_up(&self) -> bool {
        self.servers.iter().all(SingleServer::is_up)
    }

    pub fn serves(&self) -> bool {
        self.is_up() && !self.servers.iter().any(|server| server.is_paused)
    }

    pub async fn round_trip(&self, service: Service) {
        if let Some(server) = self.server(service).filter(|_| self.serves()) {
            server.answers().await;
        }
    }

    pub async fn act(&mut self, action: &Action) -> Res<()> {
        if matches!(action, Action::Fault(_)) && !self.is_up() {
            return Err(
                Fail::state("nothing is done to the server", "it is down").next("start it first: $ up")
            );
        }

        for server in &mut self.servers {
            match action {
                Action::Start(_) => server.start(&self.ctx).await?,
                Action::Fault(Fault::Pause(_)) => server.pause(),
                Action::Fault(fault) => server.end(matches!(fault, Fault::Stop(_))).await,
                // One server has no fault of links, clocks or disks to heal.
                _ => {}
            }
        }
        Ok(())
    }
}
