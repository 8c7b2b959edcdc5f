// The columns of a table of topics.

import type { TopicRow } from "../api/cluster";
import { Badge, type Column, common, formatBytes, formatNumber, formatRate, TopicLink } from "../kit";
import { t } from "./texts";

export function TopicBadges({ topic }: { topic: TopicRow }) {
  const { internal, mirror, offline_partitions, under_replicated_partitions, remote_failure } = topic;
  return (
    <>
      {(internal || topic.service) && <Badge>{t.internal}</Badge>}
      {mirror !== null && (
        <Badge tone="info" title={t.copyOf(mirror)}>
          {t.copy}
        </Badge>
      )}
      {offline_partitions > 0 && <Badge tone="bad">{t.offline(offline_partitions)}</Badge>}
      {under_replicated_partitions > 0 && <Badge tone="warn">{t.underReplicated(under_replicated_partitions)}</Badge>}
      {remote_failure !== null && <Badge tone="warn">{t.storeFails}</Badge>}
    </>
  );
}

export const topicColumns = {
  name: {
    title: common.topic,
    sort: "name",
    cell: (topic) => (
      <span class="row">
        <TopicLink topic={topic.name} />
        <TopicBadges topic={topic} />
      </span>
    ),
  },
  partitions: {
    title: common.partitions,
    sort: "partitions",
    isNumber: true,
    isMinor: true,
    cell: (topic) => formatNumber(topic.partitions),
  },
  replicas: {
    title: t.replicas,
    sort: "replication_factor",
    isNumber: true,
    isMinor: true,
    cell: (topic) => topic.replication_factor,
  },
  records: {
    title: t.records,
    hint: t.recordsHint,
    sort: "records",
    isNumber: true,
    cell: (topic) => formatNumber(topic.records),
  },
  size: {
    title: t.size,
    hint: t.sizeHint,
    sort: "size",
    isNumber: true,
    isMinor: true,
    cell: (topic) => formatBytes(topic.size),
  },
  remoteSize: {
    title: t.remoteSize,
    hint: t.remoteSizeHint,
    sort: "remote_size",
    isNumber: true,
    isMinor: true,
    appliesTo: (topic) => topic.remote_size !== null,
    cell: (topic) => formatBytes(topic.remote_size),
  },
  uploadLag: {
    title: t.uploadLag,
    hint: t.uploadLagHint,
    sort: "upload_lag",
    isNumber: true,
    isMinor: true,
    appliesTo: (topic) => topic.upload_lag !== null,
    cell: (topic) => formatBytes(topic.upload_lag),
  },
  rate: {
    title: t.rate,
    hint: t.rateHint,
    sort: "records_per_second",
    isNumber: true,
    isMinor: true,
    cell: (topic) => formatRate(topic.records_per_second),
  },
  groups: {
    title: t.groups,
    sort: "groups",
    isNumber: true,
    isMinor: true,
    cell: (topic) => formatNumber(topic.groups),
  },
  lag: { title: t.lag, hint: t.lagHint, sort: "lag", isNumber: true, cell: (topic) => formatNumber(topic.lag) },
} satisfies Record<string, Column<TopicRow>>;
