// The documents that the console's routes send. Times are milliseconds since 1970, unless their name has a unit.

interface Failure { what: string; why: string; next: string[] }
interface OutcomeCounts { acknowledged: number; refused: number; unknown: number }
// The answers that a load or the health check has got since the point before.
interface Observation { witness: string; counts: OutcomeCounts; slowest_us: number; pause_us: [number, number] | null }
interface Point { at: number; rates: number[]; latency: number[] | null; clients?: Observation | null }
// Only a real server has a `program`.
interface Service { works: boolean; text: string; program?: string; is_primary?: boolean }

// With `are_own`, the table generates its ids, and these are of the node's series.
interface NewestIds { table: string; ids: string[]; are_own: boolean }

interface NodeState {
  name: string; process: string; word: string; leads: boolean; term: number | null; serves: boolean;
  cut_off: boolean; front: boolean; clock: string | null; disk?: string | null;
  database: Service; cache: Service; files: Service; newest_ids?: NewestIds | null;
}

interface Link { from: string; to: string; rate: number; fault: string; cut: boolean; up: boolean }

interface Cluster {
  level: string; sentence: string; mode: string; backups?: string; nodes: NodeState[]; links: Link[];
  faults: { id: string; text: string }[]; is_single?: boolean; units?: Unit[];
}

interface Unit { name: string; role: string; node: string | null; state: string; ready: boolean; is_site: boolean }

// docs/internals/formats.md describes a request. The times of a hop count from the beginning of its request.
interface Hop { at: string; from: number; to: number | null; failed?: boolean; note: string }

interface BuyerRequest {
  visit: number; step: string; from: number; to: number | null; hops: Hop[];
  outcome?: string; why?: string; is_cached?: boolean; lacks_cart?: boolean; order_id?: number; writer?: string;
}

interface Pause { from: number; to: number }
interface CopyRow { id: number | string; writer: string | null; has_invoice: boolean }

interface Buyers {
  began: number; at: number; closed: number | null; rate: number; sample: number; subject: string;
  counts: Record<string, OutcomeCounts>; cached_pages: number; lost_carts: number;
  longest_pause: Pause; pauses: Pause[]; paused_since: number | null;
  rates: Record<string, number>; own_ids: Record<string, number[]>; copies: { rows: CopyRow[]; is_current: boolean }[];
  units: { name: string; state: string; ready: boolean }[]; open: BuyerRequest[];
}

interface Shop { buyers: Buyers; has_ended: boolean }

// All that the picture and its chart show of one moment. `requests` have ended, in that order.
interface Scene { at: number; cluster: Cluster; shop: Shop | null; stories: Story[]; requests: BuyerRequest[]; points: Point[] }
interface ChartSpan { from: number; to: number; cursor: number | null; name?: string }
interface ChartView extends ChartSpan { chosen: BuyerRequest | null }
interface Answered { at: number; ms: number; outcome: string; request: BuyerRequest | null }

// Pixels from the picture's corner. A request comes into a station at `entry`, and goes on from `exit`.
type XY = [number, number];
interface Station { entry: XY; exit: XY }
// The times of a stop count from the beginning of the request. `sign` names the failure there.
interface RouteStop { place: XY; arrives: number; leaves: number; colour: string; machine: string; sign: string | null }
interface Route { version: number; stops: RouteStop[] }
interface Mark { place: XY; shape: string; colour: string }

// Its times are microseconds after the earliest one. `stages` has four for each node that has the write.
interface Write {
  seqno: number; entry: number; origin: string; service: string; what: string; refusal: string | null;
  asked: number | null; answered: number | null; stages: ((number | null)[] | null)[];
}

interface Log { writes: Write[]; behind: Write[][]; refused: Write[] }
interface Frame { point: Point; cluster: Cluster; log: Log; shop?: Shop | null }
// A frame as it is sent: a part that has not changed is missing.
type SentFrame = Pick<Frame, "point"> & Partial<Frame>;
interface Happening { id: string; at: number; who: string; name: string; text: string }

interface Story {
  kind: string; title: string; from_us: number; to_us: number | null;
  happened: string[]; concluded: string[]; noticed: string[]; safe: string[];
}

interface Hello {
  name: string; is_lab: boolean; is_environment?: boolean; nodes?: number; buttons: Record<string, string>; points: Point[];
}

interface Environment { name: string; state: string; commit: string | null; unfinished: string | null; console: string | null }
// `settings` has names and values for each environment.
interface Project { name: string; own: string; environments: Environment[]; settings: string[][][] }

interface LoadReport {
  service: string; yes: number; no: number; unknown: number; longest_pause_s: number;
  longest_pause_because: string | null; not_asked?: number;
}

interface LoadResult {
  verdict: string; sentence: string; covers: string; services: LoadReport[];
  steps: Record<string, OutcomeCounts>; longest_pause_s: number; longest_pause_because: string | null;
}

interface Job {
  id: string; command?: string; since: number; state: string;
  steps: { step?: string; text: string; figures: { done: number } | null }[];
  result: Partial<Failure & LoadResult> | null;
}

interface Recording { hello: Hello; events: Happening[]; stories: Story[]; job: Job | null; requests: BuyerRequest[]; frames: SentFrame[] }

interface SqlAnswer {
  statement: string; outcome: string; code: number | null; error: string | null; columns: string[];
  rows: (string | null)[][]; rows_left_out: number; affected: number; seqno: number; took_ms: number;
}

interface LabStep {
  number: number; say: string; command: string | null; background: boolean; session: string | null;
  node: string | null; sql: string | null; asks: boolean;
}

type Piece = { is: "open"; tag: keyof HTMLElementTagNameMap; href: string | null; start: number | null }
  | { is: "text"; text: string } | { is: "close" };

interface LabHere {
  id: string; number: number | null; title: string; markup: Piece[]; began: number;
  question: { text: string; answers: string[] }; prediction: number | null; steps: LabStep[];
  hints: string[]; hints_left: number;
}

interface LabState {
  labs: { id: string; number: number | null; title: string; minutes: number; passed: boolean; under_way: boolean }[];
  here?: LabHere; elsewhere?: string | null; trouble?: Failure;
}

interface LabRan { as_expected: boolean; output: string; answers: SqlAnswer[] }

interface LabRecord {
  passed: boolean; predicted_right: boolean | null; explanation: string | null; ending: string | null;
  checks: { say: string; passed: boolean; seen: string }[];
}

interface SiteUnit {
  name: string; level: string; node: string | null; web_node: string | null; state: string; healthy: boolean; word: string;
  pid: number | null; exit: string | null; address: string | null; requests: number | null;
}

interface SiteFigures {
  at: number; monitoring: string; cron_node: string | null;
  routes: { route: string; per_second: number; errors: number; median_ms: number; p95_ms: number; apdex: number }[];
  slowest_statements: { statement: string; runs: number; longest_ms: number }[];
  usage: { name: string; cpu_s: number; pss_bytes: number; disk_bytes: number }[];
}

// `mend` is the command of the button that heals everything.
interface Site {
  at: number; url: string; application: string; serves: boolean; whole: boolean; sentence: string;
  units: SiteUnit[]; mend: string; figures: SiteFigures;
}

interface Risk {
  rule: string; title: string; table: string | null; statement: string | null; detail: string;
  consequence: string; remedy: string; show: string[];
}

interface RiskReport { verdict: string; sentence: string; risks: Risk[]; gaps: string[]; notes: string[] }
