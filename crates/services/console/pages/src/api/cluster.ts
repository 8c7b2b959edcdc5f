// The console's own API for overview, brokers, topics, groups, transactions, search and reassignment.
// Every path is below /api/clusters/{cluster_id}. Names in paths are encoded with encodeURIComponent.
// An error is {"error_code", "message"} with an HTTP status. Sizes are bytes, times are milliseconds since 1970.
// A figure is null if it is still loading, if the user may not see it, or if a broker has not told its part.

import type { Intent, Reason } from "../balancing/api";
import type { Operation } from "../kit";
import type { LetterCount } from "../queues/api";

/**
 * The query of every list. `sort` is the name of a field of the row, and `-name` descends.
 * `search` keeps the rows whose names contain all its words. `format=csv` returns all rows that match as a file.
 * `fresh=true` reads the cluster again first: pass it once after a change that was made through REST v3.
 */
export interface ListQuery {
  search?: string;
  sort?: string;
  /** From 1. */
  page?: number;
  /** 50 unless given, at most 1000. */
  page_size?: number;
  format?: "csv";
  fresh?: boolean;
}

export interface List<Row> {
  items: Row[];
  /** The rows that match, on all pages. */
  total: number;
  /** Present and true while figures are still loading: ask again in a second. */
  loading?: boolean;
}

// Overview

/** The server's words for a finding of the health check. Advice about clients and placement has none. */
export interface Explanation {
  summary?: string;
  cause?: string;
  evidence?: string;
  remedy?: string;
  command?: string;
}

/** A finding of the cluster's health. `topics`, `groups` and `ids` are at most five examples. */
export type Finding = { severity: "critical" | "warning" | "info" } & Explanation &
  (
    | { kind: "no_controller" }
    | { kind: "controllers_unchecked"; reason: string }
    /** The voters have not fetched from the active controller for 5 s. */
    | { kind: "voters_missing"; voters: number[] }
    | { kind: "voters_behind"; voters: number[] }
    /** The controllers run as observers of a quorum with fewer than three voters. */
    | { kind: "controllers_without_vote"; controllers: number[] }
    /** The brokers have replicas or are registered, but are not in the cluster. */
    | { kind: "brokers_offline"; brokers: number[] }
    /** The brokers are in the cluster, but did not answer the console. */
    | { kind: "brokers_unreachable"; brokers: number[] }
    | { kind: "brokers_without_controller"; brokers: number[] }
    /** `reason` has the address and the cause. */
    | { kind: "broker_unreachable_by_peers"; broker: number; peers: number[]; reason: string }
    | { kind: "address_shared"; brokers: number[]; address: string }
    | { kind: "partitions_offline"; count: number; topics: string[] }
    | { kind: "partition_leaders_unreachable"; count: number; topics: string[] }
    | { kind: "partitions_under_min_isr"; count: number; topics: string[] }
    | { kind: "partitions_under_replicated"; count: number; topics: string[] }
    | { kind: "log_dir_offline"; broker: number; path: string }
    | { kind: "disk_almost_full"; broker: number; path: string; used_percent: number; usable_bytes: number }
    /** The process of the console, the registry or Connect has ended within the last minute. */
    | { kind: "service_failed"; broker: number; service: string; reason: string }
    /** Replicas whose uploads, deletions or remote reads fail. */
    | { kind: "tiered_storage_failing"; count: number; topics: string[]; reason: string }
    /** Replicas that have not read their list of remote segments yet. */
    | { kind: "tiered_storage_loading"; count: number; topics: string[] }
    /** More than a tenth of the partitions are led by another replica than their first. */
    | { kind: "leaders_not_preferred"; count: number }
    | { kind: "groups_lagging"; count: number; groups: string[] }
    /** Transactions that have been open for more than 15 minutes. */
    | { kind: "transactions_open_long"; count: number; ids: string[] }
    | { kind: "connectors_failed" | "connectors_retrying"; count: number; connectors: string[] }
    | { kind: "connectors_unchecked"; reason: string }
    | { kind: "reassignment_running" | "balancer_working"; count: number }
    /** `offline` has those of them that are down. That is no fault, but it makes `healthy` false. */
    | { kind: "brokers_in_maintenance"; brokers: number[]; offline: number[] }
    /** The replicas of the emptiest and of the fullest broker. */
    | { kind: "brokers_uneven"; fewest: number; most: number }
    /** Topics with one replica in a cluster of several brokers. */
    | { kind: "topics_not_replicated"; count: number; topics: string[] }
  );

