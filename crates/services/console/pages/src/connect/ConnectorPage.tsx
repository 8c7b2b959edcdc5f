// One connector: what has failed, its figures, its buttons and its tabs.

import {
  ActionButton,
  api,
  Badge,
  ConfirmDialog,
  common,
  formatNumber,
  formatRate,
  isReadOnly,
  Loaded,
  Menu,
  may,
  messageOf,
  navigate,
  Page,
  type PageProps,
  refreshAll,
  Stat,
  Stats,
  send,
  showDialog,
  Tabs,
  toast,
  ui,
  useLoad,
  visibleText,
} from "../kit";
import { type Connector, useConnect } from "./api";
import { Failures } from "./Failures";
import { ConnectorBadges, shortClass, translated } from "./parts";
import { Troubles } from "./Troubles";
import { ConfigTab, DeadLettersTab, OffsetsTab, TasksTab } from "./tabs";
import { t } from "./texts";

const TABS = [
  { id: "tasks", title: t.tasks, component: TasksTab },
  { id: "config", title: t.config, component: ConfigTab },
  { id: "offsets", title: t.offsets, component: OffsetsTab },
  { id: "dead-letters", title: t.deadLetters, component: DeadLettersTab },
] as const;

export function ConnectorPage({ params: { connector: name = "", tab } }: PageProps) {
  const load = useLoad<Connector>(api`/connectors/${name}`, { refreshMs: 3000 });
  const mayControl = useConnect().data?.refusal === null && !isReadOnly();
  const current = TABS.find((other) => other.id === tab) ?? TABS[0];
  const mayReadConfigs = may("describe_configs") || may("alter");
  // The name of the dead letter topic is a config too.
  const offered = TABS.filter((other) => mayReadConfigs || other.id === "tasks" || other === current);
  const tabs = offered.map((other) => ({ ...other, href: ui`/connectors/${name}/${other.id}` }));
  const badges = load.data && (
    <>
      <ConnectorBadges row={load.data} />
      <Badge title={t.kind}>{translated(t.kinds, load.data.kind)}</Badge>
    </>
  );
  return (
    <Page
      title={name}
      hint={load.data && shortClass(load.data.class)}
      parent={{ title: t.connectors, href: ui`/connectors` }}
      badges={badges}
      actions={load.data && mayControl && <Actions connector={load.data} />}
    >
      <Loaded load={load}>
        {(connector) => (
          <>
            <Figures connector={connector} />
            <Tabs tabs={tabs} current={current.id} />
            {current.id === "tasks" && <Failures connector={connector} />}
            {current.id === "tasks" && <Troubles connector={connector} mayControl={mayControl} />}
            <current.component key={name} connector={connector} mayControl={mayControl} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Figures({ connector }: { connector: Connector }) {
  const { group, failed_tasks, dead_letters } = connector;
  return (
    <Stats>
      <Stat
        label={t.tasks}
        value={formatNumber(connector.tasks)}
        tone={failed_tasks > 0 ? "bad" : undefined}
        detail={failed_tasks > 0 && t.failedTasks(failed_tasks)}
      />
      <Stat label={t.rate} value={formatRate(connector.records_per_second)} />
      {group !== null && (
        <Stat
          label={t.lag}
          value={formatNumber(connector.lag)}
          detail={visibleText(group)}
          href={connector.lag === null ? undefined : ui`/groups/${group}`}
        />
      )}
      <Stat
        label={t.errors}
        value={formatNumber(connector.errors)}
        tone={connector.errors ? "warn" : undefined}
        detail={dead_letters ? t.deadLetterCount(dead_letters) : undefined}
      />
    </Stats>
  );
}

function Actions({ connector: { name, state, own_state } }: { connector: Connector }) {
  const act = async (action: keyof typeof t.asked) => {
    await send("POST", api`/connectors/${name}/actions`, { action });
    toast(t.asked[action]);
  };
  const choose = (action: keyof typeof t.asked) => () =>
    act(action).then(refreshAll, (error: unknown) => toast(messageOf(error), "bad"));
  const isResting = own_state === "PAUSED" || own_state === "STOPPED";
  const items = [
    { title: t.restart, onSelect: choose("restart") },
    { title: t.stop, onSelect: choose("stop") },
  ].filter(() => own_state !== "STOPPED");
  const remove = { title: t.delete, isDanger: true, onSelect: () => showDialog(<DeleteConnector name={name} />) };
  return (
    <>
      {state === "FAILED" && (
        <ActionButton kind="primary" icon="refresh" action={() => act("restart_failed")}>
          {t.restartFailed}
        </ActionButton>
      )}
      <ActionButton action={() => act(isResting ? "resume" : "pause")}>{isResting ? t.resume : t.pause}</ActionButton>
      <Menu title={common.actions} items={[...items, remove]} />
    </>
  );
}

function DeleteConnector({ name }: { name: string }) {
  const remove = async () => {
    await send("DELETE", api`/connectors/${name}`);
    toast(t.deleted(name));
    navigate(ui`/connectors`);
  };
  return (
    <ConfirmDialog title={t.delete} name={name} submit={t.delete} onSubmit={remove}>
      {t.deleteWarning}
    </ConfirmDialog>
  );
}
