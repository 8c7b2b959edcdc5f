// The tabs Offsets and Members of a group.

import type { MemberRow, OffsetRow } from "../api/cluster";
import { HistoryChart } from "../history/HistoryChart";
import {
  api,
  type Column,
  common,
  Empty,
  formatNumber,
  formatRanges,
  formatSeconds,
  List,
  TopicLink,
  Visible,
} from "../kit";
import { t } from "./texts";

const offsetColumns: Column<OffsetRow>[] = [
  { title: common.topic, sort: "topic", cell: (row) => <TopicLink topic={row.topic} /> },
  { title: common.partition, sort: "partition", isNumber: true, cell: (row) => row.partition },
  {
    title: t.committed,
    sort: "committed_offset",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.committed_offset),
  },
  {
    title: t.endOffset,
    sort: "end_offset",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.end_offset),
  },
  { title: t.lag, hint: t.lagHint, sort: "lag", isNumber: true, cell: (row) => formatNumber(row.lag) },
  {
    title: t.behind,
    hint: t.behindHint,
    sort: "lag_seconds",
    isNumber: true,
    cell: (row) => formatSeconds(row.lag_seconds),
  },
  {
    title: t.client,
    sort: "client_id",
    isMinor: true,
    cell: ({ client_id }) => (client_id === null ? "–" : <Visible text={client_id} />),
  },
];

export function OffsetsTab({ group }: { group: string }) {
  return (
    <>
      <HistoryChart kind="group" name={group} />
      <List
        url={api`/groups/${group}/offsets`}
        columns={offsetColumns}
        rowKey={(row) => `${row.topic} ${row.partition}`}
        empty={<Empty title={t.noOffsets} />}
      />
    </>
  );
}

/** The partitions of each topic, one topic on a line. */
export function TopicPartitions({ topics }: { topics: { topic: string; partitions: number[] }[] }) {
  if (topics.length === 0) return "–";
  return (
    <>
      {topics.map(({ topic, partitions }) => (
        <div key={topic}>
          <TopicLink topic={topic} /> <span class="muted">{formatRanges(partitions)}</span>
        </div>
      ))}
    </>
  );
}

const memberColumns: Column<MemberRow>[] = [
  { title: t.client, sort: "client_id", cell: (member) => <Visible text={member.client_id} /> },
  { title: t.host, sort: "host", isMinor: true, cell: (member) => <Visible text={member.host.replace(/^\//, "")} /> },
  {
    title: t.memberId,
    sort: "member_id",
    isMinor: true,
    cell: ({ member_id, instance_id }) => (
      <small class="muted">
        <Visible text={instance_id === null ? member_id : `${member_id} (${instance_id})`} />
      </small>
    ),
  },
  { title: t.assignment, sort: "partitions", cell: (member) => <TopicPartitions topics={member.assignment} /> },
  { title: t.lag, hint: t.lagHint, sort: "lag", isNumber: true, cell: (member) => formatNumber(member.lag) },
];

export function MembersTab({ group }: { group: string }) {
  return (
    <List
      url={api`/groups/${group}/members`}
      columns={memberColumns}
      rowKey={(member) => member.member_id}
      empty={<Empty title={t.noMembers} icon="groups" />}
    />
  );
}
