//! The system variables that exist, with what a client may do to each, and its initial value.
//!
//! Invariant: a variable that would change results or limits either has that effect, or can have only the value that
//! describes what Plait does. So no client believes that it changed something.

use Initial::{Computed, Flag, Is};
use Rule::{Fixed, Free, Range, Same};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// The variable can only be read.
    Fixed,
    /// The variable can only be set to the value that it has.
    Same,
    /// The variable can be set to any value of its type.
    Free,
    /// A number with a least and a greatest value. Others are changed to the nearest, with a warning.
    Range(u64, u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Initial {
    /// A boolean. Its value is 0 or 1, but `SHOW VARIABLES` displays OFF or ON.
    Flag(bool),
    Is(&'static str),
    /// The value is a field of the session, or depends on the node.
    Computed,
}

#[derive(Debug)]
pub struct Known(pub &'static str, pub Rule, pub Initial);

const ANY: Rule = Range(0, u64::MAX);
/// A time-out in seconds, of up to one year.
const SECONDS: Rule = Range(1, 31_536_000);
const NO_LIMIT: Initial = Is("18446744073709551615");

pub fn known(name: &str) -> Option<&'static Known> {
    let lower = || name.bytes().map(|byte| byte.to_ascii_lowercase());
    KNOWN.binary_search_by(|known| known.0.bytes().cmp(lower())).ok().map(|at| &KNOWN[at])
}

/// Sorted by name. Sizes of buffers, and switches of caches, logs and statistics can be set: Plait has none of these, and
/// in MySQL they change no result.
pub static KNOWN: &[Known] = &[
    Known("auto_increment_increment", Fixed, Computed),
    Known("auto_increment_offset", Fixed, Computed),
    Known("autocommit", Free, Flag(true)),
    Known("big_tables", Free, Flag(false)),
    Known("binlog_format", Free, Is("ROW")),
    Known("binlog_row_image", Same, Is("FULL")),
    Known("block_encryption_mode", Same, Is("aes-128-ecb")),
    Known("bulk_insert_buffer_size", ANY, Is("8388608")),
    Known("character_set_client", Free, Computed),
    Known("character_set_connection", Free, Computed),
    Known("character_set_database", Free, Computed),
    Known("character_set_filesystem", Same, Is("binary")),
    Known("character_set_results", Free, Computed),
    Known("character_set_server", Free, Computed),
    Known("character_set_system", Fixed, Is("utf8mb3")),
    Known("collation_connection", Free, Computed),
    Known("collation_database", Free, Computed),
    Known("collation_server", Free, Computed),
    Known("completion_type", Same, Is("NO_CHAIN")),
    Known("cte_max_recursion_depth", Range(0, 4_294_967_295), Is("1000")),
    Known("default_authentication_plugin", Fixed, Is("mysql_native_password")),
    Known("default_collation_for_utf8mb4", Same, Computed),
    Known("default_storage_engine", Free, Is("InnoDB")),
    Known("default_tmp_storage_engine", Free, Is("InnoDB")),
    Known("default_week_format", Same, Is("0")),
    Known("disabled_storage_engines", Fixed, Is("")),
    Known("div_precision_increment", Same, Is("4")),
    Known("event_scheduler", Fixed, Is("OFF")),
    Known("explicit_defaults_for_timestamp", Same, Flag(true)),
    Known("foreign_key_checks", Free, Flag(true)),
    Known("ft_max_word_len", Fixed, Is("84")),
    Known("ft_min_word_len", Fixed, Is("3")),
    Known("galera_compat", Fixed, Flag(false)),
    Known("general_log", Fixed, Flag(false)),
    Known("group_concat_max_len", Range(4, u64::MAX), Is("1024")),
    Known("gtid_executed", Fixed, Is("")),
    Known("gtid_mode", Fixed, Is("OFF")),
    Known("gtid_purged", Fixed, Is("")),
    Known("have_openssl", Fixed, Computed),
    Known("have_profiling", Fixed, Is("NO")),
    Known("have_query_cache", Fixed, Is("NO")),
    Known("have_ssl", Fixed, Computed),
    Known("hostname", Fixed, Computed),
    Known("idle_transaction_timeout", Range(0, 31_536_000), Computed),
    Known("information_schema_stats_expiry", ANY, Is("0")),
    Known("init_connect", Fixed, Is("")),
    Known("innodb_autoinc_lock_mode", Fixed, Is("2")),
    Known("innodb_buffer_pool_size", Fixed, Is("134217728")),
    Known("innodb_default_row_format", Fixed, Is("dynamic")),
    Known("innodb_file_per_table", Fixed, Flag(true)),
    Known("innodb_flush_log_at_trx_commit", Fixed, Is("1")),
    Known("innodb_ft_enable_stopword", Same, Flag(true)),
    Known("innodb_ft_max_token_size", Fixed, Is("84")),
    Known("innodb_ft_min_token_size", Fixed, Is("3")),
    Known("innodb_lock_wait_timeout", Range(1, 1 << 30), Is("50")),
    Known("innodb_page_size", Fixed, Is("16384")),
    Known("innodb_read_only", Fixed, Flag(false)),
    Known("innodb_snapshot_isolation", Free, Flag(true)),
    Known("innodb_stats_auto_recalc", Fixed, Flag(false)),
    Known("innodb_stats_on_metadata", Fixed, Flag(false)),
    Known("innodb_stats_persistent", Fixed, Flag(false)),
    Known("innodb_strict_mode", Free, Flag(true)),
    Known("innodb_version", Fixed, Computed),
    Known("interactive_timeout", SECONDS, Is("28800")),
    Known("join_buffer_size", ANY, Is("262144")),
    Known("lc_messages", Same, Is("en_US")),
    Known("lc_time_names", Same, Is("en_US")),
    Known("license", Fixed, Is("MIT OR Apache-2.0")),
    Known("local_infile", Fixed, Flag(true)),
    Known("lock_wait_timeout", SECONDS, Is("31536000")),
    Known("log_bin", Fixed, Flag(false)),
    Known("log_bin_trust_function_creators", Fixed, Flag(true)),
    Known("log_output", Fixed, Is("FILE")),
    Known("long_query_time", Free, Computed),
    Known("lower_case_file_system", Fixed, Flag(false)),
    Known("lower_case_table_names", Fixed, Is("0")),
    Known("max_allowed_packet", Same, Computed),
    Known("max_connections", Fixed, Computed),
    Known("max_error_count", Same, Is("64")),
    Known("max_execution_time", Range(0, 4_294_967_295), Is("0")),
    Known("max_heap_table_size", Range(16_384, u64::MAX), Is("16777216")),
    Known("max_join_size", Same, NO_LIMIT),
    Known("max_length_for_sort_data", ANY, Is("4096")),
    Known("max_prepared_stmt_count", Fixed, Is("4096")),
    Known("max_sort_length", ANY, Is("8388608")),
    Known("max_sp_recursion_depth", Same, Is("0")),
    Known("max_user_connections", Fixed, Is("0")),
    Known("myisam_sort_buffer_size", ANY, Is("8388608")),
    Known("net_buffer_length", ANY, Is("16384")),
    Known("net_read_timeout", SECONDS, Computed),
    Known("net_write_timeout", SECONDS, Computed),
    Known("optimizer_prune_level", Range(0, 1), Is("1")),
    Known("optimizer_search_depth", Range(0, 62), Is("62")),
    Known("optimizer_switch", Free, Computed),
    Known("performance_schema", Fixed, Flag(false)),
    Known("profiling", Same, Flag(false)),
    Known("protocol_version", Fixed, Is("10")),
    Known("query_cache_size", Fixed, Is("0")),
    Known("query_cache_type", Fixed, Is("OFF")),
    Known("range_optimizer_max_mem_size", ANY, Is("8388608")),
    Known("read_buffer_size", ANY, Is("131072")),
    Known("read_only", Same, Flag(false)),
    Known("read_rnd_buffer_size", ANY, Is("262144")),
    Known("require_secure_transport", Fixed, Flag(false)),
    Known("server_id", Fixed, Computed),
    Known("server_uuid", Fixed, Computed),
    Known("session_track_gtids", Free, Is("OWN_GTID")),
    Known("session_track_schema", Free, Flag(true)),
    Known("session_track_state_change", Same, Flag(false)),
    Known("session_track_system_variables", Free, Is("")),
    Known("session_track_transaction_info", Same, Is("OFF")),
    Known("show_create_table_skip_secondary_engine", Free, Flag(false)),
    Known("show_gipk_in_create_table_and_information_schema", Free, Flag(true)),
    Known("skip_name_resolve", Fixed, Flag(true)),
    Known("slow_query_log", Same, Flag(true)),
    Known("slow_query_log_file", Fixed, Computed),
    Known("socket", Fixed, Is("")),
    Known("sort_buffer_size", ANY, Is("262144")),
    Known("sql_auto_is_null", Same, Flag(false)),
    Known("sql_big_selects", Free, Flag(true)),
    Known("sql_buffer_result", Free, Flag(false)),
    Known("sql_generate_invisible_primary_key", Same, Flag(false)),
    Known("sql_log_bin", Free, Flag(true)),
    Known("sql_log_off", Free, Flag(false)),
    Known("sql_mode", Free, Computed),
    Known("sql_notes", Free, Flag(true)),
    Known("sql_quote_show_create", Same, Flag(true)),
    Known("sql_require_primary_key", Free, Flag(false)),
    Known("sql_safe_updates", Free, Flag(false)),
    Known("sql_select_limit", ANY, NO_LIMIT),
    Known("sql_warnings", Free, Flag(false)),
    Known("storage_engine", Free, Is("InnoDB")),
    Known("super_read_only", Same, Flag(false)),
    Known("system_time_zone", Fixed, Is("UTC")),
    Known("terminology_use_previous", Free, Is("NONE")),
    Known("time_zone", Free, Is("+00:00")),
    Known("tls_version", Fixed, Is("TLSv1.2,TLSv1.3")),
    Known("tmp_table_size", Range(1024, u64::MAX), Is("16777216")),
    Known("transaction_isolation", Free, Computed),
    Known("transaction_read_only", Free, Flag(false)),
    Known("tx_isolation", Free, Computed),
    Known("tx_read_only", Free, Flag(false)),
    Known("unique_checks", Free, Flag(true)),
    Known("version", Fixed, Computed),
    Known("version_comment", Fixed, Is("Plait, a multi-writer SQL store")),
    Known(
        "version_compile_machine",
        Fixed,
        Is(if cfg!(target_arch = "aarch64") { "aarch64" } else { "x86_64" }),
    ),
    Known("version_compile_os", Fixed, Is("Linux")),
    Known("wait_timeout", SECONDS, Computed),
    Known("wsrep_node_address", Fixed, Is("")),
    Known("wsrep_node_name", Fixed, Computed),
    Known("wsrep_on", Same, Flag(true)),
    Known("wsrep_osu_method", Same, Is("TOI")),
    Known("wsrep_provider", Fixed, Is("plait")),
    Known("wsrep_sst_receive_address", Fixed, Is("AUTO")),
    Known("wsrep_sync_wait", Range(0, 15), Is("0")),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_variable_is_found_by_its_name() {
        for entry in KNOWN {
            assert_eq!(known(&entry.0.to_uppercase()).map(|found| found.0), Some(entry.0));
        }
    }
}
