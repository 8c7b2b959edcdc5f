// One Streams application: what hinders it, its figures, and its tabs.

import { StatusBadge } from "../groups/columns";
import {
  api,
  Badge,
  formatBytes,
  formatNumber,
  Joined,
  LinkButton,
  Loaded,
  Notice,
  Page,
  type PageProps,
  Stat,
  Stats,
  Tabs,
  ui,
  useLoad,
  Visible,
} from "../kit";
import type { Application } from "./api";
import { Topology } from "./Topology";
import { InstancesTab, StoresTab, TasksTab } from "./tabs";
import { t } from "./texts";

const TOPOLOGY = { id: "topology", title: t.topology, component: Topology };
const TABS = [
  TOPOLOGY,
  { id: "tasks", title: t.tasks, component: TasksTab },
  { id: "instances", title: t.instances, component: InstancesTab },
  { id: "stores", title: t.stores, component: StoresTab },
];

export function ApplicationPage({ params: { application: id = "", tab } }: PageProps) {
  const load = useLoad<Application>(api`/streams/${id}`, { refreshMs: 3000 });
  const current = TABS.find((other) => other.id === tab) ?? TOPOLOGY;
  const tabs = TABS.map((other) => ({ ...other, href: ui`/streams/${id}/${other.id}` }));
  const badges = load.data && (
    <>
      {load.data.instances > 0 && <StatusBadge status={load.data.status} />}
      <Badge>group.protocol={load.data.protocol}</Badge>
    </>
  );
  const group = load.data && (
    <LinkButton icon="groups" href={ui`/groups/${id}`}>
      {t.toGroup}
    </LinkButton>
  );
  return (
    <Page title={id} parent={{ title: t.streams, href: ui`/streams` }} badges={badges} actions={group}>
      <Loaded load={load}>
        {(application) => (
          <>
            <Hindrance application={application} />
            <Figures application={application} />
            <Tabs tabs={tabs} current={current.id} />
            <current.component key={id} application={application} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Hindrance({ application }: { application: Application }) {
  const { missing_topics, instances, unassigned_tasks, state } = application;
  if (missing_topics.length > 0) {
    return (
      <Notice tone="bad" title={t.missing}>
        <p>{t.missingAdvice}</p>
        <Joined items={missing_topics} each={(topic) => <Visible text={topic} />} />
      </Notice>
    );
  }
  if (instances === 0) return <Notice title={t.noInstances}>{t.noInstancesAdvice}</Notice>;
  if (state === "Stable" && unassigned_tasks === 0) return null;
  return (
    <Notice tone="warn" title={unassigned_tasks > 0 ? t.unassigned(unassigned_tasks) : t.rebalancing}>
      {t.rebalancingAdvice}
    </Notice>
  );
}

function Figures({ application }: { application: Application }) {
  const { id, subtopologies, other_stores } = application;
  const stores = subtopologies.reduce((sum, one) => sum + one.stores.length, other_stores.length);
  return (
    <Stats>
      <Stat
        label={t.instances}
        value={formatNumber(application.instances)}
        detail={t.threadCount(application.threads)}
        href={ui`/streams/${id}/instances`}
      />
      <Stat
        label={t.activeTasks}
        value={formatNumber(application.active_tasks)}
        detail={t.standbyCount(application.standby_tasks)}
        href={ui`/streams/${id}/tasks`}
      />
      <Stat label={t.lag} value={formatNumber(application.lag)} detail={t.lagHint} href={ui`/groups/${id}`} />
      <Stat
        label={t.stateSize}
        value={formatBytes(application.state_size)}
        detail={t.storeCount(stores)}
        href={ui`/streams/${id}/stores`}
      />
    </Stats>
  );
}
