//! Tests of `cluster.toml` and of the nodes' configurations that are made from it.

use super::*;
use crate::fail::Code;
use crate::home;

fn key(name: &str) -> Key {
    Key { key: name.into(), default: "1".into(), about: String::new() }
}

fn keys() -> Vec<Key> {
    ["timing_scale", "limits.lease", "power", "sql.database", "sql.collation", "cache.memory_bytes_max"]
        .map(key)
        .into()
}

fn cluster(more: &str) -> Cluster {
    let mut text = Cluster::new(13300).expect("randomness").text().to_owned();
    text.push_str(more);
    Cluster::parse(&text).expect("it is well formed")
}

#[test]
fn a_new_cluster_reads_back_and_keeps_its_comments() {
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("cluster");
    let place = Place::new(dir.clone(), "a").expect("a name");
    let mut cluster = cluster("# mine\ntiming_scale = 4\n");
    cluster.born = true;
    cluster.base = 13400;
    cluster.save(&place).expect("it can be written");
    let again = Cluster::load(&place).expect("it reads back");
    assert_eq!((again.born, again.base, &again.id), (true, 13400, &cluster.id));
    assert!(again.text().contains("# mine") && again.text().contains("timing_scale = 4"));
    assert_ne!(again.id, Cluster::new(13300).expect("randomness").id, "each cluster has an id of its own");
}

#[test]
fn flag_beats_environment_beats_file() {
    let cluster = cluster("timing_scale = 4\n[limits]\nlease = \"200ms\"\n");
    let env = |name: &str| (name == "PLAIT_TIMING_SCALE").then(|| "3".to_owned());
    let find =
        |settings: Vec<Setting>, key: &str| settings.into_iter().find(|s| s.key == key).expect("it is set");
    let all = settings(&cluster, &keys(), &["timing_scale=2".into()], &env).expect("all known");
    assert_eq!(find(all, "timing_scale").origin, Origin::Flag);
    let all = settings(&cluster, &keys(), &[], &env).expect("all known");
    assert_eq!(find(all.clone(), "timing_scale").value, toml::Value::Integer(3));
    assert_eq!(find(all.clone(), "timing_scale").origin, Origin::Env("PLAIT_TIMING_SCALE".into()));
    assert_eq!(find(all, "limits.lease").origin, Origin::File);
}

#[test]
fn a_user_that_was_set_once_stays_set() {
    for more in ["", "# mine\n[sql]\ndatabase = \"d\"\n", "[sql.users]\nann = \"old\"\nbob = \"b\"\n"] {
        let mut first = cluster(more);
        let flags = ["sql.users.ann=0123 #\"".to_owned(), "timing_scale=2".to_owned()];
        let told = settings(&first, &keys(), &flags, &|_| None).expect("all known");
        first.keep(&told);
        let again = Cluster::parse(first.text()).expect("it is well formed");
        assert_eq!(again.rest, first.rest);
        let told = settings(&again, &keys(), &[], &|_| None).expect("all known");
        let find = |key: &str| told.iter().find(|s| s.key == key).and_then(|s| s.value.as_str());
        assert_eq!(find("sql.users.ann"), Some("0123 #\""));
        assert_eq!(find("sql.users.bob").is_some(), more.contains("bob"));
        assert_eq!(again.rest["timing_scale"], 2.into());
        assert!(again.text().contains("# A cluster of Plait."), "comments stay");
    }
}

#[test]
fn a_misspelt_key_is_refused_with_the_nearest() {
    let fail =
        settings(&cluster("[limits]\nleese = \"1s\"\n"), &keys(), &[], &|_| None).expect_err("no such key");
    assert_eq!(fail.code, Code::Usage);
    assert!(fail.next[0].contains("limits.lease"), "{fail}");
    let fail =
        settings(&cluster("slot = 2\n"), &keys(), &[], &|_| None).expect_err("it is not the cluster's");
    assert!(fail.why.contains("one node"), "{fail}");
}

#[test]
fn an_unknown_format_is_refused_as_a_wrong_state() {
    let text = cluster("").text().replace("format = 1", "format = 9");
    assert_eq!(Cluster::parse(&text).expect_err("unknown").code, Code::WrongState);
}

#[test]
fn a_node_is_told_its_own_ports_and_the_owners_values() {
    let place = Place::new("/srv/plait".into(), "demo").expect("a name");
    let cluster = cluster("[limits]\nlease = \"200ms\"\n");
    let settings = settings(&cluster, &keys(), &[], &|_| None).expect("all known");
    let text = node_toml(&place, &cluster, &settings, Slot::ALL[1]);
    let table: toml::Table = text.parse().expect("it is TOML");
    assert_eq!(table["slot"].as_integer(), Some(2));
    assert_eq!(table["listen"]["sql"].as_str(), Some("127.0.0.1:13312"));
    assert_eq!(table["peers"]["n3"].as_str(), Some("unix:/srv/plait/demo/run/n3.peers"));
    assert_eq!(table["limits"]["lease"].as_str(), Some("200ms"));
    assert_eq!(table["power"].as_bool(), Some(true));
}

