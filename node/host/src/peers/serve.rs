//! Serves incoming connections from other nodes. A peer must send its greeting within a time limit, and may
//! then send frames of limited size.

use super::{Greeted, NodeIdentity, Presence, Tunnels, Way, keys};
use crate::edge::accept::Place;
use crate::edge::http::ask;
use crate::inbox::{Control, Doors};
use plait_base::Slot;
use plait_proto::peer::v1::{Closed, Frame, StateReply, StateRequest, frame::Kind, peer_server::Peer};
use plait_replica::Lane;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tonic::transport::CertificateDer;
use tonic::transport::server::TlsConnectInfo;
use tonic::{Extensions, Request, Response, Status, Streaming};

/// Serves `plait.peer.v1.Peer`.
pub struct PeerDoor {
    pub me: Arc<NodeIdentity>,
    pub presence: Arc<Presence>,
    pub tunnels: Option<Arc<Tunnels>>,
    /// Takes the streams to the main loop, which reads their frames.
    pub greeted: mpsc::Sender<Greeted>,
    pub greeting_timeout: Duration,
    pub doors: Doors,
    pub answer_timeout: Duration,
}

#[tonic::async_trait]
impl Peer for PeerDoor {
    async fn carry(&self, request: Request<Streaming<Frame>>) -> Result<Response<Closed>, Status> {
        let caller = Caller::of(request.extensions());
        let (headers, _, mut frames) = request.into_parts();
        let greeted = self.greet(&mut frames).await.and_then(|(from, lane)| match caller.may_be(from) {
            true => Ok((from, lane)),
            false => Err(format!("the caller says it is {from}, and its certificate names another node")),
        });
        let why = match greeted {
            Ok((from, lane)) => {
                if let Some(place) = caller.place {
                    place.is_a_peers();
                }
                if let Some(tunnels) = &self.tunnels {
                    tunnels.learn(from, &headers);
                }
                // The guard is dropped even if the connection dies and this call is cancelled.
                let _open = self.presence.opened(from, Way::In, lane);
                self.carry_from(from, lane, frames).await
            }
            Err(why) => {
                tracing::warn!(why, "a greeting was refused");
                format!("refused: {why}")
            }
        };
        Ok(Response::new(Closed { why }))
    }

    async fn state(&self, _: Request<StateRequest>) -> Result<Response<StateReply>, Status> {
        let account = ask(&self.doors, self.answer_timeout, Control::Account).await;
        let account = account.map_err(Status::deadline_exceeded)?;
        Ok(Response::new(StateReply { state: account.status.state.word().to_owned() }))
    }
}

/// Information about the caller that comes from the connection itself, and so can be trusted.
struct Caller {
    place: Option<Arc<Place>>,
    /// The caller's certificate chain. `None` without TLS; in that case only this user's processes can connect.
    certificate: Option<Arc<Vec<CertificateDer<'static>>>>,
}

impl Caller {
    fn of(facts: &Extensions) -> Caller {
        match facts.get::<TlsConnectInfo<Arc<Place>>>() {
            Some(tls) => Caller {
                place: Some(tls.get_ref().clone()),
                certificate: Some(tls.peer_certs().unwrap_or_default()),
            },
            None => Caller { place: facts.get::<Arc<Place>>().cloned(), certificate: None },
        }
    }

    fn may_be(&self, slot: Slot) -> bool {
        self.certificate.as_ref().is_none_or(|chain| keys::names(chain, slot))
    }
}

impl PeerDoor {
    async fn greet(&self, frames: &mut Streaming<Frame>) -> Result<(Slot, Lane), String> {
        match tokio::time::timeout(self.greeting_timeout, frames.message()).await {
            Ok(Ok(Some(Frame { kind: Some(Kind::Hello(hello)) }))) => self.me.check(&hello),
            Ok(Ok(Some(_))) => Err("the first frame is not a greeting".into()),
            Ok(Ok(None)) => Err("the stream ended before its greeting".into()),
            Ok(Err(status)) => Err(format!("the greeting can't be read: {}", status.message())),
            Err(_) => Err(format!("no greeting came in {:?}", self.greeting_timeout)),
        }
    }

    /// Hands the stream to the main loop, and returns the reason why it has ended.
    async fn carry_from(&self, from: Slot, lane: Lane, frames: Streaming<Frame>) -> String {
        let (ended, why) = oneshot::channel();
        let _ = self.greeted.send(Greeted { from, lane, frames: Box::pin(frames), ended }).await;
        why.await.unwrap_or_else(|_| "this node is stopping".into())
    }
}
