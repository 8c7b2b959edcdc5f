// All connectors, or how to get Connect.

import {
  api,
  Card,
  type Column,
  common,
  Empty,
  formatNumber,
  formatRate,
  HowToSet,
  LinkButton,
  List,
  Loaded,
  Page,
  Select,
  ui,
  useQuery,
  Visible,
  withQuery,
} from "../kit";
import { type ConnectorRow, useConnect } from "./api";
import { NewConnectorPage } from "./NewConnectorPage";
import { Ago, ConnectorBadges, shortClass, translated } from "./parts";
import { t } from "./texts";

function Name({ row }: { row: ConnectorRow }) {
  return (
    <>
      <a href={ui`/connectors/${row.name}`}>
        <Visible text={row.name} />
      </a>
      {row.error && (
        <div class="minor">
          <small class="bad connector-error">
            <Visible text={row.error} />
          </small>
        </div>
      )}
    </>
  );
}

const columns: Column<ConnectorRow>[] = [
  { title: t.connector, sort: "name", cell: (row) => <Name row={row} /> },
  { title: common.state, sort: "state", cell: (row) => <ConnectorBadges row={row} /> },
  { title: t.kind, sort: "kind", isMinor: true, cell: (row) => translated(t.kinds, row.kind) },
  { title: t.plugin, sort: "class", isMinor: true, cell: (row) => shortClass(row.class) },
  { title: t.tasks, sort: "tasks", isNumber: true, isMinor: true, cell: (row) => formatNumber(row.tasks) },
  {
    title: t.rate,
    hint: t.ownWorkersOnly,
    sort: "records_per_second",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatRate(row.records_per_second),
  },
  {
    title: t.lastProgress,
    hint: t.lastProgressHint,
    sort: "last_progress",
    isMinor: true,
    cell: (row) => <Ago time={row.last_progress} />,
  },
  { title: t.lag, hint: t.lagHint, sort: "lag", isNumber: true, cell: (row) => formatNumber(row.lag) },
  { title: t.errors, hint: t.ownWorkersOnly, sort: "errors", isNumber: true, cell: (row) => formatNumber(row.errors) },
];

export function ConnectorsPage() {
  const load = useConnect();
  const [state, setState] = useQuery("state");
  const [isNew] = useQuery("new");
  if (isNew) return <NewConnectorPage />;
  const create = load.data?.refusal === null && (
    <LinkButton kind="primary" icon="plus" writes href={withQuery(ui`/connectors`, { new: true })}>
      {t.create}
    </LinkButton>
  );
  const states = Object.entries(t.states);
  const filter = (
    <Select aria-label={common.state} value={state} onChange={setState} options={[["", t.allStates], ...states]} />
  );
  const none = (
    <Empty title={t.none} icon="connectors">
      {t.noneHint}
    </Empty>
  );
  return (
    <Page title={t.connectors} hint={t.hint} actions={create}>
      <Loaded load={load}>
        {({ is_configured, refusal }) =>
          is_configured ? (
            <>
              <List
                url={withQuery(api`/connectors`, { state })}
                columns={columns}
                rowKey={(row) => row.name}
                defaultSort="name"
                searchHint={t.search}
                filters={filter}
                empty={state ? <Empty title={common.noMatch} /> : none}
              />
              {refusal && (
                <small class="muted">
                  {t.noChanges} <Visible text={refusal} />
                </small>
              )}
            </>
          ) : (
            <NoConnect />
          )
        }
      </Loaded>
    </Page>
  );
}

function NoConnect() {
  return (
    <Card>
      <Empty title={t.noConnect} icon="connectors">
        {t.noneHint}
      </Empty>
      <HowToSet
        purpose={t.inNode}
        settings={["connect.listeners=http://127.0.0.1:8083"]}
        flag="--connect"
        alone={false}
      />
      <HowToSet
        purpose={t.elsewhere}
        settings={["barnabas.console.connect.url=http://connect-1:8083"]}
        alone="--connect-url http://connect-1:8083"
      />
    </Card>
  );
}
