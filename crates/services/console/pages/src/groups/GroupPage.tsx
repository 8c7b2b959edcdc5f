// One group: why it lags, its figures, and the tabs that the folders have registered.

import { useState } from "preact/hooks";
import type { Group } from "../api/cluster";
import {
  api,
  Badge,
  Button,
  ConfirmDialog,
  common,
  Field,
  formatNumber,
  formatRate,
  formatSeconds,
  LinkButton,
  Loaded,
  Menu,
  Notice,
  navigate,
  Page,
  type PageProps,
  Select,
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
import { groupTabs } from "../kit/registry";
import { StatusBadge } from "./columns";
import { LagReasons } from "./LagReasons";
import { useMayOnGroup } from "./permissions";
import { ResetOffsets } from "./ResetOffsets";
import { t } from "./texts";

export function GroupPage({ params: { group: id = "", tab } }: PageProps) {
  const load = useLoad<Group>(api`/groups/${id}`, { refreshMs: 3000 });
  const current = groupTabs.find((other) => other.id === tab) ?? groupTabs[0];
  const tabs = groupTabs.map((other) => ({ ...other, href: ui`/groups/${id}/${other.id}` }));
  const badges = load.data && (
    <>
      <StatusBadge status={load.data.status} />
      <Badge title={t.kind}>{t.kinds[load.data.kind]}</Badge>
    </>
  );
  return (
    <Page
      title={id}
      parent={{ title: t.groups, href: ui`/groups` }}
      badges={badges}
      actions={load.data && <Actions key={id} group={load.data} />}
    >
      <Loaded load={load}>
        {(group) => (
          <>
            <LagReasons group={group} />
            <Figures group={group} />
            <Tabs tabs={tabs} current={current?.id ?? ""} />
            {current && <current.component key={id} group={id} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Figures({ group }: { group: Group }) {
  return (
    <Stats>
      <Stat label={t.lag} value={formatNumber(group.lag)} detail={t.unread} />
      <Stat
        label={t.behind}
        value={formatSeconds(group.lag_seconds)}
        detail={
          group.commit_interval_seconds > 0
            ? t.commitsEvery(formatSeconds(group.commit_interval_seconds))
            : t.behindHint
        }
      />
      <Stat
        label={t.reading}
        value={formatRate(group.read_per_second)}
        detail={group.written_per_second !== null && t.writing(formatRate(group.written_per_second))}
      />
      <Stat
        label={t.members}
        value={formatNumber(group.members)}
        detail={group.state}
        href={ui`/groups/${group.id}/members`}
      />
      <Stat
        label={t.coordinator}
        value={group.coordinator === null ? "–" : `${common.broker} ${group.coordinator}`}
        href={group.coordinator === null ? undefined : ui`/brokers/${group.coordinator}`}
        detail={group.assignor && t.assignor(visibleText(group.assignor))}
      />
    </Stats>
  );
}

function Actions({ group }: { group: Group }) {
  const mayOnGroup = useMayOnGroup(group.id, true);
  const hasOffsets = group.topic_lags.length > 0;
  const deleteOffsets = { title: t.deleteOffsets, onSelect: () => showDialog(<DeleteOffsets group={group} />) };
  const deleteGroup = { title: t.deleteGroup, onSelect: () => showDialog(<DeleteGroup group={group} />) };
  const items = hasOffsets ? [deleteOffsets, deleteGroup] : [deleteGroup];
  return (
    <>
      {(group.kind === "streams" || group.assignor === "stream") && (
        <LinkButton icon="streams" href={ui`/streams/${group.id}`}>
          {t.toApplication}
        </LinkButton>
      )}
      {group.connector !== null && (
        <LinkButton icon="connectors" href={ui`/connectors/${group.connector}`}>
          {t.toConnector}
        </LinkButton>
      )}
      {group.kind === "share" && (
        <LinkButton icon="queues" href={ui`/queues/${group.id}`}>
          {t.toQueue}
        </LinkButton>
      )}
      {mayOnGroup("read") && (
        <Button writes disabled={!hasOffsets} onClick={() => showDialog(<ResetOffsets group={group} />)}>
          {t.reset}
        </Button>
      )}
      {mayOnGroup("delete") && (
        <Menu title={common.actions} items={items.map((item) => ({ ...item, isDanger: true, writes: true }))} />
      )}
    </>
  );
}

function ConnectorWarning({ group: { connector } }: { group: Group }) {
  return connector === null ? null : <Notice tone="bad">{t.ofConnector(visibleText(connector))}</Notice>;
}

function DeleteOffsets({ group }: { group: Group }) {
  const topics = group.topic_lags.map(({ topic }) => topic);
  const [topic, setTopic] = useState(topics[0] ?? "");
  const remove = async () => {
    await send("DELETE", api`/groups/${group.id}/offsets/${topic}`);
    toast(t.offsetsDeleted);
  };
  return (
    <ConfirmDialog title={t.deleteOffsets} submit={common.delete} onSubmit={remove}>
      <Field label={common.topic} hint={t.deleteOffsetsWarning}>
        <Select value={topic} onChange={setTopic} options={topics.map((name) => [name, name])} />
      </Field>
      <ConnectorWarning group={group} />
    </ConfirmDialog>
  );
}

function DeleteGroup({ group }: { group: Group }) {
  const remove = async () => {
    await send("DELETE", api`/groups/${group.id}`);
    toast(t.deleted(group.id));
    navigate(ui`/groups`);
  };
  return (
    <ConfirmDialog title={t.deleteGroup} name={group.id} submit={t.deleteGroup} onSubmit={remove}>
      {group.members ? <Notice tone="warn">{t.stopFirst(group.members)}</Notice> : t.deleteWarning}
      <ConnectorWarning group={group} />
    </ConfirmDialog>
  );
}
