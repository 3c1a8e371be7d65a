//! The commands whose JSON documents are part of the surface. Together the stories run every command.
//!
//! Each story is a test of its own, so a missing program costs only the story that needs it.

/// Commands in the order in which they run, in a new cluster's directory. Spaces divide their words.
pub struct Story {
    pub name: &'static str,
    /// The story's lines in a surface begin with `json `, this, and the first two words of the command.
    pub label: &'static str,
    pub commands: &'static str,
}

/// The full cache gives `status` a finding, which the faults give it only by chance.
pub const CLUSTER: Story = Story {
    name: "cluster",
    label: "",
    commands: "up, kill n7, status, ls, env, doctor, config show, config explain, config check, events, events --since 10m, \
        logs, version, wait, sql -e SELECT/**/1, debug log n1, cache SET a 1, files mkdir var/d, files ls var, \
        files stat var/d, files df, files heal, files scrub, load bank --for 1s, load counter --for 1s, \
        bench txn --for 1s --clients 2, cut n1>n2, slow n1-n2 --delay 1ms, drop n1>n2 --loss 1%, \
        throttle n1-n2 --rate 1mbit, clock n1 +1h, status, heal, wait, \
        cache CONFIG SET maxmemory-policy noeviction maxmemory 1, status, cache CONFIG SET maxmemory 1gb, \
        pause n3, resume n3, wait, stop n3, start n3, kill n3, \
        start n3, drill kill, explain, jobs, rotate, undo-operation, lab ls, power-off n3, chaos list, \
        chaos run --seed 1, down",
};

/// A job that has just begun may have no step yet, so one has ended before `jobs ls`.
pub const TOOLS: Story = Story {
    name: "tools",
    label: "tools ",
    commands: "up --set limits.checkpoint_log_bytes=1, console, files put note.txt var/a, files mv var/a var/b, \
        files get var/b copy.txt, files locks var/b, files rm var/b, sql -e CREATE/**/TABLE/**/t(a/**/INT), risks, \
        probe reads --rounds 2, probe cashiers --tries 2, probe cache --for 1s, load shop --for 1s, \
        load buyers --for 2s, \
        load shop --for 1s --detach, jobs wait, load shop --for 10m --detach, jobs ls, jobs cancel, jobs wait, \
        failover cache, restart n3, slow-disk n3 --delay 1ms, heal, aim request-lost, heal, \
        chaos live --for 1s --faults none --out live, chaos check live/history.jsonl --workload bank, \
        debug checkpoint n1, kill n2 n3, full-disk n3, heal, down, wipe n2,n3 --i-accept-data-loss, \
        bootstrap --node n1 --i-accept-data-loss, hosts 127.0.0.1 127.0.0.2 127.0.0.3, hosts --update plait-hosts",
};

pub const SIMULATOR: Story = Story {
    name: "simulator",
    label: "simulator ",
    commands: "chaos hunt --seeds 27..28 --bug ClockReadBefore --save plans, chaos replay plans, chaos regress plans, \
        chaos twin --seeds 1..2, chaos shrink --seed 27 --bug ClockReadBefore --runs 2, chaos report --seed 1, \
        chaos zoo --bug ClockReadBefore --ranges 1 --seeds 1, play --port 0, test ../s.plait, \
        test --explore ../s.plait, chaos scenarios --seeds 1..2",
};

pub const LAB: Story = Story {
    name: "lab",
    label: "lab ",
    commands: "lab start 1, lab show, lab predict a, lab hint, lab solve, lab check, lab export, lab reset, \
        lab start 11, lab predict a, lab answer 42, lab reset, lab grade 31 -- true, lab run 31 -- true",
};

pub const BACKUP: Story = Story {
    name: "backup",
    label: "",
    commands: "up, backup create, backup ls, backup verify, backup prune, backup schedule, backup restore latest --replace",
};

pub const SITE: Story = Story {
    name: "site",
    label: "",
    commands: "site up, site status, site scale --web 1, site get, site logs, site config, site drill lb1 --fault kill, \
        site status, sweep --time-limit 1ms, site down",
};

pub const PROJECT: Story = Story {
    name: "project",
    label: "project ",
    commands: "project init ., project check, environment up integration, environment ls, environment branch feature, \
        environment down feature integration, environment up staging production, environment promote integration, \
        deploy staging, environment sync, environment down staging production",
};

pub const REAL: Story = Story {
    name: "real",
    label: "real ",
    commands: "up --real sql,cache, status, doctor, env, sql -e SELECT/**/1, kill n3/redis, start n3/redis, down --wipe, \
        compare load bank --for 1s",
};

pub const BENCH: Story = Story {
    name: "bench",
    label: "bench ",
    commands: "up, bench failover --rounds 1, bench files --files 10 --mib 1 --rounds 1, \
        bench floor --for 1s --rounds 1, \
        bench cache --tests set --bytes 3 --pipelines 1 --for 100ms --rounds 1 --peer-base PEER, \
        bench sql --workloads oltp_point_select --threads 1 --over one --for 1s --peer-base PEER, \
        bench queries --sets shop --products 1000 --rounds 1 --peer-base PEER",
};

pub const ALL: [Story; 9] = [CLUSTER, TOOLS, SIMULATOR, LAB, BACKUP, SITE, PROJECT, REAL, BENCH];

/// Commands that no story runs: they print no document, or `attach.rs` runs them.
pub const ELSEWHERE: [&str; 7] =
    ["help", "completion", "files cat", "site exec", "run", "attach", "manual-pages"];

impl Story {
    pub fn commands(&self) -> impl Iterator<Item = &'static str> {
        self.commands.split(", ")
    }

    /// The beginning of the lines with the fields of one command.
    pub fn prefix(&self, command: &str) -> String {
        let words: Vec<&str> = command.split(' ').take(2).collect();
        match &words[..] {
            ["kill", "n7"] => "json error: ".to_owned(),
            _ => format!("json {}{}: ", self.label, words.join(" ")),
        }
    }
}