/** GET /overview?fresh=. Topics, partitions, records and rates leave out internal topics. */
export interface Overview {
  /** By the definition of `barnabas cluster status`. Lag and open transactions do not count. */
  healthy: boolean;
  /** The worst severity among the findings. "info" counts as "healthy". */
  health: "healthy" | "warning" | "critical";
  /** The worst first. */
  findings: Finding[];
  loading: boolean;
  /** When the console last read the topics. */
  updated_at: number;
  brokers_online: number;
  brokers_total: number;
  controller: number | null;
  topics: number;
  partitions: number;
  offline_partitions: number;
  under_replicated_partitions: number;
  groups: number | null;
  records: number | null;
  records_per_second: number | null;
  /** The growth of the logs, one replica of each partition. */
  bytes_per_second: number | null;
  lag: number | null;
  /** Null if no queue has a dead letter topic that the user may read. */
  dead_letters: LetterCount | null;
  /** All replicas. */
  size: number | null;
  disk_total: number | null;
  disk_usable: number | null;
  /** At most five of each. */
  busiest_topics: TopicRow[];
  largest_topics: TopicRow[];
  lagging_groups: GroupRow[];
}

// Brokers

export interface LogDir {
  path: string;
  online: boolean;
  size: number;
  replicas: number;
  disk_total: number | null;
  disk_usable: number | null;
}

/** GET /brokers: List<BrokerRow> */
export interface BrokerRow {
  id: number;
  /** Null for an offline broker whose address the cluster does not tell. */
  host: string | null;
  port: number | null;
  rack: string | null;
  online: boolean;
  /** It is in the cluster, but does not respond. */
  unreachable: boolean;
  /** Whether it is the active controller too. */
  /** Null if the user may not describe the quorum. */
  controller: boolean | null;
  intent: Intent;
  leaders: number;
  replicas: number;
  /** Its replicas that are not in sync. */
  out_of_sync: number;
  size: number | null;
  disk_total: number | null;
  disk_usable: number | null;
  log_dirs: LogDir[];
}

/** GET /brokers/{broker_id}. */
export interface Broker extends BrokerRow {
  /** The newest Kafka release whose metadata version the broker supports, as "4.3". */
  version: string | null;
  features: Feature[];
  apis: { key: number; name: string; min_version: number; max_version: number }[];
}

export interface Feature {
  name: string;
  min_version: number;
  max_version: number;
  /** The level that the cluster uses. */
  level: number;
}

/** GET /quorum. 403 for a user who may not describe the cluster. */
export interface Quorum {
  leader: number | null;
  epoch: number;
  high_watermark: number;
  /** The metadata version in use, as "4.3-IV0". */
  metadata_version: string | null;
  features: Feature[];
  members: {
    id: number;
    role: "leader" | "follower" | "observer";
    log_end_offset: number;
    lag: number;
    last_fetch_at: number | null;
    last_caught_up_at: number | null;
  }[];
}

/** POST /elect-leaders with {topics?: string[]}: gives each partition back to its first replica. */
export interface Elected {
  elected: number;
  failed: PartitionFailure[];
}

export interface PartitionFailure {
  topic: string;
  partition: number;
  message: string;
}

// Topics. REST v3 creates and deletes them, adds partitions and changes configs.

/** GET /topics?internal=true: List<TopicRow>. Internal topics are left out unless asked for. */
export interface TopicRow {
  name: string;
  internal: boolean;
  /** It belongs to a built-in service or to Connect. `services=false` leaves it out. */
  service: boolean;
  /** What keeps its state in the topic, to judge by the name. */
  owner: "registry" | "remote_log" | `connect_${"configs" | "offsets" | "status"}` | "changelog" | "repartition" | null;
  /** The mirror of which the topic is a copy. */
  mirror: string | null;
  partitions: number;
  replication_factor: number;
  offline_partitions: number;
  under_replicated_partitions: number;
  /** End offsets minus start offsets. Compaction and transactions leave gaps, so there may be fewer. */
  records: number | null;
  /** All replicas, on local disks. */
  size: number | null;
  /** The bytes in the object store. Null unless the topic is tiered, and with Apache Kafka. */
  remote_size: number | null;
  /** The bytes of closed segments that are not uploaded yet. */
  upload_lag: number | null;
  /** Why uploads, deletions or remote reads fail at present. */
  remote_failure: string | null;
  records_per_second: number | null;
  /** How many groups have offsets in the topic. */
  groups: number | null;
  /** The largest lag that one group has in the topic. */
  lag: number | null;
  /** What the user may do with the topic. */
  operations: Operation[];
}

/** GET /topics/{topic}: always read from the cluster, but for rate, groups and lag. 404 if there is no such topic. */
export interface Topic extends TopicRow {
  id: string;
  cleanup_policy: string | null;
  retention_ms: number | null;
  retention_bytes: number | null;
  min_insync_replicas: number | null;
  tiered: boolean | null;
  /** -2 stands for `retention_ms`. */
  local_retention_ms: number | null;
}

