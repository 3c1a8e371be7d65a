//! Tests that the gRPC client port refuses all calls without credentials.

use crate::bench::{Bench, get, logged_in, put};
use crate::doors::make_table;
use plait_proto::admin::v1::admin_client::AdminClient;
use plait_proto::admin::v1::{PowerOffRequest, ShutdownRequest};
use plait_proto::client::v1 as client;
use plait_proto::client::v1::client_client::ClientClient;
use plait_proto::login;
use plait_proto::peer::v1::peer_client::PeerClient;
use plait_proto::peer::v1::{Frame, Hello, frame::Kind};
use tonic::{Code, Request};

fn script() -> client::Script {
    let steps = vec![client::Step { kind: Some(get(1)) }];
    client::Script { isolation: client::Isolation::Serializable.into(), steps }
}

#[test]
fn the_port_of_programs_takes_no_node_and_no_administrator() {
    let bench = Bench::up("strangers");
    make_table(&bench);
    bench.yes(1, vec![put(1, 1)]);
    let run = &bench.runtime;

    // Sends a forged peer greeting, and then admin requests. The client port must refuse them all.
    let hello = Hello {
        format: plait_base::PROTOCOL.into(),
        cluster: vec![0; 16].into(),
        from_slot: 2,
        to_slot: 1,
        lane: 1,
        boot_epoch: u64::MAX,
    };
    let frames = tokio_stream::iter([Frame { kind: Some(Kind::Hello(hello)) }]);
    let refused = run.block_on(PeerClient::new(bench.program(1)).carry(frames)).unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);

    let mut admin = AdminClient::new(bench.program(1));
    let refused = run.block_on(admin.shutdown(ShutdownRequest {})).unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);
    let refused = run.block_on(admin.power_off(PowerOffRequest {})).unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);

    // A program without a user's password is refused as well.
    let transact = |call: Request<client::Script>| {
        run.block_on(ClientClient::new(bench.program(1)).transact(call)).map(tonic::Response::into_inner)
    };
    let refused = transact(Request::new(script())).unwrap_err();
    assert_eq!(refused.code(), Code::Unauthenticated);
    assert!(refused.message().contains("no user was named"), "{refused}");
    for (user, password) in [("plait", "wrong"), ("root", ""), ("", "")] {
        let mut call = Request::new(script());
        call.metadata_mut().insert(login::KEY, login::basic(user, password));
        let refused = transact(call).unwrap_err();
        assert_eq!(refused.code(), Code::Unauthenticated, "{user}");
    }
    assert_eq!(transact(logged_in(script())).unwrap().outcome(), client::Outcome::Yes);
    (1..=3).for_each(|n| bench.ready(n));
}
