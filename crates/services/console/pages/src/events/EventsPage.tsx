// The recent events of the cluster, as its brokers have logged them.

import { api, Badge, type Column, Empty, formatTime, List, Page, Visible } from "../kit";
import { t } from "./texts";

interface ClusterEvent {
  sequence: number;
  time_ms: number;
  nodes: number[];
  kind: string;
  text: string;
}

/** The other kinds are warnings. */
const TONES: Record<string, "good" | "bad" | "neutral"> = {
  topic_created: "neutral",
  topic_deleted: "neutral",
  partitions_added: "neutral",
  config_changed: "neutral",
  acl_changed: "neutral",
  user_changed: "neutral",
  cluster_changed: "neutral",
  member_joined: "neutral",
  member_left: "neutral",
  group_rebalanced: "neutral",
  group_deleted: "neutral",
  offsets_changed: "neutral",
  records_deleted: "neutral",
  retention_deleted: "neutral",
  broker_unfenced: "good",
  broker_recovered: "good",
  peer_reachable: "good",
  isr_expanded: "good",
  node_resumed: "good",
  disk_freed: "good",
  broker_stopped: "neutral",
  leaders_moved: "neutral",
  balancer: "neutral",
  partitions_offline: "bad",
  unclean_election: "bad",
  log_directory_failed: "bad",
  disk_full: "bad",
  committed_records_truncated: "bad",
  service_failed: "bad",
};

const NAMES: Record<string, string> = t.kinds;

const COLUMNS: Column<ClusterEvent>[] = [
  { title: t.time, sort: "time_ms", cell: (event) => <span class="whole">{formatTime(event.time_ms)}</span> },
  {
    title: t.kind,
    sort: "kind",
    cell: ({ kind }) => <Badge tone={TONES[kind] ?? "warn"}>{NAMES[kind] ?? kind}</Badge>,
  },
  { title: t.nodes, cell: (event) => event.nodes.join(", ") },
  { title: t.what, cell: (event) => <Visible text={event.text} /> },
];

export function EventsPage() {
  return (
    <Page title={t.title} hint={t.hint}>
      <List
        url={api`/events?all=true`}
        columns={COLUMNS}
        rowKey={(event) => `${event.nodes[0]}-${event.sequence}`}
        defaultSort="-time_ms"
        refreshMs={2000}
        empty={<Empty title={t.quiet} icon="good" />}
      />
    </Page>
  );
}
