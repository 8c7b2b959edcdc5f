// The answers of the API for queues.

import { formatNumber } from "../kit";

/** The dead letters that are not resent. */
export interface LetterCount {
  count: number;
  /** There may be more, in records that were not read. */
  is_partial: boolean;
}

/** `12`, or `10,000+` */
export function formatLetters(letters: LetterCount | null): string {
  return formatNumber(letters?.count) + (letters?.is_partial ? "+" : "");
}

/** Only Barnabas' brokers tell more than the lag. */
export interface Figures {
  lag: number | null;
  in_flight: number | null;
  delayed: number | null;
  redelivered: number | null;
}

export interface QueueRow extends Figures {
  id: string;
  state: string;
  consumers: number | null;
  dead_letters: LetterCount | null;
}

export interface Queue extends QueueRow {
  dead_letter_topic: string | null;
  dead_letter_failure: string | null;
  slowest_key: SlowestKey | null;
}

/** The key of an ordered queue behind which most records wait, by the place of its first unfinished record. */
export interface SlowestKey {
  topic: string;
  partition: number;
  offset: number;
  waiting: number;
  delays_others: boolean;
}

export interface ConsumerRow {
  member_id: string;
  client_id: string | null;
  host: string | null;
  in_flight: number | null;
  redelivered: number | null;
  assignment: { topic: string; partitions: number[] }[];
}

export interface PartitionRow extends Figures {
  topic: string;
  partition: number;
  start_offset: number;
}

export interface Letter {
  /** `PARTITION:OFFSET` of the letter. The other fields name the original. */
  id: string;
  time_ms: number;
  topic: string;
  partition: number;
  offset: number;
  deliveries: number | null;
  reason: string;
  state: "waiting" | "resent" | "copy_only" | "lost";
}

export interface Resent {
  sent: number;
  already_resent: number;
  lost: number;
  failed: number;
  failure: string | null;
  remaining: number;
}