#[test]
fn two_empty_nodes_are_refused_and_one_is_not() {
    let scratch = tempfile::tempdir().unwrap();
    let dir = scratch.path().join("empty");
    let place = Place::new(dir.clone(), "a").expect("a name");
    let give = |slot: Slot| {
        home::make_dir(&place.node(slot)).expect("a directory");
        std::fs::write(place.node(slot).join("identity"), "x").expect("a file");
    };
    give(Slot::ALL[0]);
    let fail = refuse_two_empty(&place).expect_err("two are empty");
    assert_eq!(fail.code, Code::Unsafe);
    assert!(fail.next[1].contains("plait bootstrap --node n1"), "{fail}");
    give(Slot::ALL[2]);
    refuse_two_empty(&place).expect("one alone may join again");
}

#[test]
fn a_kept_setting_replaces_its_line_in_any_spelling() {
    let head = Cluster::new(13300).expect("a cluster").text().to_owned();
    let key = "host.inbox_max";
    for (line, kept) in [
        ("", "\"host.inbox_max\" = 9\n"),
        ("[limits]\nlease = \"1s\"\n", "\"host.inbox_max\" = 9\n[limits]\nlease = \"1s\"\n"),
        ("# mine\n\"host.inbox_max\" = 1 # small\n", "# mine\n\"host.inbox_max\" = 9 # small\n"),
        ("host.inbox_max = 1\n", "host.inbox_max = 9\n"),
        ("[host]\ninbox_max = 1\n", "[host]\ninbox_max = 9\n"),
        ("host = { inbox_max = 1 }\n", "host = { inbox_max = 9 }\n"),
    ] {
        let mut cluster = Cluster::parse(&format!("{head}{line}")).expect("it is valid");
        cluster.keep(&[Setting { key: key.into(), value: 9.into(), origin: Origin::Flag }]);
        assert_eq!(cluster.text(), format!("{head}{kept}"));
    }
}

#[test]
fn a_setting_is_forgotten_in_each_spelling() {
    for lines in [
        "\"limits.store.id_block\" = 1\n",
        "limits.store.id_block = 1\n",
        "[limits]\nstore.id_block = 1\n",
        "[limits.store]\nid_block = 1\n",
        "limits = { \"store.id_block\" = 1 }\n",
        "\"limits.store.id_block\" = 1\n[limits.store]\nid_block = 2\n",
    ] {
        let mut changed = cluster(lines);
        changed.keep(&[Setting {
            key: "limits.store.id_block".into(),
            value: 3.into(),
            origin: Origin::Flag,
        }]);
        assert_eq!(Cluster::parse(changed.text()).expect("TOML").rest["limits.store.id_block"], 3.into());

        changed.forget("limits.store.id_block");
        assert_eq!(Cluster::parse(changed.text()).expect("TOML").rest, cluster("").rest, "{lines}");
    }
}

#[test]
fn a_setting_below_the_users_makes_no_user() {
    let read = |line: &str| {
        settings(&cluster(&format!("[sql.users]\nann = \"a\"\n{line}\n")), &keys(), &[], &|_| None)
    };
    for line in [
        "timing_scale = 4",
        "timing_scale = \"4\"",
        "timing_scal = 4",
        "power = false",
        "port_base = 13400",
        "real = \"sql\"",
        "limits.lease = \"1s\"",
        "\"limits.lease\" = \"1s\"",
        "lease = \"1s\"",
        "sql.users.bob = \"b\"",
    ] {
        let fail = read(line).expect_err(line);
        assert!(fail.why.contains("line 14 is below [sql.users]"), "{fail}");
    }
    for line in ["bob = 1234", "\"bob.smith\" = \"b\"", "powers = \"b\""] {
        read(line).expect(line);
    }
    settings(&cluster("\"sql.users.power\" = \"b\"\n"), &keys(), &[], &|_| None).expect("it is meant");
}

#[test]
fn a_retired_setting_passes_in_the_file_and_is_refused_as_a_flag() {
    for line in ["\"sql.replay\" = \"on\"\n", "sql.replay = true\n"] {
        let all = settings(&cluster(line), &keys(), &["sql.replay=off".into()], &|_| None).expect("it opens");
        assert!(all.iter().all(|setting| setting.key != "sql.replay"));
    }

    let fail = settings(&cluster(""), &keys(), &["sql.replay=on".into()], &|_| None).expect_err("it is gone");
    assert_eq!((fail.code, fail.why.as_str()), (Code::Usage, retired::SQL_REPLAY.why));
}
