// The transactions that the coordinators know.

import type { TransactionRow } from "../api/cluster";
import { TopicPartitions } from "../groups/tabs";
import {
  api,
  Badge,
  BrokerLink,
  Button,
  type Column,
  ConfirmDialog,
  common,
  Empty,
  formatDuration,
  formatSeconds,
  List,
  Page,
  type PageProps,
  send,
  showDialog,
  Tabs,
  toast,
  ui,
  Visible,
  withQuery,
} from "../kit";
import { Hanging } from "./Hanging";
import { t } from "./texts";

const columns: Column<TransactionRow>[] = [
  { title: t.id, sort: "transactional_id", cell: (row) => <Visible text={row.transactional_id} /> },
  {
    title: common.state,
    sort: "state",
    isMinor: true,
    cell: ({ state }) => <Badge tone={state === "Ongoing" ? "info" : "neutral"}>{state}</Badge>,
  },
  { title: common.partitions, isMinor: true, cell: (row) => <TopicPartitions topics={row.topics} /> },
  { title: t.producer, sort: "producer_id", isNumber: true, isMinor: true, cell: (row) => row.producer_id },
  {
    title: t.coordinator,
    sort: "coordinator",
    isNumber: true,
    isMinor: true,
    cell: (row) => <BrokerLink broker={row.coordinator} />,
  },
  { title: t.openFor, sort: "open_seconds", isNumber: true, cell: (row) => formatSeconds(row.open_seconds) },
  { title: t.timeout, isNumber: true, isMinor: true, cell: (row) => formatDuration(row.timeout_ms) },
  {
    title: "",
    isNumber: true,
    cell: (row) =>
      row.state === "Ongoing" && (
        <Button writes onClick={() => showDialog(<Abort id={row.transactional_id} />)}>
          {t.abort}
        </Button>
      ),
  },
];

export function TransactionsPage({ params: { tab = "open" } }: PageProps) {
  const tabs = (["open", "all", "hanging"] as const).map((id) => ({ id, title: t[id], href: ui`/transactions/${id}` }));
  return (
    <Page title={t.transactions} hint={t.hint}>
      <Tabs tabs={tabs} current={tab} />
      {tab === "hanging" ? (
        <Hanging />
      ) : (
        <List
          key={tab}
          url={withQuery(api`/transactions`, { open: tab === "open" || null })}
          isCached
          columns={columns}
          rowKey={(row) => row.transactional_id}
          empty={<Empty title={tab === "open" ? t.noneOpen : t.none} icon="transactions" />}
        />
      )}
    </Page>
  );
}

function Abort({ id }: { id: string }) {
  const abort = async () => {
    await send("POST", api`/transactions/abort`, { transactional_id: id });
    toast(t.aborted);
  };
  return (
    <ConfirmDialog title={t.abortTransaction} name={id} submit={t.abortTransaction} onSubmit={abort}>
      {t.abortWarning}
    </ConfirmDialog>
  );
}
