// One topic: its figures, and the tabs that the folders have registered.

import { useState } from "preact/hooks";
import type { Topic } from "../api/cluster";
import {
  api,
  Badge,
  common,
  formatBytes,
  formatDuration,
  formatNumber,
  formatRate,
  LinkButton,
  Loaded,
  Menu,
  Notice,
  type Operation,
  Page,
  type PageProps,
  Stat,
  Stats,
  Tabs,
  ui,
  useLoad,
  Visible,
} from "../kit";
import { topicTabs } from "../kit/registry";
import { topicActions } from "./actions";
import { TopicBadges } from "./columns";
import { OwnerNotice } from "./owners";
import { t } from "./texts";

/** The operation on the topic that a tab needs besides Describe. */
const NEEDS: Record<string, Operation> = { messages: "read", produce: "write", configs: "describe_configs" };

function mayOpen(tab: string, topic: Topic | undefined): boolean {
  const needed = NEEDS[tab];
  return needed === undefined || (topic?.operations.includes(needed) ?? false);
}

export function TopicPage({ params: { topic: name = "", tab } }: PageProps) {
  const load = useLoad<Topic>(api`/topics/${name}`);
  const [changes, setChanges] = useState(0);
  const isCopy = Boolean(load.data?.mirror);
  const offered = topicTabs.filter(({ id }) => !(isCopy && id === "produce") && (id === tab || mayOpen(id, load.data)));
  const current = offered.find(({ id }) => id === tab) ?? offered[0];
  const tabs = offered.map(({ id, title }) => ({ id, title, href: ui`/topics/${name}/${id}` }));
  const badges = load.data && (
    <>
      <TopicBadges topic={load.data} />
      {load.data.cleanup_policy?.includes("compact") && <Badge>{t.compacted}</Badge>}
      {load.data.tiered && <Badge>{t.tiered}</Badge>}
    </>
  );
  const actions = load.data && (
    <Menu title={common.actions} items={topicActions(load.data, () => setChanges((count) => count + 1))} />
  );
  return (
    <Page title={name} parent={{ title: common.topics, href: ui`/topics` }} badges={badges} actions={actions}>
      <Loaded load={load}>
        {(topic) => (
          <>
            {topic.mirror !== null && (
              <Notice
                title={t.copyOf(topic.mirror)}
                action={<LinkButton href={ui`/mirrors`}>{t.showMirrors}</LinkButton>}
              >
                {t.copyHint}
              </Notice>
            )}
            {topic.owner && <OwnerNotice owner={topic.owner} tone="info" />}
            {topic.remote_failure !== null && (
              <Notice tone="warn" title={t.storeFailsTitle}>
                <Visible text={topic.remote_failure} />
              </Notice>
            )}
            <Figures topic={topic} />
            {topic.remote_size !== null && <TieredFigures topic={topic} />}
            <Tabs tabs={tabs} current={current?.id ?? ""} />
            {current && (
              <current.component
                key={name}
                topic={name}
                isCopy={isCopy}
                operations={topic.operations}
                partitionCount={topic.partitions}
                changes={changes}
              />
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function retentionOf({ cleanup_policy, retention_ms, retention_bytes }: Topic) {
  if (cleanup_policy === "compact") return { value: t.forever, detail: t.lastOfKey };
  const detail = retention_bytes !== null && retention_bytes >= 0 && t.atMost(formatBytes(retention_bytes));
  return { value: retention_ms === -1 ? t.forever : formatDuration(retention_ms), detail };
}

function Figures({ topic }: { topic: Topic }) {
  const tab = (id: string) => (mayOpen(id, topic) ? ui`/topics/${topic.name}/${id}` : undefined);
  return (
    <Stats>
      <Stat label={t.records} value={formatNumber(topic.records)} detail={formatBytes(topic.size)} />
      <Stat label={t.rate} value={formatRate(topic.records_per_second)} detail={t.rateHint} />
      <Stat
        label={common.partitions}
        value={formatNumber(topic.partitions)}
        detail={t.replicasEach(topic.replication_factor)}
        href={tab("partitions")}
      />
      <Stat
        label={t.lag}
        value={formatNumber(topic.lag)}
        detail={topic.groups !== null && t.groupCount(topic.groups)}
        href={tab("groups")}
      />
      <Stat label={t.retention} {...retentionOf(topic)} href={tab("configs")} />
    </Stats>
  );
}

function TieredFigures({ topic }: { topic: Topic }) {
  const localMs = topic.local_retention_ms;
  const kept = localMs !== null && localMs >= 0 && t.keptLocally(formatDuration(localMs));
  return (
    <Stats>
      <Stat label={t.localSize} value={formatBytes(topic.size)} detail={kept || t.sizeHint} />
      <Stat label={t.remoteSize} value={formatBytes(topic.remote_size)} detail={t.remoteSizeHint} />
      <Stat label={t.uploadLag} value={formatBytes(topic.upload_lag)} detail={t.uploadLagHint} />
    </Stats>
  );
}
