// All Streams applications.

import { StatusBadge } from "../groups/columns";
import {
  api,
  type Column,
  common,
  Empty,
  formatNumber,
  HiddenGroups,
  List,
  mayMissGroups,
  Page,
  ui,
  Visible,
} from "../kit";
import type { ApplicationRow } from "./api";
import { lagColumn, stateColumn } from "./tabs";
import { t } from "./texts";

const count = (title: string, field: "instances" | "active_tasks" | "standby_tasks"): Column<ApplicationRow> => ({
  title,
  sort: field,
  isNumber: true,
  isMinor: true,
  cell: (row) => formatNumber(row[field]),
});

const columns: Column<ApplicationRow>[] = [
  {
    title: t.application,
    sort: "id",
    cell: ({ id }) => (
      <a href={ui`/streams/${id}`}>
        <Visible text={id} />
      </a>
    ),
  },
  { title: t.status, sort: "status", cell: (row) => <StatusBadge status={row.status} /> },
  { title: t.protocol, sort: "protocol", isMinor: true, cell: (row) => row.protocol },
  { title: common.state, sort: "state", isMinor: true, cell: (row) => row.state },
  count(t.instances, "instances"),
  count(t.tasks, "active_tasks"),
  count(t.standbys, "standby_tasks"),
  lagColumn,
  stateColumn,
];

export function ApplicationsPage() {
  const none = mayMissGroups() ? (
    <Empty title={common.noneVisible} icon="streams" />
  ) : (
    <Empty title={t.none} icon="streams" action={<code>barnabas streams-demo word-count</code>}>
      {t.noneHint}
    </Empty>
  );
  return (
    <Page title={t.streams} hint={t.hint}>
      <HiddenGroups />
      <List
        url={api`/streams`}
        isCached
        columns={columns}
        rowKey={(row) => row.id}
        defaultSort="id"
        searchHint={t.search}
        empty={none}
      />
    </Page>
  );
}
