// The answers of the API below /streams. Null is a figure that is unknown, or that the user may not see.

import type { GroupRow } from "../api/cluster";

export interface ApplicationRow {
  id: string;
  protocol: "streams" | "classic";
  state: string;
  status: GroupRow["status"];
  instances: number;
  active_tasks: number;
  standby_tasks: number;
  lag: number | null;
  state_size: number | null;
}

export interface Application extends ApplicationRow {
  threads: number;
  unassigned_tasks: number;
  missing_topics: string[];
  subtopologies: Subtopology[];
  /** The stores whose subtopology the classic protocol does not tell. */
  other_stores: StoreRow[];
}

export interface Subtopology {
  id: string;
  tasks: number;
  lag: number | null;
  sources: Source[];
  repartition_sinks: string[];
  stores: StoreRow[];
}

export interface Source {
  topic: string;
  is_repartition: boolean;
  partitions: number | null;
  lag: number | null;
}

export interface StoreRow {
  store: string;
  subtopology: string | null;
  changelog: string;
  partitions: number | null;
  size: number | null;
}

export interface TaskRow {
  task: string;
  topics: string[];
  active: string | null;
  standbys: string[];
  lag: number | null;
  state_size: number | null;
}

export interface InstanceRow {
  instance: string;
  process_id: string;
  host: string;
  threads: number;
  active_tasks: string[];
  standby_tasks: string[];
  lag: number | null;
  state_size: number | null;
}
