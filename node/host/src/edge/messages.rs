//! Refuses a gRPC message for which the node has no memory, before it is read.
//!
//! Source: "Length-Prefixed-Message" in gRPC's `PROTOCOL-HTTP2.md`.

use http_body::Frame;
use plait_base::{Budget, Bytes};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tower::util::MapRequestLayer;

/// A message begins with a flag and its length.
const PREFIX_BYTES: usize = 5;
/// A message is held as received, as decoded, and as a request of the machine.
const COPIES: u64 = 3;

/// The layer for a service whose messages draw on the budget.
pub(super) fn within(
    budget: &Budget,
) -> MapRequestLayer<impl Fn(Request<Body>) -> Request<Body> + Clone + use<>> {
    let budget = budget.clone();
    MapRequestLayer::new(move |request: Request<Body>| {
        request.map(|body| {
            Body::new(Admitted { body, budget: budget.clone(), lengths: Lengths::default(), waiting: None })
        })
    })
}

struct Admitted {
    body: Body,
    budget: Budget,
    lengths: Lengths,
    /// The next frame, while it waits for memory.
    waiting: Option<tonic::codegen::BoxFuture<Frame<Bytes>, Status>>,
}

impl http_body::Body for Admitted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(waiting) = &mut self.waiting {
            let frame = ready!(waiting.as_mut().poll(cx));
            self.waiting = None;
            return Poll::Ready(Some(frame));
        }

        let frame = match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
            Some(Ok(frame)) => frame,
            end => return Poll::Ready(end),
        };
        let needed = frame.data_ref().map_or(0, |data| self.lengths.longest_in(data)) as u64 * COPIES;
        if self.budget.admits(needed) {
            return Poll::Ready(Some(Ok(frame)));
        }

        let budget = self.budget.clone();
        self.waiting = Some(Box::pin(async move {
            let refusal = || Status::resource_exhausted(budget.refusal("The request", "Send less at once"));
            super::admits_soon(&budget, needed).await.then_some(frame).ok_or_else(refusal)
        }));
        self.poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.waiting.is_none() && self.body.is_end_stream()
    }
}

/// Finds the lengths of the messages in a stream of bytes.
#[derive(Default)]
struct Lengths {
    /// The part of the next prefix that has come.
    prefix: Vec<u8>,
    /// The bytes of the current message that have not come.
    missing: usize,
}

impl Lengths {
    /// Takes the next bytes. Returns the length of the longest message whose prefix ends in them, or 0.
    fn longest_in(&mut self, mut bytes: &[u8]) -> usize {
        let mut longest = 0;
        while let Some((byte, rest)) = bytes.get(self.missing..).and_then(<[u8]>::split_first) {
            (self.missing, bytes) = (0, rest);
            self.prefix.push(*byte);
            if let Ok([_flag, length @ ..]) = <[u8; PREFIX_BYTES]>::try_from(&self.prefix[..]) {
                self.missing = u32::from_be_bytes(length) as usize;
                longest = longest.max(self.missing);
                self.prefix.clear();
            }
        }
        self.missing -= bytes.len();
        longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_length_is_found_wherever_the_stream_is_cut() {
        let message = |length: u8| [vec![0, 0, 0, 0, length], vec![0xff; length.into()]].concat();
        let stream = [3, 0, 40, 7].map(message).concat();

        for size in 1..=5 {
            let mut lengths = Lengths::default();
            let found = stream.chunks(size).map(|piece| lengths.longest_in(piece));
            assert_eq!(found.filter(|length| *length > 0).collect::<Vec<_>>(), [3, 40, 7]);
        }
        assert_eq!(Lengths::default().longest_in(&stream), 40);
    }
}
