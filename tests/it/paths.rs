//! The public paths of `plait-client`. Programs import them, so each must keep compiling, whichever crate has its code.
#![allow(unused_imports, reason = "the imports are the test")]

use plait_client::account::{Account as _, all as _, chains_agree as _};
use plait_client::cli::{
    BenchVerb as _, Cli as _, ConfigVerb as _, Ctx as _, DebugVerb as _, Global as _, LoadArgs as _,
    LoadVerb as _, Over as _, PeerKind as _, SqlArgs as _, SqlBenchArgs as _, UpArgs as _, Verb as _,
    block_on as _, finish as _, main as _, parse as _,
};
use plait_client::cluster::{
    Cluster as _, Key as _, Login as _, Origin as _, Setting as _, USERS as _, keys as _, node_toml as _,
    put_aside as _, refuse_two_empty as _, settings as _, sibling as _, variable as _,
};
use plait_client::fail::{Code as _, Fail as _, Res as _, nearest as _};
use plait_client::faults::{
    Fault as _, Nodes as _, Way as _, per_mille as _, rate as _, rate_text as _, rules as _, shift as _,
    signed_span as _, signed_text as _, span as _, ways as _,
};
use plait_client::home::{
    FileSystem as _, Lock as _, Place as _, file_system as _, home as _, make_dir as _, names as _,
    replace as _, write as _,
};
use plait_client::http::{Answer as _, get as _};
use plait_client::mysql::{Connection as _, Failure as _, ping as _};
use plait_client::ports::{BLOCK as _, Block as _, DEFAULT_BASE as _, holder as _, local as _, name as _};
use plait_client::process::{
    Process as _, machine_busy as _, machine_written as _, name_of as _, with_arguments as _,
};
use plait_client::resp::{Answer as _, Connection as _, encode as _, json as _};
use plait_client::say::{
    Color as _, Progress as _, Say as _, Step as _, bytes as _, count as _, lasting as _, print_line as _,
    span as _, table as _, wrap as _,
};
use plait_client::slot::Slot as _;
use plait_client::supervise::start::{successor as _, supervisor as _};
use plait_client::supervise::talk::{
    ANSWER_MAX as _, Answer as _, Ask as _, Done as _, DoorView as _, LINE_BYTES_MAX as _, NodeState as _,
    NodeView as _, Pids as _, View as _, ask as _, deed as _, down as _, view as _,
};
use plait_client::supervise::{Birth as _, lock as _, run as _};
use plait_client::verb::bootstrap::run as _;
use plait_client::verb::cache::run as _;
use plait_client::verb::chaos::{exec as _, exec_bench as _};
use plait_client::verb::config::{Change as _, changes as _, run as _};
use plait_client::verb::debug::run as _;
use plait_client::verb::doctor::run as _;
use plait_client::verb::down::{BUSY_MAX as _, end as _, only_me as _, run as _};
use plait_client::verb::drill::{Deed as _, run as _};
use plait_client::verb::env::run as _;
use plait_client::verb::events::{Wanted as _, run as _};
use plait_client::verb::failover::{Service as _, cache as _};
use plait_client::verb::fault::{clock as _, cut as _, drop as _, heal as _, slow as _, throttle as _};
use plait_client::verb::files::{FilesVerb as _, run as _};
use plait_client::verb::load::run as _;
use plait_client::verb::logs::{end_of as _, grown as _, run as _, tail as _};
use plait_client::verb::ls::run as _;
use plait_client::verb::node::{kill as _, pause as _, resume as _, start as _, stop as _};
use plait_client::verb::node_events::{Since as _, run as _};
use plait_client::verb::power::off as _;
use plait_client::verb::sql::run as _;
use plait_client::verb::status::{leader as _, run as _};
use plait_client::verb::up::ready::{majority as _, mending as _, node as _, proof as _, serves as _};
use plait_client::verb::up::{LOG_LINES as _, from as _, from_old_data as _, run as _};
use plait_client::verb::wait::{What as _, run as _};
