// The API of the balancer, below /api/clusters/{cluster_id}/balancer.

import { api, type Load, send, useLoad } from "../kit";

export type Job =
  | { kind: "balance" }
  | { kind: "add"; broker: number; rack?: string }
  | { kind: "remove"; brokers: number[] }
  | { kind: "maintenance"; broker: number; until_restart: boolean }
  | { kind: "replication_factor"; topic: string; factor: number };

export const MODES = ["off", "scaling", "continuous"] as const;
export type Mode = (typeof MODES)[number];

export type Intent = "active" | "joining" | "draining" | "removed" | "maintenance" | "maintenance_until_restart";

export type Reason =
  "replication_factor" | "drain" | "racks" | "disk_capacity" | "even_replicas" | "even_bytes" | "even_leaders";

export interface BrokerLoad {
  replicas: number;
  leaders: number;
  bytes: number;
}

export interface BrokerStatus {
  id: number;
  address: string | null;
  rack: string | null;
  is_online: boolean;
  /** If not, the bytes of its load are unknown. */
  has_responded: boolean;
  /** Whether the node votes in the quorum. */
  is_controller: boolean | null;
  state: Intent;
  load: BrokerLoad;
  lagging_replicas: number;
  disk_percent: number | null;
  failed_directories: string[];
}

interface Move {
  topic: string;
  partition: number;
  from: number[];
  to: number[];
}

/** The reason is null if the move is not the balancer's. */
export type RunningMove = Move & { bytes_left: number; reason: Reason | null };

/** With a directory, the replica stays on its broker. */
export type PlannedMove = Move & { directory?: string; bytes: number; reason: Reason };

/** A broker is safe to stop if both lists of sentences are empty. */
export interface StopSafety {
  waiting_for: string[];
  never_safe: string[];
}

/** Counts all jobs together. */
export interface JobProgress {
  moves_done: number;
  moves_left: number;
  bytes_done: number;
  bytes_left: number;
  bytes_per_second: number | null;
  bytes_per_second_max: number | null;
  seconds_left: number | null;
}

/** GET /balancer */
export interface Status {
  /** Null if the cluster has no balancer. */
  mode: Mode | null;
  jobs: Job[];
  progress: JobProgress | null;
  waiting: string | null;
  moves: RunningMove[];
  brokers: BrokerStatus[];
  pinned_topics: string[];
  maintenance: (StopSafety & { broker: number; is_safe_to_stop: boolean })[];
  replacements: { broker: number; risks: string[] }[];
}

/** POST /balancer/plan */
export interface JobPlan {
  /** The first 1,000. `reasons` counts all. */
  moves: PlannedMove[];
  reasons: Partial<Record<Reason, number>>;
  bytes: number;
  brokers: { id: number; rack: string | null; before: BrokerLoad; after: BrokerLoad }[];
  refusals: string[];
  warnings: string[];
  pinned_topics: string[];
  stop_safety: StopSafety | null;
}

export function useStatus(): Load<Status> {
  return useLoad<Status>(api`/balancer`, { refreshMs: 2000, isCached: true });
}

export function cancelJob(job: Job) {
  return send("POST", api`/balancer/jobs/cancel`, job);
}
