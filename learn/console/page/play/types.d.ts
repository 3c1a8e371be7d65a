// The documents of `learn/play`. Times are nanoseconds since the beginning of the run.

interface ScenarioFiles { name: string; text: string; sources?: Record<string, string>; like?: string }
interface Setup { seed?: number; single?: boolean; lab?: string; files?: Record<string, string>; challenge?: string; plan?: string; scenario?: ScenarioFiles }

interface Action {
  do: string; text?: string; session?: string; node?: string; sql?: string; line?: string; choice?: string; number?: number;
}

interface Run { setup: Setup; actions: [number, Action][] }
// What a link holds. Without a moment, the run opens when its setup has ended. Older links lack version and fingerprint.
interface Place { run: Run; at?: number; version?: string; fingerprint?: string; view?: string; lesson?: number; tourStep?: number }
type Stop = "never" | "event" | "line" | "done" | { message: string[] };
interface Go { do: "go"; run: string; from: number; to: number; stop: Stop; brief: boolean; since: number }
type PlayRequest = Go | { do: "hello" } | { do: "save"; run: string; to: number } | { do: "open"; plan: string };
interface PlayAnswer { at?: number; reached?: number; failure?: Failure; panic?: string }

interface Outcome {
  failure?: Failure; done?: string; output?: string; answers?: SqlAnswer[]; results?: SqlAnswer[]; write?: Write;
  text?: string; answer?: unknown;
}

interface Deed { at: number; action: Action; result: Outcome | null }

// `timer` and `lease` are the milliseconds that are left, and those of the whole. An entry is its index and its term,
// and `contents` describes each.
interface Inside {
  role: string | null; term?: number; vote?: string | null; timer?: number[] | null; lease?: number[] | null;
  entries: number[][]; contents: (string | null)[]; synced: number; committed?: number; applied?: number;
}

// `says` has a kind and a sentence for each of its parts.
interface Message { number: number; from: string; to: string; sent: number; due: number | null; fate: string; bytes: number; says: string[][] }
interface Quote { path: string; first: number; marked: number; lines: string[] }

// `data` has the name and the rows of each table, key and file.
interface Walkthrough {
  like: string | null; sessions: { name: string; lines: number[] }[]; notes: string[];
  line: number | null; has_ended: boolean; answers: { line: number; text: string; is_wrong: boolean }[];
  mismatch: { line: number; what: string; expected: string; actual: string } | null; failure: Failure | null; data: string[][] | null;
}

interface Whole {
  cluster: Cluster; log: Log; points: Point[]; events: Happening[]; stories: Story[]; job: Job | null; deeds: Deed[];
  lab: (LabHere & { record: LabRecord | null; stops_time: boolean; trouble: string | null }) | null;
  switches: Record<string, boolean>; violations: { invariant: string; what: string }[];
  found: { rule: string; quote: Quote } | null; fingerprint: string; scenario?: Walkthrough;
}

interface Moment {
  at: number; is_over: boolean; fingerprint: string; insides: Inside[]; messages: Message[];
  shop: (Shop & { ended: BuyerRequest[] }) | null; whole?: Whole;
}

interface Challenge { bug: string; title: string; task: string; hint: string; solution: string[]; is_built: boolean }
interface Lessons { version: string; labs: LabState["labs"]; challenges: Challenge[]; certification: Quote }

// A request that the tour shows. `at` is the time of its action.
interface ShopRequest { node: string; label: string; at: number }

// `meaning` defines `word`. `marks` gives the selector of what to look at, and `message` names a message to show.
// The parts in `reveals` stay in view from this step on, and those in `offers` only during it.
// `run` gets the requests of the step before, and returns those to show.
interface TourStep {
  title: string; word: string; meaning: string; text: () => string; real: string; marks: () => string;
  reveals?: string[]; offers?: string[]; invitation?: string; message?: { kind: string; caption: string };
  run: (requests: ShopRequest[]) => Promise<ShopRequest[]>;
}

// `claim` is what the architecture's guide says, and `teach` puts it to the test.
interface Lesson { title: string; claim: string; setup?: Setup; opening: () => Promise<unknown>; teach: () => Promise<void> }
interface LessonNote { node: string; text: string; kind: string }

// A run on real processes, with times in milliseconds since its beginning. tests/console/record-kill.js writes it.
interface RecordedRun { name: string; commands: string[]; frames: Partial<Scene>[]; stories: Story[]; requests: BuyerRequest[] }
interface RecordedKill { command: string; versions: string; kill_at: number; ends_at: number; runs: RecordedRun[] }

interface Exports { memory: WebAssembly.Memory; buffer(length: number): number; answer(): number; last_panic(): number }
// A copy of the module's memory at one moment. `past` is the run up to then.
interface Snapshot { at: number; past: string; blocks: Int32Array[] }
