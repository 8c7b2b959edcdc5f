// The cluster's health in words: what is wrong, what to do, and where to look.

import type { Finding, Overview } from "../api/cluster";
import { formatBytes, GroupLink, Joined, LinkButton, Notice, TopicLink, ui, Visible, withQuery } from "../kit";
import { t } from "./texts";

const TONES = { critical: "bad", warning: "warn", info: "info" } as const;

function words(finding: Finding): [title: string, advice: string, href: string] {
  const topicsBy = (sort: string) => withQuery(ui`/topics`, { sort, internal: true });
  switch (finding.kind) {
    case "no_controller":
      return [t.noController, t.noControllerAdvice, ui`/brokers`];
    case "controllers_unchecked":
      return [t.controllersUnchecked, finding.reason, ui`/brokers`];
    case "voters_missing":
      return [t.votersMissing(finding.voters), t.votersMissingAdvice, ui`/brokers`];
    case "voters_behind":
      return [t.votersBehind(finding.voters), t.votersBehindAdvice, ui`/brokers`];
    case "controllers_without_vote":
      return [t.withoutVote(finding.controllers), t.withoutVoteAdvice, ui`/brokers`];
    case "brokers_offline":
      return [t.brokersOffline(finding.brokers), t.brokersOfflineAdvice, ui`/brokers`];
    case "brokers_unreachable":
      return [t.brokersUnreachable(finding.brokers), t.brokersUnreachableAdvice, ui`/brokers`];
    case "brokers_without_controller":
      return [t.withoutController(finding.brokers), t.withoutControllerAdvice, ui`/brokers`];
    case "broker_unreachable_by_peers":
      return [
        t.linkDown(finding.peers, finding.broker),
        t.linkDownAdvice(finding.reason),
        ui`/brokers/${finding.broker}`,
      ];
    case "address_shared":
      return [t.addressShared(finding.brokers, finding.address), t.addressSharedAdvice, ui`/brokers`];
    case "partitions_offline":
      return [t.offline(finding.count), t.offlineAdvice, topicsBy("-offline_partitions")];
    case "partition_leaders_unreachable":
      return [t.leadersUnreachable(finding.count), t.leadersUnreachableAdvice, ui`/brokers`];
    case "partitions_under_min_isr":
      return [t.underMinIsr(finding.count), t.underMinIsrAdvice, topicsBy("-under_replicated_partitions")];
    case "partitions_under_replicated":
      return [t.underReplicated(finding.count), t.underReplicatedAdvice, topicsBy("-under_replicated_partitions")];
    case "log_dir_offline":
      return [t.logDirOffline(finding.broker), t.logDirOfflineAdvice, ui`/brokers/${finding.broker}`];
    case "service_failed":
      // These two report their work, not a process that is restarted.
      if (finding.service === "backups") return [t.backupsFail(finding.broker), finding.reason, ui`/backups`];
      if (finding.service === "mirrors") return [t.mirrorFails(finding.broker), finding.reason, ui`/mirrors`];
      return [t.serviceFailed(finding.service, finding.broker), t.serviceFailedAdvice(finding.reason), ui`/events`];
    case "tiered_storage_failing":
      return [t.tieringFails(finding.count), t.tieringFailsAdvice(finding.reason), topicsBy("-upload_lag")];
    case "tiered_storage_loading":
      return [t.tieringLoads(finding.count), t.tieringLoadsAdvice, ui`/topics/${"__remote_log_metadata"}/partitions`];
    case "disk_almost_full":
      return [
        t.diskFull(finding.broker, Math.round(finding.used_percent)),
        t.diskFullAdvice(formatBytes(finding.usable_bytes)),
        topicsBy("-size"),
      ];
    case "leaders_not_preferred":
      return [t.notPreferred(finding.count), t.notPreferredAdvice, ui`/balancing`];
    case "brokers_uneven":
      return [t.uneven, t.unevenAdvice(finding.fewest, finding.most), ui`/balancing`];
    case "brokers_in_maintenance":
      return [
        t.inMaintenance(finding.brokers),
        finding.offline.length > 0 ? t.downAdvice : t.inMaintenanceAdvice,
        ui`/balancing`,
      ];
    case "balancer_working":
      return [t.balancerWorking, t.balancerWorkingAdvice(finding.count), ui`/balancing`];
    case "groups_lagging":
      return [t.groupsLagging(finding.count), t.groupsLaggingAdvice, withQuery(ui`/groups`, { status: "lagging" })];
    case "transactions_open_long":
      return [t.openLong(finding.count), t.openLongAdvice, ui`/transactions`];
    case "connectors_failed":
      return [
        t.connectorsFailed(finding.count),
        t.connectorsFailedAdvice,
        withQuery(ui`/connectors`, { state: "FAILED" }),
      ];
    case "connectors_retrying":
      return [t.retrying(finding.count), t.retryingAdvice, withQuery(ui`/connectors`, { state: "RETRYING" })];
    case "connectors_unchecked":
      return [t.connectorsUnchecked, finding.reason, ui`/connectors`];
    case "reassignment_running":
      return [t.moving(finding.count), t.movingAdvice, ui`/reassignment`];
    case "topics_not_replicated":
      return [t.notReplicated(finding.count), t.notReplicatedAdvice, ui`/balancing`];
  }
}

function Examples({ finding }: { finding: Finding }) {
  if ("topics" in finding) return <Joined items={finding.topics} each={(topic) => <TopicLink topic={topic} />} />;
  if ("groups" in finding) return <Joined items={finding.groups} each={(group) => <GroupLink group={group} />} />;
  if ("connectors" in finding)
    return (
      <Joined
        items={finding.connectors}
        each={(name) => (
          <a href={ui`/connectors/${name}`}>
            <Visible text={name} />
          </a>
        )}
      />
    );
  if ("ids" in finding) return <Joined items={finding.ids} each={(id) => <Visible text={id} />} />;
  return "path" in finding ? <Visible text={finding.path} /> : null;
}

export function Health({ overview }: { overview: Overview }) {
  return (
    <div class="stack tight">
      {overview.health === "healthy" && overview.healthy && (
        <Notice tone="good" title={t.healthy}>
          {t.healthyDetail}
        </Notice>
      )}
      {overview.findings.map((finding) => {
        const [title, advice, href] = words(finding);
        return (
          <Notice
            key={title}
            tone={TONES[finding.severity]}
            title={title}
            action={<LinkButton href={href}>{t.show}</LinkButton>}
          >
            <p>{advice}</p>
            <Examples finding={finding} />
          </Notice>
        );
      })}
    </div>
  );
}
