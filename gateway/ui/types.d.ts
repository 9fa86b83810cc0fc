// The parts of the HTTP API (gateway/http/openapi.json), Chart.js and jsdiff that the page uses.

/** A key or prefix: one character from U+0000 to U+00FF per byte. See bytes.js. */
type Key = string;

interface Account {
  name: string;
  role: "user" | "monitor" | "admin";
  grants: { prefix?: string; prefix_b64?: string; access: "read" | "write" }[];
}

interface ShardReport {
  name: string;
  served: boolean;
  writable: boolean;
  primary: string;
  epoch: number;
  replicas: { node: string; sync: "in_sync" | "joining" | "behind"; lag_events?: number }[];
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
}

interface MemberStatus {
  shard: string;
  volatile: boolean;
  damage?: string;
  scrubbed_ms?: number;
}

interface NodeReport {
  name: string;
  zone: string;
  http: string;
  reachable: boolean;
  error?: string;
  status?: { version: string; ready: boolean; isolated: boolean; members: MemberStatus[]; disk?: { failing: boolean } };
  usage?: NodeUsage;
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

interface ClusterReport {
  cluster: string;
  topology_version: number;
  shards: ShardReport[];
  keepers: { node: string; reached_by: number }[];
  nodes: NodeReport[];
  moves: MoveReport[];
  move_rate: number;
  leaving: string[];
  writable: boolean;
  problems: string[];
  warnings: string[];
  notices: string[];
  seen_by: string;
  time_ms: number;
  failovers: { time_ms: number; shard: string; from: string; to: string; epoch: number }[];
}

interface Topology {
  version: number;
  shards: { name: string; slot_count: number; slots: [number, number][] }[];
}

/** A page of the dashboard. */
interface View {
  element: HTMLElement;
  /** Called when the view is shown, and whenever its route changes. */
  show(route: import("./page/route.js").Route): void;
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
}
