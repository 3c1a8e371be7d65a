//! The top folders are layers, and the crates of a node have an order of their own (ARCHITECTURE.md).

use crate::{manifests, names, none};
use plait_tests::tree::root;
use std::collections::BTreeMap;

/// From the top. A crate imports only from its own folder and from those after it.
const LAYERS: [&str; 6] = ["cli", "learn", "chaos", "client", "node", "proto"];
/// These are the foundation of `proto` too.
const BELOW_ALL: [&str; 2] = ["plait-base", "plait-system"];

/// What each crate of a node may import, besides [`BELOW_ALL`].
const IN_A_NODE: [(&str, &str); 14] = [
    ("base", ""),
    ("system", ""),
    ("consensus", ""),
    ("store", ""),
    ("wire", ""),
    ("lua", ""),
    ("files", ""),
    ("sql", "store"),
    ("cache", "lua wire"),
    ("mount", "files"),
    ("replica", "consensus store sql cache files"),
    // The host uses a node through the types of `replica` and `sql`. It must not use consensus directly.
    ("host", "sql replica wire proto mount"),
    ("upgrade", "consensus store sql replica host"),
    ("dump", "store sql replica host proto upgrade"),
];

struct Crate {
    /// Its position in [`LAYERS`]. `None` for the root package, the tests and the benchmarks, which may import everything.
    layer: Option<usize>,
    imports: Vec<String>,
    test_imports: Vec<String>,
}

fn crates() -> BTreeMap<String, Crate> {
    let mut all = BTreeMap::new();
    for (path, manifest) in manifests() {
        let folder = path.split('/').next().unwrap();
        let layer = LAYERS.iter().position(|layer| *layer == folder);
        assert!(
            layer.is_some() || ["Cargo.toml", "tests", "bench"].contains(&folder),
            "{path} is in no layer"
        );

        let targets =
            manifest.get("target").and_then(|it| it.as_table()).into_iter().flat_map(|it| it.values());
        let parts: Vec<&toml::Table> = targets.filter_map(|it| it.as_table()).chain([&manifest]).collect();
        let own = |table: &str| -> Vec<String> {
            parts
                .iter()
                .flat_map(|part| names(part, table))
                .filter(|name| name.starts_with("plait-"))
                .collect()
        };
        let imports = [own("dependencies"), own("build-dependencies")].concat();
        let name = manifest["package"]["name"].as_str().unwrap().to_owned();
        all.insert(name, Crate { layer, imports, test_imports: own("dev-dependencies") });
    }
    all
}

#[test]
fn no_import_runs_upward() {
    let (all, mut found) = (crates(), Vec::new());
    for (name, one) in all.iter().filter(|(_, one)| one.layer.is_some()) {
        // Any crate's tests may use the tests' tools.
        let imports =
            one.imports.iter().chain(one.test_imports.iter().filter(|other| *other != "plait-tests"));
        let is_above =
            |other: &&String| all[*other].layer < one.layer && !BELOW_ALL.contains(&other.as_str());
        found.extend(imports.filter(is_above).map(|other| format!("{name} imports {other}")));
    }
    none("a crate imports only from its own folder and from those below", found);
}

#[test]
fn the_crates_of_a_node_keep_their_order() {
    let mut found = Vec::new();
    for (name, one) in
        crates().iter().filter(|(_, one)| one.layer.is_some_and(|layer| LAYERS[layer] == "node"))
    {
        let (_, allowed) =
            IN_A_NODE.iter().find(|(own, _)| name.strip_prefix("plait-") == Some(own)).expect(name);
        let is_allowed = |other: &&String| {
            BELOW_ALL.contains(&other.as_str())
                || allowed.split(' ').any(|it| other.strip_prefix("plait-") == Some(it))
        };
        found.extend(
            one.imports
                .iter()
                .filter(|other| !is_allowed(other))
                .map(|other| format!("{name} imports {other}")),
        );
    }
    none("who may import whom in a node", found);
}

#[test]
fn each_layer_has_a_short_readme_that_names_its_folders() {
    for layer in LAYERS {
        let text = std::fs::read_to_string(root().join(layer).join("README.md")).expect(layer);
        assert!(text.lines().filter(|line| !line.is_empty()).count() <= 10, "{layer}/README.md is too long");

        for entry in
            root().join(layer).read_dir().unwrap().map(Result::unwrap).filter(|it| it.path().is_dir())
        {
            let name = entry.file_name().into_string().unwrap();
            assert!(text.contains(&format!("`{name}/`")), "{layer}/README.md does not name {name}/");
        }
    }
}
