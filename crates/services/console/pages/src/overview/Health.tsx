// The cluster's health in words: what is wrong, what to do, and where to look.

import type { Explanation, Finding, Overview } from "../api/cluster";
import { CopyButton, GroupLink, Joined, LinkButton, may, Notice, TopicLink, ui, Visible, withQuery } from "../kit";
import { isOffered } from "../kit/registry";
import { t } from "./texts";

const TONES = { critical: "bad", warning: "warn", info: "info" } as const;

/** The advice is empty if the server explains the finding. */
function words(finding: Finding): [title: string, advice: string, href: string] | undefined {
  const topicsBy = (sort: string) => withQuery(ui`/topics`, { sort, internal: true });
  switch (finding.kind) {
    case "no_controller":
      return [t.noController, "", ui`/brokers`];
    case "controllers_unchecked":
      return [t.controllersUnchecked, "", ui`/brokers`];
    case "voters_missing":
      return [t.votersMissing(finding.voters), "", ui`/brokers`];
    case "voters_behind":
      return [t.votersBehind(finding.voters), "", ui`/brokers`];
    case "controllers_without_vote":
      return [t.withoutVote(finding.controllers), "", ui`/brokers`];
    case "brokers_offline":
      return [t.brokersOffline(finding.brokers), "", ui`/brokers`];
    case "brokers_unreachable":
      return [t.brokersUnreachable(finding.brokers), "", ui`/brokers`];
    case "brokers_without_controller":
      return [t.withoutController(finding.brokers), "", ui`/brokers`];
    case "broker_unreachable_by_peers":
      return [t.linkDown(finding.peers, finding.broker), "", ui`/brokers/${finding.broker}`];
    case "address_shared":
      return [t.addressShared(finding.brokers, finding.address), "", ui`/brokers`];
    case "partitions_offline":
      return [t.offline(finding.count), "", topicsBy("-offline_partitions")];
    case "partition_leaders_unreachable":
      return [t.leadersUnreachable(finding.count), "", ui`/brokers`];
    case "partitions_under_min_isr":
      return [t.underMinIsr(finding.count), "", topicsBy("-under_replicated_partitions")];
    case "partitions_under_replicated":
      return [t.underReplicated(finding.count), "", topicsBy("-under_replicated_partitions")];
    case "log_dir_offline":
      return [t.logDirOffline(finding.broker), "", ui`/brokers/${finding.broker}`];
    case "service_failed":
      // These two report their work, not a process that is restarted.
      if (finding.service === "backups") return [t.backupsFail(finding.broker), "", ui`/backups`];
      if (finding.service === "mirrors") return [t.mirrorFails(finding.broker), "", ui`/mirrors`];
      return [t.serviceFailed(finding.service, finding.broker), "", ui`/events`];
    case "tiered_storage_failing":
      return [t.tieringFails(finding.count), "", topicsBy("-upload_lag")];
    case "tiered_storage_loading":
      return [t.tieringLoads(finding.count), "", ui`/topics/${"__remote_log_metadata"}/partitions`];
    case "disk_almost_full":
      return [t.diskFull(finding.broker, Math.round(finding.used_percent)), "", topicsBy("-size")];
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
    default:
      // The nodes raise further kinds, which have only the server's words.
      return undefined;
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

function Explained({ cause, evidence, remedy, command }: Explanation) {
  const rows = [
    [t.cause, cause],
    [t.evidence, evidence],
    [t.remedy, remedy],
  ];
  return (
    <>
      {rows.map(
        ([name, text]) =>
          text && (
            <p key={name}>
              <strong>{name}:</strong> <Visible text={text} />
            </p>
          ),
      )}
      {command && (
        <p>
          <code>{command}</code> <CopyButton text={command} />
        </p>
      )}
    </>
  );
}

export function Health({ overview }: { overview: Overview }) {
  return (
    <div class="stack tight">
      {overview.health === "healthy" && overview.healthy && (
        <Notice tone="good" title={t.healthy}>
          {may("describe") ? t.healthyDetail : t.healthyAsSeen}
        </Notice>
      )}
      {overview.findings.map((finding) => {
        const [title, advice, href] = words(finding) ?? [finding.summary ?? finding.kind, "", ""];
        return (
          <Notice
            key={title}
            tone={TONES[finding.severity]}
            title={title}
            action={href && isOffered(href) ? <LinkButton href={href}>{t.show}</LinkButton> : undefined}
          >
            {advice && <p>{advice}</p>}
            <Explained {...finding} />
            <Examples finding={finding} />
          </Notice>
        );
      })}
    </div>
  );
}
