//! What Drizzle, Alembic, the dumps of MySQL 9 and grpcurl send with their defaults. The labels are those of MySQL 9.6.

use plait_tests::cluster::Cluster;
use plait_tests::need;
use serde_json::json;

#[test]
fn migration_tools_and_dumps_get_the_answers_of_mysql() {
    let cluster = Cluster::up("service-clients");
    let sql = |text: &str| cluster.plait(&["sql", "--json", "-e", text]).ok().json()["results"][0].take();
    sql("CREATE TABLE t (id INT PRIMARY KEY)");

    for listing in [
        "SHOW TABLES",
        "SELECT table_name FROM information_schema.columns WHERE table_schema = 'shop'",
        "SELECT table_name FROM INFORMATION_SCHEMA.STATISTICS WHERE INFORMATION_SCHEMA.STATISTICS.TABLE_SCHEMA = 'shop'",
    ] {
        assert_eq!(sql(listing)["rows"], json!([["t"]]), "{listing}");
    }

    for (item, table, label) in [
        ("table_name", "tables", "TABLE_NAME"),
        ("(t.engine)", "tables t", "ENGINE"),
        ("table_name AS table_name", "tables", "table_name"),
        ("schema_name", "schemata", "SCHEMA_NAME"),
        ("id", "processlist", "id"),
        ("privilege_type", "user_privileges", "privilege_type"),
        ("collation_name", "collations", "collation_name"),
    ] {
        assert_eq!(sql(&format!("SELECT {item} FROM information_schema.{table}"))["columns"], json!([label]));
    }

    sql("CREATE TABLE u (a INT(5), b BIGINT UNSIGNED, c BOOL, d INT(4) ZEROFILL, e YEAR)");
    let types =
        sql("SELECT GROUP_CONCAT(column_type) FROM information_schema.columns WHERE table_name = 'u'");
    assert_eq!(types["rows"], json!([["int,bigint unsigned,tinyint(1),int(4) unsigned zerofill,year"]]));

    let set = sql("SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'cfdb9b70-062f-11f2-a233-000000000001:1-3'");
    assert!(set["warnings"][0]["message"].to_string().contains("is ignored"), "{set}");

    if need::program("curl") {
        // The message has only the field `list_services`.
        let request = r"printf '\0\0\0\0\2\72\0' | curl -s --noproxy '*' --http2-prior-knowledge -u plait:plait --data-binary @-";
        let method = "grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
        let port = cluster.grpc_port(1);
        let listed =
            cluster.shell(&format!("{request} 127.0.0.1:{port}/{method} | grep -ao 'plait[.a-zA-Z1]*'")).ok();
        assert_eq!(listed.out, "plait.cache.v1.Cache\nplait.client.v1.Client\nplait.files.v1.Files\n");
    }
}

#[test]
fn a_grader_without_python_gives_no_grade() {
    let refusal = Cluster::new("service-grade")
        .shell("plait lab start 31 && PATH=/missing $(which plait) lab grade 31")
        .refused(5);
    assert!(refusal.err.contains("python3"), "{}", refusal.err);
}
