//! A user's files are in the way of a cluster's directory, and no command changes them.

use plait_tests::cluster::Cluster;

/// Prints each path below `t` with its mode, its time and its contents.
const LOOK: &str = "find t -printf '%p %m %T@\\n' | sort; find t -type f | sort | xargs -r cat";

#[test]
fn a_folder_with_the_name_of_the_cluster_stays_as_it_is() {
    let cluster = Cluster::new("foreign-folder");
    let commands = [
        ("up", 7),
        ("up --owner $$", 7),
        ("up --foreground", 7),
        ("up --init-dir seed", 7),
        ("site up", 7),
        ("bootstrap --i-accept-data-loss", 0),
        ("down", 0),
        ("down --wipe", 0),
        ("wipe n1 --i-accept-data-loss", 0),
        ("heal --all", 0),
    ];
    cluster.shell("mkdir seed; echo 'CREATE TABLE a (b INT);' > seed/a.sql").ok();

    // Each of the later ones has a name that a cluster's directory has too.
    for file in [
        "src/index.php",
        ".env",
        "run/app.pid",
        "logs/app.log",
        "files/a.jpg",
        "n1/identity",
        "site/a",
        "cluster.toml",
    ] {
        cluster
            .shell(&format!("rm -rf t; umask 022; mkdir -p t/$(dirname {file}); echo 'name = 1' > t/{file}"))
            .ok();
        let before = cluster.shell(LOOK).ok().out;

        for (command, code) in commands {
            let ran = cluster.shell(&format!("plait {command}"));
            assert_ne!(ran.code, Some(0), "{file}, {command}: {ran}");
            // With a `cluster.toml`, some commands say that they can't read that.
            if code != 0 && file != "cluster.toml" {
                assert!(ran.refused(code).err.contains("is not a cluster's directory"), "{file}, {command}");
            }
            assert_eq!(cluster.shell(LOOK).ok().out, before, "{file}, {command}");
        }
    }
}

#[test]
fn a_wipe_leaves_what_a_user_has_put_into_the_clusters_directory() {
    let cluster = Cluster::up("own-folder");
    cluster.shell("umask 022; mkdir t/src; echo mine | tee t/notes.txt t/n1.txt > t/src/index.php").ok();
    let look = || cluster.shell("cd t; stat -c '%n %a' src src/* *.txt; cat src/* *.txt").ok().out;
    let before = look();

    cluster.shell("set -e; plait kill n2; plait wipe n2; plait down; plait up").ok();
    cluster.note();
    let wiped = cluster.plait(&["down", "--wipe"]).ok();
    assert!(wiped.err.contains("n1.txt, notes.txt, src"), "{wiped}");
    assert_eq!((look(), cluster.shell("ls t").ok().out), (before, "n1.txt\nnotes.txt\nsrc\n".to_owned()));

    cluster.start();
    cluster.shell("set -e; rm -r t/src t/*.txt; plait down --wipe").ok();
    assert!(!cluster.dir().exists());
}

#[test]
fn a_folder_at_the_place_of_a_mount_is_not_moved() {
    let cluster = Cluster::new("foreign-mount");
    cluster.shell("mkdir -p srv/n2; echo mine > srv/n2/a").ok();

    let refused = cluster.shell("plait up --set files.directory=$PWD/srv").refused(7);
    assert!(refused.err.contains("srv/n2 exists") && !cluster.dir().exists(), "{refused}");
    assert_eq!(cluster.shell("find srv -type f | xargs grep -H .").ok().out, "srv/n2/a:mine\n");
}
