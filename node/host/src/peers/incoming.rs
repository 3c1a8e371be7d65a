//! The streams of frames from the other nodes. The main loop reads them itself.
//!
//! A task for each stream would hand a frame over one turn later than a client's request that arrived with it, and the
//! two would cost two rounds.
//! Frames that the loop does not take wait in HTTP/2's window ([`WINDOW_BYTES`](super::WINDOW_BYTES)). When that is
//! full, the sender's queue fills and drops its oldest frames.

use plait_base::Slot;
use plait_proto::peer::v1::{Frame, frame::Kind};
use plait_replica::{Input, Lane};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::Stream;
use tonic::Status;

/// Number of greeted streams that wait for the main loop. Each peer has one for each lane.
const GREETED_MAX: usize = 2 * Lane::ALL.len();

/// A stream whose greeting was accepted.
pub struct Greeted {
    pub from: Slot,
    pub lane: Lane,
    pub frames: Pin<Box<dyn Stream<Item = Result<Frame, Status>> + Send>>,
    /// Takes the reason why the stream has ended.
    pub ended: oneshot::Sender<String>,
}

impl Greeted {
    /// The next frame, or the reason why the stream ends.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Input, String>> {
        self.frames.as_mut().poll_next(cx).map(|next| match next {
            Some(Ok(Frame { kind: Some(Kind::Data(bytes)) })) => match plait_replica::Frame::sound(&bytes) {
                Ok(_) => Ok(Input::Recv { from: self.from, lane: self.lane, bytes }),
                // Later frames may be damaged too. A new connection starts from a known state.
                Err(why) => Err(format!("a frame {why}")),
            },
            Some(Ok(_)) => Err("a frame after the greeting holds no data".into()),
            Some(Err(status)) => Err(format!("a frame can't be read: {}", status.message())),
            None => Err("the caller ended the stream".into()),
        })
    }
}

/// Wakes the main loop, and notes that one stream has news. The loop polls no other.
struct News {
    is_set: AtomicBool,
    main_loop: Waker,
}

impl Wake for News {
    fn wake(self: Arc<Self>) {
        self.is_set.store(true, Ordering::Release);
        self.main_loop.wake_by_ref();
    }
}

struct Open {
    stream: Greeted,
    news: Arc<News>,
}

impl Open {
    /// Takes up to `max` frames. The error says why the stream has ended.
    fn take(&mut self, frames: &mut Vec<Input>, max: usize) -> Result<(), String> {
        if !self.news.is_set.swap(false, Ordering::Acquire) {
            return Ok(());
        }

        let waker = Waker::from(self.news.clone());
        for _ in 0..max {
            match self.stream.poll_next(&mut Context::from_waker(&waker)) {
                Poll::Ready(frame) => frames.push(frame?),
                Poll::Pending => return Ok(()),
            }
        }
        waker.wake();
        Ok(())
    }
}

/// All open streams. They must always be polled by the same task.
pub struct Incoming {
    greeted: mpsc::Receiver<Greeted>,
    /// In the order of their lanes, so that urgent frames come first.
    open: Vec<Open>,
}

impl Incoming {
    pub fn new() -> (mpsc::Sender<Greeted>, Incoming) {
        let (sender, greeted) = mpsc::channel(GREETED_MAX);
        (sender, Incoming { greeted, open: Vec::new() })
    }

    /// Appends up to `each_max` frames of each stream to `frames`, and returns true if there were any. With
    /// `only_fast`, the frames of the other lanes wait.
    pub fn poll(
        &mut self,
        cx: &mut Context<'_>,
        frames: &mut Vec<Input>,
        only_fast: bool,
        each_max: usize,
    ) -> bool {
        while let Poll::Ready(Some(stream)) = self.greeted.poll_recv(cx) {
            self.add(stream, cx.waker().clone());
        }

        let before = frames.len();
        let mut at = 0;
        while let Some(open) = self.open.get_mut(at) {
            let waits = only_fast && open.stream.lane != Lane::Fast;
            if !waits && let Err(why) = open.take(frames, each_max) {
                let _ = self.open.remove(at).stream.ended.send(why);
            } else {
                at += 1;
            }
        }
        frames.len() > before
    }

    fn add(&mut self, stream: Greeted, main_loop: Waker) {
        // The end of a stream that waits is not read, so such streams could pile up.
        self.open.retain(|open| open.stream.lane != stream.lane || !open.stream.ended.is_closed());

        let news = Arc::new(News { is_set: AtomicBool::new(true), main_loop });
        self.open.push(Open { stream, news });
        self.open.sort_by_key(|open| open.stream.lane.at());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_base::{Bytes, Writer};
    use tokio_stream::wrappers::UnboundedReceiverStream;

    /// The sending end of a stream.
    struct Caller {
        frames: mpsc::UnboundedSender<Result<Frame, Status>>,
        ended: oneshot::Receiver<String>,
    }

    impl Caller {
        fn new(door: &mpsc::Sender<Greeted>, lane: Lane) -> Caller {
            let (frames, receiver) = mpsc::unbounded_channel();
            let (sender, ended) = oneshot::channel();
            let stream = Box::pin(UnboundedReceiverStream::new(receiver));
            assert!(
                door.try_send(Greeted { from: Slot::ALL[0], lane, frames: stream, ended: sender }).is_ok()
            );
            Caller { frames, ended }
        }

        fn send_bytes(&self, bytes: Bytes) {
            self.frames.send(Ok(Frame { kind: Some(Kind::Data(bytes)) })).unwrap();
        }

        fn send(&self, number: u8) {
            self.send_bytes(plait_replica::Frame::seal(Writer(vec![number])));
        }
    }

    fn numbers(incoming: &mut Incoming, only_fast: bool, each_max: usize) -> Vec<u8> {
        let mut frames = Vec::new();
        incoming.poll(&mut Context::from_waker(Waker::noop()), &mut frames, only_fast, each_max);
        let number = |frame| match frame {
            Input::Recv { bytes, .. } => bytes[0],
            _ => panic!("only frames come"),
        };
        frames.into_iter().map(number).collect()
    }

    #[test]
    fn urgent_frames_come_first_and_the_others_can_wait() {
        let (door, mut incoming) = Incoming::new();
        let bulk = Caller::new(&door, Lane::Bulk);
        let fast = Caller::new(&door, Lane::Fast);
        assert!(numbers(&mut incoming, false, 2).is_empty());

        (1..=3).for_each(|number| bulk.send(number));
        fast.send(7);
        assert_eq!(numbers(&mut incoming, true, 2), [7]);

        fast.send(8);
        assert_eq!(numbers(&mut incoming, false, 2), [8, 1, 2]);
        assert_eq!(numbers(&mut incoming, false, 2), [3]);
    }

    #[test]
    fn a_damaged_frame_ends_its_stream_after_the_frames_before_it() {
        let (door, mut incoming) = Incoming::new();
        let mut caller = Caller::new(&door, Lane::Fast);
        caller.send(1);
        caller.send_bytes(Bytes::from_static(b"no checksum"));
        caller.send(2);

        assert_eq!(numbers(&mut incoming, false, 9), [1]);
        assert!(caller.ended.try_recv().unwrap().starts_with("a frame "));
        assert!(incoming.open.is_empty());
    }

    #[test]
    fn closed_streams_do_not_pile_up_while_their_lane_waits() {
        let (door, mut incoming) = Incoming::new();
        for number in 0..20 {
            Caller::new(&door, Lane::Bulk).send(number);
            assert!(numbers(&mut incoming, true, 9).is_empty());
        }
        assert_eq!(incoming.open.len(), 1);
    }
}
