// What the plan and the moves that run have in common.

import type { PartitionFailure } from "../api/cluster";
import { type Column, common, Field, formatNumber, NumberInput, TopicLink, toast } from "../kit";
import { t } from "./texts";

export const MIB = 1024 * 1024;

interface Place {
  topic: string;
  partition: number;
}

export const placeColumns: Column<Place>[] = [
  { title: common.topic, sort: "topic", cell: (row) => <TopicLink topic={row.topic} /> },
  { title: common.partition, sort: "partition", isNumber: true, cell: (row) => row.partition },
];

export function placeKey(row: Place): string {
  return `${row.topic}/${row.partition}`;
}

export function bytesPerSecond(mibPerSecond: number | null): number | null {
  return mibPerSecond === null ? null : Math.round(mibPerSecond * MIB);
}

export function ThrottleField(props: { value: number | null; onChange: (mibPerSecond: number | null) => void }) {
  return (
    <Field label={t.throttleField} hint={t.throttleHint}>
      <NumberInput {...props} min={1 / 1024} step="any" />
    </Field>
  );
}

export function tellFailures(failed: PartitionFailure[]) {
  const [first] = failed;
  if (first) toast(t.failed(formatNumber(failed.length), `${first.topic}-${first.partition}: ${first.message}`), "bad");
}
