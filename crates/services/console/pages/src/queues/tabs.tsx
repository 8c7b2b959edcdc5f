// The tabs Consumers and Partitions of a queue.

import { TopicPartitions } from "../groups/tabs";
import { api, Badge, type Column, common, Empty, formatNumber, List, TopicLink, Visible } from "../kit";
import type { ConsumerRow, Figures, PartitionRow, Queue } from "./api";
import { t } from "./texts";

export const figureColumns: Column<Figures>[] = [
  { title: t.lag, hint: t.lagHint, sort: "lag", isNumber: true, cell: (row) => formatNumber(row.lag) },
  {
    title: t.inFlight,
    hint: t.inFlightHint,
    sort: "in_flight",
    isNumber: true,
    cell: (row) => formatNumber(row.in_flight),
  },
  {
    title: t.delayed,
    hint: t.delayedHint,
    sort: "delayed",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.delayed),
  },
  {
    title: t.redelivered,
    hint: t.redeliveredHint,
    sort: "redelivered",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.redelivered),
  },
];

const member = ({ member_id }: ConsumerRow) => (
  <small class="muted">
    <Visible text={member_id} />
  </small>
);

const consumerColumns: Column<ConsumerRow>[] = [
  {
    title: t.client,
    sort: "client_id",
    cell: ({ client_id }) => (client_id === null ? <Badge tone="warn">{t.left}</Badge> : <Visible text={client_id} />),
  },
  { title: t.host, sort: "host", isMinor: true, cell: (row) => <Visible text={row.host ?? "–"} /> },
  { title: t.memberId, sort: "member_id", isMinor: true, cell: member },
  { title: t.partitions, isMinor: true, cell: (row) => <TopicPartitions topics={row.assignment} /> },
  {
    title: t.inFlight,
    hint: t.inFlightHint,
    sort: "in_flight",
    isNumber: true,
    cell: (row) => formatNumber(row.in_flight),
  },
  {
    title: t.heldAgain,
    hint: t.heldAgainHint,
    sort: "redelivered",
    isNumber: true,
    cell: (row) => formatNumber(row.redelivered),
  },
];

export function ConsumersTab({ queue }: { queue: Queue }) {
  return (
    <List
      url={api`/queues/${queue.id}/consumers`}
      columns={consumerColumns}
      rowKey={(row) => row.member_id}
      defaultSort="-in_flight"
      refreshMs={3000}
      empty={<Empty title={t.noConsumers} icon="groups" />}
    />
  );
}

const partitionColumns: Column<PartitionRow>[] = [
  { title: common.topic, sort: "topic", cell: (row) => <TopicLink topic={row.topic} /> },
  { title: common.partition, sort: "partition", isNumber: true, cell: (row) => row.partition },
  {
    title: t.start,
    hint: t.startHint,
    sort: "start_offset",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.start_offset),
  },
  ...figureColumns,
];

export function PartitionsTab({ queue }: { queue: Queue }) {
  return (
    <List
      url={api`/queues/${queue.id}/partitions`}
      columns={partitionColumns}
      rowKey={(row) => `${row.topic} ${row.partition}`}
      refreshMs={3000}
      empty={<Empty title={t.noPartitions} />}
    />
  );
}
