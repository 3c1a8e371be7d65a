//! `plait sql` with a large dump: its progress, and its warning about the memory.

mod whole;

use plait_tests::cluster::Cluster;

#[test]
fn a_dump_shows_its_progress_and_warns_before_the_memory_is_full() {
    let mut cluster = Cluster::new("dumps");
    cluster.set("sql.memory_bytes_max", "4MiB");
    cluster.start();
    let load = |middle: &str, inserts: usize| {
        let insert = format!("INSERT INTO t (b) VALUES ('{}');\n", "x".repeat(50_000));
        let (half, file) = (insert.repeat(inserts / 2), cluster.home.join("dump.sql"));
        let head = "DROP TABLE IF EXISTS t;\nCREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, b BLOB);\n";
        std::fs::write(&file, [head, &half, middle, &half].concat()).expect("a file");
        cluster.plait(&["sql", file.to_str().expect("UTF-8")])
    };
    let fits = load("SELECT SLEEP(2.1);\n", 40).ok().err;
    assert!(fits.contains(": 50 %, about ") && !fits.contains("not fit"), "{fits}");

    let said = load("", 200).refused(1).err;
    let (_, warning) = said.split_once("will probably not fit: judging by its first ").expect(&said);
    let (percent, rest) = warning.split_once(" %").expect("a share");
    assert!(percent.parse::<u32>().expect("a number") < 20, "{said}");
    assert!(rest.contains("1114") && rest.matches("--real sql").count() == 2, "{said}");
}
