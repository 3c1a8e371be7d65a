//! Draws bad states from the servers' own lists of settings: each one that may refuse or delay a client gets an extreme value.

use plait_tests::cluster::Cluster;

/// Parts of the names of such settings.
const OF_SQL: &str = "read_only|reject|^require|^autocommit|^completion|^sql_(safe|select|big)|^idle_|^(lock_)?wait_timeout|\
    ^max_(allowed|conn|user|join|statement|session|password)|^wsrep_(on|desync|max_ws|osu|sync_wait|dirty|trx_fragment_size)";
const OF_CACHE: [&str; 8] =
    ["maxclients", "maxmemory", "maxmemory-clients", "min-replicas*", "*pass", "*auth", "timeout", "*-limit"];

/// The commands that change a setting, and that give it its old value on all nodes.
pub struct Change {
    pub make: String,
    pub undo: String,
}

pub fn of_galera(cluster: &Cluster) -> Vec<Change> {
    let list = format!(
        "SELECT variable_name, global_value, CASE variable_type WHEN 'BOOLEAN' THEN IF(global_value = 'ON', 'OFF', 'ON') \
         WHEN 'ENUM' THEN QUOTE(SUBSTRING_INDEX(enum_value_list, ',', -1)) ELSE GREATEST(numeric_min_value, 1) END \
         FROM information_schema.system_variables WHERE read_only = 'NO' AND global_value <> '' \
         AND variable_name REGEXP '{OF_SQL}' ORDER BY 1"
    );
    let plait_tests::raw::Told::Rows(rows) = plait_tests::raw::Raw::open(cluster, 1).query(&list) else {
        panic!("{list}")
    };

    let change = |row: Vec<Option<String>>| {
        let [name, old, new] = [0, 1, 2].map(|at| row[at].clone().expect("it has a value"));
        // Until the front door has left such a node, a client can't tell that its acknowledged writes are on no other.
        let settle = if name == "WSREP_ON" { "; plait wait --for available" } else { "" };
        Change {
            make: format!("plait sql -e \"SET GLOBAL {name} = {new}\" || true{settle}"),
            undo: format!("for n in n1 n2 n3; do plait sql $n -e 'SET GLOBAL {name} = {old}' || true; done"),
        }
    };
    rows.into_iter().map(change).collect()
}

pub fn of_cache(cluster: &Cluster) -> Vec<Change> {
    let answer =
        cluster.shell(&format!("plait --json cache CONFIG GET '{}'", OF_CACHE.join("' '"))).ok().json();
    let mut pairs: Vec<[&str; 2]> = answer["answer"]
        .as_array()
        .expect("a list")
        .chunks(2)
        .map(|pair| [0, 1].map(|at| pair[at].as_str().expect("a text")))
        .collect();
    pairs.sort_unstable();

    // A value that the server refuses leaves a good state.
    let change = |[name, old]: [&str; 2]| Change {
        make: format!("plait cache CONFIG SET maxmemory-policy noeviction {name} 1 || true"),
        undo: if name == "requirepass" {
            "true".to_owned()
        } else {
            format!("plait cache CONFIG SET {name} '{old}'")
        },
    };
    pairs.into_iter().map(change).collect()
}
