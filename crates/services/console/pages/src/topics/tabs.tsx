// The tabs Partitions, Groups and Access of a topic.

import type { AccessList, AccessRow, PartitionRow } from "../api/cluster";
import { groupColumns } from "../groups/columns";
import {
  api,
  Badge,
  BrokerLink,
  type Column,
  common,
  Empty,
  formatBytes,
  formatNumber,
  HiddenGroups,
  LinkButton,
  List,
  Loaded,
  may,
  mayMissGroups,
  Notice,
  type TopicTabProps,
  ui,
  useLoad,
  Visible,
  withQuery,
} from "../kit";
import { t } from "./texts";

function Replica({ broker, partition }: { broker: number; partition: PartitionRow }) {
  if (partition.offline_replicas.includes(broker)) return <Badge tone="bad">{`${broker} · ${t.replicaOffline}`}</Badge>;
  if (!partition.in_sync_replicas.includes(broker)) return <Badge tone="warn">{`${broker} · ${t.outOfSync}`}</Badge>;
  return (
    <Badge tone="good" title={t.inSync}>
      {broker}
    </Badge>
  );
}

const partitionColumns: Column<PartitionRow>[] = [
  { title: common.partition, sort: "partition", cell: (row) => row.partition },
  {
    title: t.leader,
    sort: "leader",
    cell: ({ leader }) => (leader === null ? <Badge tone="bad">{t.noLeader}</Badge> : <BrokerLink broker={leader} />),
  },
  {
    title: t.replicas,
    cell: (partition) => (
      <span class="row">
        {partition.replicas.map((broker) => (
          <Replica key={broker} broker={broker} partition={partition} />
        ))}
      </span>
    ),
  },
  {
    title: t.startOffset,
    sort: "start_offset",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.start_offset),
  },
  {
    title: t.endOffset,
    sort: "end_offset",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.end_offset),
  },
  { title: t.records, hint: t.recordsHint, sort: "records", isNumber: true, cell: (row) => formatNumber(row.records) },
  { title: t.size, sort: "size", isNumber: true, isMinor: true, cell: (row) => formatBytes(row.size) },
];

export function PartitionsTab({ topic }: { topic: string }) {
  return (
    <List
      url={api`/topics/${topic}/partitions`}
      columns={partitionColumns}
      rowKey={(row) => row.partition}
      defaultSort="partition"
    />
  );
}

export function GroupsTab({ topic }: { topic: string }) {
  const { id, status, kind, members, lag, behind } = groupColumns;
  return (
    <>
      <HiddenGroups />
      <List
        url={api`/topics/${topic}/groups`}
        isCached
        columns={[id, status, kind, members, lag, behind]}
        rowKey={(group) => group.id}
        defaultSort="-lag"
        empty={
          mayMissGroups() ? (
            <Empty title={common.noneVisible} icon="groups" />
          ) : (
            <Empty title={t.noGroups} icon="groups">
              {t.noGroupsHint}
            </Empty>
          )
        }
      />
    </>
  );
}

function Pattern({ pattern, pattern_type }: AccessRow) {
  if (pattern_type === "literal" && pattern === "*") return t.allTopics;
  return (
    <>
      <Visible text={pattern} /> {pattern_type === "prefixed" && <Badge>{t.prefix}</Badge>}
    </>
  );
}

const accessColumns: Column<AccessRow>[] = [
  { title: t.principal, sort: "principal", cell: (acl) => <Visible text={acl.principal} /> },
  {
    title: t.permission,
    sort: "permission",
    cell: ({ permission }) => <Badge tone={permission === "allow" ? "good" : "bad"}>{t.permissions[permission]}</Badge>,
  },
  { title: t.operation, sort: "operation", cell: (acl) => acl.operation },
  { title: t.appliesTo, sort: "pattern", isMinor: true, cell: (acl) => <Pattern {...acl} /> },
  { title: t.host, sort: "host", isMinor: true, cell: (acl) => <Visible text={acl.host} /> },
];

export function AccessTab({ topic, operations }: TopicTabProps) {
  const url = api`/topics/${topic}/access`;
  const acls = useLoad<AccessList>(may("describe") ? withQuery(url, { page_size: 1 }) : null, { refreshMs: 0 });
  if (acls.data?.authorizer === false) return <Notice title={t.noAuthorizer}>{t.noAuthorizerHint}</Notice>;
  return (
    <>
      <div class="row">
        <span class="muted">{t.yourRights}</span>
        {operations.map((operation) => (
          <Badge key={operation}>{operation}</Badge>
        ))}
        <span class="spacer" />
        <LinkButton needs={["describe"]} href={ui`/access`}>
          {t.manageAccess}
        </LinkButton>
      </div>
      <Loaded load={acls}>
        {() => (
          <List
            url={url}
            columns={accessColumns}
            rowKey={(acl) => JSON.stringify(acl)}
            empty={
              <Empty title={t.noAcls} icon="access">
                {t.noAclsHint}
              </Empty>
            }
          />
        )}
      </Loaded>
    </>
  );
}
