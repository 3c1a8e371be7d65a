//! Administration over gRPC, for the supervisor and the commands of `plait`.

use super::http::ask;
use crate::events::Ring;
use crate::inbox::{Control, Doors};
use crate::shim::Rule;
use crate::task;
use plait_base::{BootEpoch, Room, Slot};
use plait_proto::admin::v1 as wire;
use plait_proto::admin::v1::admin_server::Admin;
use plait_replica::{ProbeFailure, Reply};
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

/// Largest number of events that are queued for a slow reader.
const EVENT_LINES_MAX: usize = 256;
/// Maximum delay that can be injected on a link or a disk, in milliseconds.
const DELAY_MS_MAX: u32 = 600_000;
/// Maximum clock shift: a hundred years, so that time arithmetic in SQL statements cannot overflow.
const SHIFT_MS_MAX: u64 = 100 * 366 * 86_400_000;
/// Longest wait for a commit whose answer can be withheld. The caller's own deadline is usually shorter.
const WITHHOLD_WAIT_MAX: Duration = Duration::from_secs(3600);

/// Serves `plait.admin.v1.Admin`.
pub struct AdminDoor {
    pub slot: Slot,
    pub doors: Doors,
    pub ring: Ring,
    pub answer_timeout: Duration,
}

type Answered<T> = Result<Response<T>, Status>;

fn done() -> Answered<wire::Done> {
    Ok(Response::new(wire::Done {}))
}

impl AdminDoor {
    async fn tell(&self, control: Control) -> Answered<wire::Done> {
        match self.doors.control.send(control).await {
            Ok(()) => done(),
            Err(_) => Err(Status::unavailable("the node is over")),
        }
    }

    async fn risks(&self, reset: bool) -> Answered<wire::StatusReply> {
        let json = ask(&self.doors, self.answer_timeout, |to| Control::Risks { reset, to }).await;
        Ok(Response::new(wire::StatusReply { json: json.map_err(Status::deadline_exceeded)? }))
    }

    fn other(&self, slot: u32) -> Result<Slot, Status> {
        u8::try_from(slot).ok().and_then(Slot::new).filter(|slot| *slot != self.slot).ok_or_else(|| {
            Status::invalid_argument(format!(
                "slot {slot} is not another node of {}; write 1, 2 or 3",
                self.slot
            ))
        })
    }
}

#[tonic::async_trait]
impl Admin for AdminDoor {
    async fn status(&self, _: Request<wire::StatusRequest>) -> Answered<wire::StatusReply> {
        let account = ask(&self.doors, self.answer_timeout, Control::Account).await;
        let account = account.map_err(Status::deadline_exceeded)?;
        let json = serde_json::to_string(&super::status::of(&account)).expect("a status is JSON");
        Ok(Response::new(wire::StatusReply { json }))
    }

    async fn probe(&self, request: Request<wire::ProbeRequest>) -> Answered<wire::ProbeReply> {
        let room = match request.into_inner().service.as_str() {
            "sql" => Room::Store,
            "cache" => Room::Cache,
            "files" => Room::Files,
            other => {
                return Err(Status::invalid_argument(format!(
                    "there is no service '{other}'; write sql, cache or files"
                )));
            }
        };
        let Some(Reply::Probe(outcome)) = self.doors.ask_once(plait_replica::Request::Probe(room)).await
        else {
            return Err(Status::unavailable("the node is stopping"));
        };

        let mut reply = wire::ProbeReply::default();
        if let Err(failure) = outcome {
            reply.refusal = failure.to_string();
            reply.is_full = matches!(failure, ProbeFailure::MemoryFull | ProbeFailure::DiskFull);
            if let ProbeFailure::ReadLocked { connection } = failure {
                reply.lock_holder = connection as u64;
            }
        }
        Ok(Response::new(reply))
    }

    async fn trail(&self, request: Request<wire::TrailRequest>) -> Answered<wire::StatusReply> {
        let wire::TrailRequest { until_index, max } = request.into_inner();
        let (until, max) = (if until_index == 0 { u64::MAX } else { until_index }, max as usize);
        let json = ask(&self.doors, self.answer_timeout, |to| Control::Trail { until, max, to }).await;
        Ok(Response::new(wire::StatusReply { json: json.map_err(Status::deadline_exceeded)? }))
    }

    async fn slow_statements(&self, _: Request<wire::StatusRequest>) -> Answered<wire::StatusReply> {
        Ok(Response::new(wire::StatusReply { json: self.doors.slow.json().to_string() }))
    }

    async fn collected_risks(&self, _: Request<wire::StatusRequest>) -> Answered<wire::StatusReply> {
        self.risks(false).await
    }

    async fn reset_sightings(&self, _: Request<wire::StatusRequest>) -> Answered<wire::StatusReply> {
        self.risks(true).await
    }

    type EventsStream = Pin<Box<dyn Stream<Item = Result<wire::EventLine, Status>> + Send>>;

