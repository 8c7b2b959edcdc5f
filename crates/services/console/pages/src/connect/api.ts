// The answers of the API for Connect.

import { api, useLoad } from "../kit";

export type Config = Record<string, string>;

export interface ConnectorRow {
  name: string;
  kind: string;
  class: string;
  state: string;
  tasks: number;
  failed_tasks: number;
  records_per_second: number | null;
  lag: number | null;
  errors: number | null;
  error: string | null;
  /** Why a running connector does not move all its records. */
  condition: string | null;
  warnings: number;
  last_progress: string | null;
}

export interface Connector extends ConnectorRow {
  own_state: string;
  worker: string | null;
  trace: string | null;
  group: string | null;
  dead_letter_topic: string | null;
  has_context_headers: boolean;
  dead_letters: number | null;
  topics: string[];
  failed: Task[];
  troubled: Trouble[];
  failed_records: FailedRecord[];
}

export interface Trouble {
  /** Null for the connector itself. */
  task: number | null;
  is_permanent: boolean;
  retrying: { since: string; cause: string | null } | null;
  warnings: string[];
  /** Empty for an older worker. */
  warning_ids: string[];
  acknowledged_warnings: string[];
}

export interface Task {
  id: number;
  state: string;
  worker: string | null;
  records: number | null;
  records_per_second: number | null;
  errors: number | null;
  restarts: number | null;
  trace: string | null;
  retrying_since: string | null;
  last_progress: string | null;
}

export interface FailedRecord {
  task: number;
  time_ms: number;
  stage: string;
  error: string;
  topic: string | null;
  partition: number | null;
  offset: number | null;
  source_partition: string | null;
  source_offset: string | null;
  key: string | null;
  value: string | null;
}

/** Both are JSON. */
export interface Offset {
  partition: string;
  offset: string;
}

export interface Plugin {
  class: string;
  kind: string;
}

export interface Definition {
  name: string;
  kind: string;
  required: boolean;
  default_value: string | null;
  importance: string | null;
  documentation: string | null;
  group: string | null;
}

export interface CheckedKey {
  definition: Definition | null;
  verdict: { name: string; recommended_values: string[]; errors: string[]; visible: boolean | null } | null;
}

/** Whether there is a Connect, and why the user may not change connectors. */
export function useConnect() {
  return useLoad<{ is_configured: boolean; refusal: string | null }>(api`/connect`, { refreshMs: 30_000 });
}
