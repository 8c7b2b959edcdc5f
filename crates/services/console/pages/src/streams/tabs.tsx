// The tabs Tasks, Instances and Stores of an application.

import { api, Badge, type Column, common, Empty, formatBytes, formatNumber, List, TopicLink, Visible } from "../kit";
import type { Application, InstanceRow, StoreRow, TaskRow } from "./api";
import { t } from "./texts";

interface TabProps {
  application: Application;
}

export const lagColumn: Column<{ lag: number | null }> = {
  title: t.lag,
  hint: t.lagHint,
  sort: "lag",
  isNumber: true,
  cell: (row) => formatNumber(row.lag),
};

export const stateColumn: Column<{ state_size: number | null }> = {
  title: t.stateSize,
  hint: t.stateHint,
  sort: "state_size",
  isNumber: true,
  cell: (row) => formatBytes(row.state_size),
};

const taskColumns: Column<TaskRow>[] = [
  {
    title: t.task,
    hint: t.taskHint,
    sort: "task",
    cell: (row) => (
      <span class="whole">
        <Visible text={row.task} />
      </span>
    ),
  },
  {
    title: t.reads,
    sort: "topics",
    isMinor: true,
    cell: (row) =>
      row.topics.map((topic) => (
        <div key={topic}>
          <TopicLink topic={topic} />
        </div>
      )),
  },
  {
    title: t.activeOn,
    sort: "active",
    cell: ({ active }) => (active === null ? <Badge tone="warn">{t.noInstance}</Badge> : <Visible text={active} />),
  },
  {
    title: t.standbyOn,
    hint: t.standbyHint,
    sort: "standbys",
    isMinor: true,
    cell: ({ standbys }) =>
      standbys.length === 0
        ? "–"
        : standbys.map((name, at) => (
            <div key={at}>
              <Visible text={name} />
            </div>
          )),
  },
  lagColumn,
  stateColumn,
];

export function TasksTab({ application: { id, protocol } }: TabProps) {
  const none = <Empty title={t.noTasks}>{protocol === "classic" && t.onlyWhileStable}</Empty>;
  return (
    <List
      url={api`/streams/${id}/tasks`}
      columns={taskColumns}
      rowKey={(row) => row.task}
      refreshMs={3000}
      empty={none}
    />
  );
}

const taskList = (tasks: string[]) => (tasks.length === 0 ? "–" : <Visible text={tasks.join(", ")} />);

const instanceColumns: Column<InstanceRow>[] = [
  {
    title: t.instance,
    hint: t.instanceHint,
    sort: "instance",
    cell: (row) => (
      <>
        <Visible text={row.instance} />
        <div class="muted minor">
          <small>
            <Visible text={row.process_id} />
          </small>
        </div>
      </>
    ),
  },
  { title: t.host, sort: "host", isMinor: true, cell: (row) => <Visible text={row.host} /> },
  { title: t.threads, sort: "threads", isNumber: true, isMinor: true, cell: (row) => row.threads },
  { title: t.activeTasks, cell: (row) => taskList(row.active_tasks) },
  { title: t.standbys, hint: t.standbyHint, isMinor: true, cell: (row) => taskList(row.standby_tasks) },
  lagColumn,
  { ...stateColumn, isMinor: true },
];

export function InstancesTab({ application: { id } }: TabProps) {
  const none = <Empty title={t.noInstances} icon="streams" />;
  return (
    <List
      url={api`/streams/${id}/instances`}
      columns={instanceColumns}
      rowKey={(row) => row.process_id}
      refreshMs={3000}
      empty={none}
    />
  );
}

const storeColumns: Column<StoreRow>[] = [
  { title: t.store, sort: "store", cell: (row) => <Visible text={row.store} /> },
  {
    title: t.subtopology,
    sort: "subtopology",
    isMinor: true,
    cell: (row) => <Visible text={row.subtopology ?? "–"} />,
  },
  { title: t.kinds.changelog, sort: "changelog", cell: (row) => <TopicLink topic={row.changelog} /> },
  {
    title: common.partitions,
    sort: "partitions",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.partitions),
  },
  { title: t.size, sort: "size", isNumber: true, cell: (row) => formatBytes(row.size) },
];

export function StoresTab({ application: { id } }: TabProps) {
  return (
    <>
      <p class="muted">{t.storesHint}</p>
      <List
        url={api`/streams/${id}/stores`}
        columns={storeColumns}
        rowKey={(row) => row.changelog}
        empty={<Empty title={t.noStores} />}
      />
    </>
  );
}