/** GET /topics/{topic}/partitions: List<PartitionRow> */
export interface PartitionRow {
  partition: number;
  leader: number | null;
  replicas: number[];
  in_sync_replicas: number[];
  offline_replicas: number[];
  start_offset: number | null;
  end_offset: number | null;
  records: number | null;
  /** The largest replica. */
  size: number | null;
  replica_sizes: { broker: number; size: number; log_dir: string }[];
}

/** GET /topics/{topic}/configs and GET /brokers/{broker_id}/configs: List<ConfigRow>, its own values first. */
export interface ConfigRow {
  name: string;
  value: string | null;
  /** The value that holds if the topic or the broker has none of its own. */
  default: string | null;
  source: "topic" | "broker" | "cluster" | "file" | "default" | "unknown";
  /** "boolean", "string", "int", "short", "long", "double", "list", "class", "password" or "unknown". */
  type: string;
  read_only: boolean;
  sensitive: boolean;
  documentation: string | null;
}

// GET /topics/{topic}/groups: List<GroupRow>, where `lag` counts only this topic.

/** GET /topics/{topic}/access: List<AccessRow>, the ACLs that match the topic. */
export interface AccessList extends List<AccessRow> {
  /** False if the cluster has no authorizer, so that everybody may do everything. */
  authorizer: boolean;
}

export interface AccessRow {
  principal: string;
  host: string;
  /** "read", "write", "all" and so on. */
  operation: string;
  permission: "allow" | "deny";
  pattern_type: "literal" | "prefixed";
  /** The topic's name, a prefix of it, or "*". */
  pattern: string;
}

/** POST /topics/{topic}/clone: a new topic with the same configs, without the records. Answers 201 and {name}. */
export interface CloneRequest {
  name: string;
  partitions?: number;
  replication_factor?: number;
}

/** POST /topics/{topic}/empty with {partitions?: number[]}: deletes the records. Kafka refuses it for compacted topics. */
export interface Emptied {
  records: number;
  failed: PartitionFailure[];
}

// Groups

/** "classic" and "consumer" are consumer groups of the old and of the new protocol. */
export type GroupKind = "classic" | "consumer" | "streams" | "share" | "connect" | "other";

/** Idle: no members and no lag. Slow: more than 10 s behind. Lagging: more than 60 s behind, or lag and no members. */
export type GroupStatus = "active" | "idle" | "slow" | "lagging";

/** GET /groups?kind=&status=: List<GroupRow> */
export interface GroupRow {
  id: string;
  kind: GroupKind;
  /** Kafka's word: "Stable", "Empty", "PreparingRebalance", "Reconciling" and so on. */
  state: string;
  status: GroupStatus | null;
  members: number | null;
  /** How many topics it has offsets in. */
  topics: number | null;
  lag: number | null;
  /** An estimate in lists. For one group it is the age of the oldest record that the group has not committed. */
  lag_seconds: number | null;
  /** 60 for a sink connector, 30 for a Streams application, or else 0. `status` allows for it. */
  commit_interval_seconds: number;
}

/** Why a group lags. Rates need two looks at the group, so some findings come a few seconds later. */
export type LagFinding =
  /** No consumer runs. */
  | { kind: "no_members" }
  | { kind: "rebalancing"; state: string }
  /** Partitions with lag that no member owns. */
  | { kind: "partitions_unassigned"; count: number; topics: string[] }
  | { kind: "partitions_offline"; count: number; topics: string[] }
  /** A member owns the partition, but its offset has not moved for `seconds`. */
  | {
      kind: "stuck";
      count: number;
      topic: string;
      partition: number;
      offset: number;
      client_id: string;
      seconds: number;
    }
  /** The group reads more slowly than the producers write. More members help while there are fewer than partitions. */
  | { kind: "too_slow"; read_per_second: number; written_per_second: number; members: number; partitions: number }
  | { kind: "catching_up"; seconds_left: number }
  /** One partition has most of the lag. */
  | { kind: "one_partition"; topic: string; partition: number; percent: number }
  /** Records were deleted before the group read them. */
  | { kind: "records_lost"; count: number; topics: string[] }
  /** There are more members than partitions. */
  | { kind: "members_idle"; count: number }
  /** Members own partitions that have records, but have committed nothing there. */
  | { kind: "no_commits"; count: number; topics: string[] };

/** GET /groups/{group_id}: always read from the cluster. 404 if there is no such group. DELETE deletes it (204; 409 while it has members). */
export interface Group extends GroupRow {
  coordinator: number | null;
  assignor: string | null;
  epoch: number | null;
  read_per_second: number | null;
  written_per_second: number | null;
  findings: LagFinding[];
  /** The sink that reads with this group. */
  connector: string | null;
  topic_lags: { topic: string; partitions: number; lag: number | null }[];
}