    async fn events(&self, request: Request<wire::EventsRequest>) -> Answered<Self::EventsStream> {
        let wire::EventsRequest { since, follow, flow } = request.into_inner();
        if flow {
            let lines = ask(&self.doors, self.answer_timeout, Control::Flow).await;
            let lines = lines.map_err(Status::deadline_exceeded)?.into_iter();
            let lines = lines.map(|json| Ok(wire::EventLine { position: 0, json }));
            return Ok(Response::new(Box::pin(tokio_stream::iter(lines))));
        }
        let (ring, doors) = (self.ring.clone(), self.doors.clone());
        let (lines, receiver) = mpsc::channel(EVENT_LINES_MAX);
        task::spawn(async move {
            let mut newest = ring.watch();
            let mut since = since;
            loop {
                for (position, line) in ring.after(since) {
                    since = position;
                    let line = wire::EventLine { position, json: line.to_string() };
                    if lines.send(Ok(line)).await.is_err() {
                        return;
                    }
                }
                let more = tokio::select! {
                    biased;
                    () = lines.closed() => false,
                    more = newest.changed() => more.is_ok(),
                    () = doors.drained() => false,
                };
                if !follow || !more {
                    return;
                }
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(receiver))))
    }

    async fn set_link(&self, request: Request<wire::LinkRule>) -> Answered<wire::Done> {
        let asked = request.into_inner();
        let to = self.other(asked.to_slot)?;
        if asked.loss_per_mille > 1000 {
            return Err(Status::invalid_argument(format!(
                "{} frames of 1,000 can't be lost; write 0 to 1000",
                asked.loss_per_mille
            )));
        }
        if asked.delay_ms.max(asked.jitter_ms) > DELAY_MS_MAX {
            return Err(Status::invalid_argument(format!("a delay is at most {DELAY_MS_MAX} ms")));
        }
        let rule = Rule {
            cut: asked.cut,
            delay: Duration::from_millis(asked.delay_ms.into()),
            jitter: Duration::from_millis(asked.jitter_ms.into()),
            loss_per_mille: asked.loss_per_mille,
            rate: asked.rate,
        };
        self.tell(Control::SetLink { to, rule }).await
    }

    async fn set_clock(&self, request: Request<wire::ClockShift>) -> Answered<wire::Done> {
        let wall_ms = request.into_inner().wall_ms;
        if wall_ms.unsigned_abs() > SHIFT_MS_MAX {
            return Err(Status::invalid_argument(format!("a clock is off by at most {SHIFT_MS_MAX} ms")));
        }
        self.tell(Control::SetClock { wall_us: wall_ms * 1000 }).await
    }

    async fn set_disk(&self, request: Request<wire::DiskRule>) -> Answered<wire::Done> {
        let wire::DiskRule { full, sync_ms } = request.into_inner();
        if sync_ms > DELAY_MS_MAX {
            return Err(Status::invalid_argument(format!("a delay is at most {DELAY_MS_MAX} ms")));
        }
        let sync = Duration::from_millis(sync_ms.into());
        self.tell(Control::SetDisk(crate::disk::fault::Rule { full, sync })).await
    }

    async fn heal(&self, _: Request<wire::HealRequest>) -> Answered<wire::Done> {
        self.tell(Control::Heal).await
    }

    async fn report_death(&self, request: Request<wire::Death>) -> Answered<wire::Done> {
        let wire::Death { slot, boot_epoch } = request.into_inner();
        self.tell(Control::Dead { peer: self.other(slot)?, epoch: BootEpoch(boot_epoch) }).await
    }

    async fn hand_over(&self, request: Request<wire::HandOverRequest>) -> Answered<wire::Done> {
        let to = Some(request.into_inner().to_slot).filter(|slot| *slot != 0);
        self.tell(Control::HandOver(to.map(|slot| self.other(slot)).transpose()?)).await
    }

    async fn checkpoint(&self, _: Request<wire::CheckpointRequest>) -> Answered<wire::Done> {
        match self.doors.checkpoint(self.answer_timeout).await {
            true => done(),
            false => Err(Status::unavailable("the node did not take the request; try again")),
        }
    }

    type BackupStream = super::backup::Parts;

    async fn backup(
        &self,
        steps: Request<tonic::Streaming<wire::BackupStep>>,
    ) -> Answered<Self::BackupStream> {
        Ok(Response::new(super::backup::serve(self.doors.clone(), steps.into_inner())))
    }

    async fn power_off(&self, _: Request<wire::PowerOffRequest>) -> Answered<wire::Done> {
        // If power cuts can be simulated, the process ends before it answers.
        let refused = ask(&self.doors, self.answer_timeout, Control::PowerOff).await;
        Err(Status::failed_precondition(refused.unwrap_or_else(|why| why)))
    }

    async fn withhold_answer(&self, _: Request<wire::WithholdAnswerRequest>) -> Answered<wire::Done> {
        let withheld = ask(&self.doors, WITHHOLD_WAIT_MAX, Control::WithholdAnswer).await;
        withheld.map_err(Status::deadline_exceeded).and_then(|()| done())
    }

    async fn shutdown(&self, _: Request<wire::ShutdownRequest>) -> Answered<wire::Done> {
        self.tell(Control::Shutdown { why: "asked over gRPC".into() }).await
    }
}
