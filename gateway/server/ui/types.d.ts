// The parts of the HTTP API (gateway/server/http/openapi.json), Chart.js and jsdiff that the page uses.

/** A key or prefix: one character from U+0000 to U+00FF per byte. See bytes.js. */
type Key = string;

type Query = Record<string, Key | Key[] | undefined>;

interface Account {
  name: string;
  role: "user" | "monitor" | "admin";
  grants: { prefix?: string; prefix_b64?: string; access: "read" | "write" }[];
}

interface ShardReport {
  name: string;
  served: boolean;
  writes_at_risk?: "no" | "unknown" | "yes";
  writable: boolean;
  primary: string;
  epoch: number;
  replicas: { node: string; sync: "in_sync" | "joining" | "behind"; lag_events?: number; stands_in_for?: string }[];
  can_lose: { writes: number; data: number };
  slot_count: number;
  transactions: { commits: number; restarts: number; locked: { home: string; keys: number }[] };
  usage?: { keys: number; bytes: number; backed_up_ms: number };
}

interface NodeUsage {
  uptime_ms: number;
  reads: number;
  writes: number;
  errors: number;
  latency_counts: number[];
  latency_bounds_us: number[];
  memory_used_bytes: number;
  memory_budget_bytes: number;
}

interface MemberStatus {
  shard: string;
  volatile: boolean;
  damage?: string;
  scrubbed_ms?: number;
}

interface ThreadReport {
  name: string;
  cpu_ms: number;
  busy_ms: number;
  requests: number;
  queued_requests: number;
  shards: number;
  primaries: number;
}

interface NodeReport {
  name: string;
  zone: string;
  http: string;
  reachable: boolean;
  error?: string;
  status?: { version: string; ready: boolean; isolated: boolean; members: MemberStatus[]; disk?: { failing: boolean } };
  usage?: NodeUsage;
  threads?: ThreadReport[];
  resources?: { cpu_ms: number; disk_bytes: number; disk_free_bytes: number };
}

interface MoveReport {
  from: string;
  to: string;
  slot_count: number;
  copied_records: number;
  copied_bytes: number;
  records_to_come: number;
  waits_until: string;
}

interface Quota {
  prefix?: string;
  prefix_b64?: string;
  max_bytes: number;
  evicts: boolean;
}

interface QuotaStatus extends Quota {
  bytes: number;
  keys: number;
  evictable_bytes: number;
  counted: boolean;
  refusing: boolean;
  refused_writes: number;
  evicted_keys: number;
}

interface UsagePart {
  keys: number;
  bytes: number;
  cursor?: string;
  entry_count: number;
  entries: { key?: string; key_b64?: string; prefix?: string; prefix_b64?: string; keys: number; bytes: number }[];
  quotas: Quota[];
}

interface ClusterReport {
  cluster: string;
  topology_version: number;
  shards: ShardReport[];
  keepers: { node: string; reached_by: number }[];
  nodes: NodeReport[];
  moves: MoveReport[];
  move_rate: number;
  leaving: string[];
  drained: string[];
  sick: string[];
  healing: { summary: string[]; blocked_shards: string[]; tasks: { subject: string; state: string; shard: string }[] };
  writable: boolean;
  problems: string[];
  warnings: string[];
  notices: string[];
  findings: Finding[];
  causes: Finding[];
  quotas: QuotaStatus[];
  seen_by: string;
  time_ms: number;
  failovers: { time_ms: number; shard: string; from: string; to: string; epoch: number }[];
}

interface Finding {
  code: string;
  severity: "critical" | "problem" | "warning" | "notice";
  what: string;
  details: string[];
  impact: string[];
  automatic: string[];
  actions: { text: string; command: string; note: string; risk: "none" | "lasting" | "data_loss" }[];
  /** An index into the report's causes. */
  cause?: number;
}

interface Sender {
  user: string;
  client: string;
}

interface SlowRequest extends Sender {
  time_ms: number;
  node: string;
  api: string;
  operation: string;
  operations: number;
  outcome: string;
  shard: string;
  key?: string;
  key_b64?: string;
  request_bytes: number;
  reply_bytes: number;
  slow: boolean;
  large: boolean;
  duration_ms: number;
  stages_ms: Record<string, number>;
  replica: string;
}

interface SlowReport {
  requests: SlowRequest[];
  nodes: { name: string; omitted?: number; error?: string }[];
}

interface Load {
  reads_per_second: number;
  writes_per_second: number;
  read_bytes_per_second: number;
  written_bytes_per_second: number;
  largest_value_bytes: number;
}

interface TopReport {
  shards: (Load & { shard: string })[];
  clients: (Load & Sender)[];
  keys?: (Load & { key?: string; key_b64?: string; shard: string; clients: Sender[] })[];
  nodes: { name: string; error?: string }[];
}

interface Topology {
  version: number;
  nodes: { name: string; http: string; rpc: string }[];
  shards: { name: string; slot_count: number; slots: [number, number][] }[];
}

interface ListedLease {
  lease: string;
  owner?: string;
  ttl_ms: number;
  left_ms: number;
  revoked: boolean;
  key_count: number;
  key_count_is_exact: boolean;
  keys: { key?: string; key_b64?: string }[];
  waiters: number;
  waits_for?: string;
  waits_for_b64?: string;
}

interface LeasePage {
  leases: ListedLease[];
  unavailable_shards: string[];
  cursor?: string;
}

type JobState = "ready" | "held" | "delayed" | "dead";

interface QueueCounts extends Record<JobState, number> {
  oldest_age_ms?: number;
  capped?: boolean;
  paused?: boolean;
}

interface ListedQueue extends QueueCounts {
  name: string;
}

interface QueueList {
  queues: ListedQueue[];
  incomplete?: string;
}

interface ListedJob {
  id: string;
  size: number;
  value?: string;
  value_b64?: string;
  tries?: number;
  due_at_ms?: number;
  worker?: string;
  hold_left_ms?: number;
  error?: string;
  died_at_ms?: number;
}

interface FoundJob extends ListedJob {
  state: JobState;
}

interface JobPage {
  items: ListedJob[];
  /** Of the dead jobs in reverse: a cursor for a change that leaves those that die later. */
  as_of?: string;
  cursor?: string;
}

/** A page of the dashboard. */
interface View {
  element: HTMLElement;
  /** Called when the view is shown, and whenever its route changes. After Back or Forward, `page` is what page() returned there. */
  show(route: import("./page/route.js").Route, page?: any): void;
  /** Which page of its list is shown. */
  page?(): unknown;
  hide(): void;
  /** Whether going to `route`, or leaving the dashboard, would discard an edit. */
  wouldDiscard(route?: import("./page/route.js").Route): boolean;
}

declare const Diff: {
  diffArrays(
    before: string[],
    after: string[],
    options: { comparator(a: string, b: string): boolean },
  ): { added?: boolean; removed?: boolean; value: string[] }[];
};

interface ChartDataset {
  label: string;
  data: { x: number; y: number | null }[];
  [option: string]: unknown;
}

declare class Chart {
  constructor(canvas: HTMLCanvasElement, config: { type: "line"; data: Chart["data"]; options: object });
  data: { datasets: ChartDataset[] };
  options: { scales: { x: { min: number; max: number } } };
  update(): void;
  destroy(): void;
}