/** GET /groups/{group_id}/members: List<MemberRow> */
export interface MemberRow {
  member_id: string;
  instance_id: string | null;
  client_id: string;
  host: string;
  partitions: number;
  lag: number | null;
  assignment: { topic: string; partitions: number[] }[];
}

/** GET /groups/{group_id}/offsets: List<OffsetRow>. DELETE /groups/{group_id}/offsets/{topic} deletes those of a topic (204). */
export interface OffsetRow {
  topic: string;
  partition: number;
  committed_offset: number | null;
  start_offset: number | null;
  end_offset: number | null;
  lag: number | null;
  lag_seconds: number | null;
  member_id: string | null;
  client_id: string | null;
  host: string | null;
}

/** POST /groups/{group_id}/reset. Unless it is a preview, it answers 409 while the group has members. */
export interface ResetRequest {
  to: "earliest" | "latest" | "time" | "offset" | "shift";
  /** The time, the offset, or the number of records to shift by. */
  value?: number;
  /** Without it, all partitions in which the group has offsets. */
  topics?: { topic: string; partitions?: number[] }[];
  /** True changes nothing. */
  preview: boolean;
}

export interface Reset {
  applied: boolean;
  /** The members that have to stop first. */
  members: number;
  /** The records that the group will skip, and those that it will read again. */
  skipped: number;
  repeated: number;
  is_upper_bound: boolean;
  partitions: { topic: string; partition: number; old_offset: number | null; new_offset: number; new_lag: number }[];
}

// Transactions

/** GET /transactions?open=true: List<TransactionRow>, the longest open first. `open=true` leaves out the finished ones. */
export interface TransactionRow {
  transactional_id: string;
  /** "Ongoing", "Empty", "CompleteCommit" and so on. */
  state: string;
  producer_id: number;
  coordinator: number;
  /** These are null or empty unless the transaction is open. */
  producer_epoch: number | null;
  timeout_ms: number | null;
  started_at: number | null;
  open_seconds: number | null;
  topics: { topic: string; partitions: number[] }[];
}

// POST /transactions/abort with {transactional_id}: aborts the open transaction and fences its producer (204).

/**
 * GET /transactions/hanging?topic=&older_than_seconds=900: List<HangingRow>, the transactions that are open in a partition
 * although no coordinator will end them. It asks every partition, so call it on a click and not on a timer.
 * POST /transactions/hanging/abort with {topic, partition, start_offset} aborts one (204).
 */
export interface HangingRow {
  topic: string;
  partition: number;
  producer_id: number;
  producer_epoch: number;
  start_offset: number;
  last_write_at: number;
  open_seconds: number;
}

// Search

/** GET /search?q=: at most 8 hits of each kind, exact matches and prefixes first. */
export interface SearchResult {
  /** `name` is the topic's name, or the id of the group, broker or transaction. `detail` is a broker's address or a group's kind. */
  items: {
    kind: "topic" | "group" | "application" | "subject" | "connector" | "broker" | "transaction" | "user";
    name: string;
    detail: string | null;
  }[];
  total: number;
  loading?: boolean;
}

// Reassignment

/** POST /reassignments/plan: spreads the replicas of the topics evenly over the brokers, and moves as few as it can. */
export interface PlanRequest {
  /** Without it, all topics. */
  topics?: string[];
  brokers: number[];
  /** Without it, each partition keeps its number of replicas. */
  replication_factor?: number;
}

export interface Move {
  topic: string;
  partition: number;
  from: number[];
  to: number[];
  /** The bytes to copy. */
  bytes: number | null;
  reason: Reason;
}

export interface Plan {
  moves: Move[];
  /** The partitions of the chosen topics, also those that stay. */
  partitions: number;
  replicas_to_copy: number;
  bytes: number | null;
  brokers: {
    id: number;
    replicas_before: number;
    replicas_after: number;
    leaders_before: number;
    leaders_after: number;
    bytes_in: number;
    bytes_out: number;
  }[];
}

/** POST /reassignments. The console removes the throttle when the moves have ended. */
export interface StartRequest {
  moves: { topic: string; partition: number; to: number[] }[];
  throttle_bytes_per_second?: number;
}

/** The answer to POST /reassignments, and to POST /reassignments/cancel with {topics?: string[]}. */
export interface Changed {
  partitions: number;
  failed: PartitionFailure[];
}

/** GET /reassignments. PUT /reassignments/throttle with {bytes_per_second: number | null} changes or removes the throttle (204). */
export interface Reassignments extends List<MovingRow> {
  bytes: number | null;
  bytes_copied: number | null;
  throttle_bytes_per_second: number | null;
}

export interface MovingRow {
  topic: string;
  partition: number;
  replicas: number[];
  adding: number[];
  removing: number[];
  bytes: number | null;
  bytes_copied: number | null;
}
