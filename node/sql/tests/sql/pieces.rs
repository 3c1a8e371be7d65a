//! Large transactions, whose write-sets travel in pieces.

use crate::kit::*;
use crate::memory::limit;
use plait_base::{Bytes, Outcome, Seqno};
use plait_sql::*;
use plait_store::Op;

/// Each row is a piece. The UPDATE has stored two of its three, and the third is returned.
fn nearly_sent() -> (Cluster, Session, Bytes) {
    let mut cluster = Cluster::with(&[pairs("t")]);
    limit(&mut cluster, 1 << 30);
    cluster.nodes[0].local.piece_bytes = 1;
    let mut session = cluster.session(1);
    done(&mut cluster, &mut session, "INSERT INTO t VALUES (1, 1), (2, 1), (3, 1)");
    done(&mut cluster, &mut session, "BEGIN");
    done(&mut cluster, &mut session, "SELECT * FROM t");
    done(&mut cluster, &mut session, "UPDATE t SET v = 10");
    session.start(Request::Commit).unwrap();
    for sent in 0.. {
        let Progress::Order(op) = cluster.nodes[0].run(&mut session) else { break };
        assert!(Op::is_piece(&op));
        if sent == 2 {
            return (cluster, session, op);
        }
        session.resume(Ok(cluster.order(op)));
    }
    panic!("the commit has too few pieces");
}

fn values(cluster: &mut Cluster) -> Vec<i64> {
    let mut session = cluster.session(3);
    pairs_of(&done(cluster, &mut session, "SELECT * FROM t")[0]).iter().map(|row| row.1).collect()
}

fn purge(cluster: &mut Cluster, through: Seqno) {
    cluster.order(Op::Purge { oldest: through, through }.encode());
}

#[test]
fn pieces_are_invisible_until_the_commit_and_reach_a_node_that_joins() {
    let (mut cluster, mut session, last) = nearly_sent();
    session.resume(Ok(cluster.order(last)));
    reimport(&mut cluster.nodes[2]);
    assert_eq!(values(&mut cluster), [1, 1, 1]);
    cluster.nodes[1].slice = 1;
    cluster.finish(&mut session).reply.unwrap();
    assert_eq!((values(&mut cluster), cluster.nodes[2].store.oldest_piece()), (vec![10, 10, 10], None));
}

#[test]
fn a_conflict_or_a_purge_between_pieces_refuses_all_rows() {
    for conflicts in [true, false] {
        let (mut cluster, mut session, last) = nearly_sent();
        let (mut other, first) = (cluster.session(2), cluster.nodes[0].store.oldest_piece().unwrap());
        match conflicts {
            true => drop(done(&mut cluster, &mut other, "UPDATE t SET v = 2 WHERE id = 1")),
            false => purge(&mut cluster, first),
        }
        session.resume(Ok(cluster.order(last)));
        assert_eq!(cluster.finish(&mut session).reply.unwrap_err().code().0, 1213);
        assert_eq!(values(&mut cluster), [1 + i64::from(conflicts), 1, 1]);
        assert_eq!(cluster.nodes[0].store.oldest_piece(), None);
    }
}

#[test]
fn a_piece_without_a_verdict_is_a_definite_no_and_is_purged() {
    let (mut cluster, mut session, last) = nearly_sent();
    session.resume(Err(Error::Unknown { id: proposal(1) }));
    assert_eq!(cluster.finish(&mut session).reply.unwrap_err().outcome(), Outcome::No);
    cluster.order(last);
    let applied = cluster.nodes[0].store.applied();
    purge(&mut cluster, applied);
    assert_eq!((values(&mut cluster), cluster.nodes[0].store.oldest_piece()), (vec![1, 1, 1], None));
}

#[test]
fn beyond_its_setting_a_write_set_needs_the_new_rules() {
    let mut cluster = Cluster::with(&[]);
    let refusal = |cluster: &Cluster, bytes: u64| {
        cluster.nodes[0].store.admit_transaction(bytes).err().map(|error| error.to_string())
    };
    assert!(refusal(&cluster, 65 << 20).unwrap().contains("limits.store.writeset_bytes_max"));
    limit(&mut cluster, 1 << 30);
    assert_eq!(refusal(&cluster, 2 << 30), None);
    assert!(refusal(&cluster, 3 << 30).unwrap().contains("limits.store.writeset_bytes_max"));
}
