// What the page Balancing, its dialogs and the pages of brokers have in common.

import type { ComponentChildren } from "preact";
import {
  api,
  Badge,
  type Column,
  common,
  Dialog,
  Joined,
  LinkButton,
  Loaded,
  Notice,
  Tabs,
  TopicLink,
  ui,
  useLoad,
  Visible,
} from "../kit";
import { t as reassignment } from "../reassignment/texts";
import type { BrokerStatus, Intent, Status } from "./api";
import { t } from "./texts";

/** Tables of moves show this many. */
export const MOVES_SHOWN = 20;

export function IntentBadge({ intent }: { intent: Intent }) {
  return intent === "active" ? null : <Badge tone="info">{t.intents[intent]}</Badge>;
}

export function isInMaintenance(intent?: Intent): boolean {
  return intent === "maintenance" || intent === "maintenance_until_restart";
}

export function brokerLabel({ id, is_online, rack }: BrokerStatus): string {
  const note = is_online ? rack : t.offline;
  return `${common.broker} ${id}${note ? ` (${note})` : ""}`;
}

export function Sentences({ sentences }: { sentences: string[] }) {
  return (
    <>
      {sentences.map((sentence) => (
        <p key={sentence}>
          <Visible text={sentence} />
        </p>
      ))}
    </>
  );
}

export function TopicLinks({ topics }: { topics: string[] }) {
  const hidden = topics.length - MOVES_SHOWN;
  return (
    <p>
      <Joined items={topics.slice(0, MOVES_SHOWN)} each={(topic) => <TopicLink topic={topic} />} />
      {hidden > 0 && ` ${t.more(hidden)}`}
    </p>
  );
}

export const moveColumns: Column<{ topic: string; partition: number; from: number[] }>[] = [
  { title: common.topic, cell: (move) => <TopicLink topic={move.topic} /> },
  { title: common.partition, isNumber: true, cell: (move) => move.partition },
  { title: t.from, isMinor: true, cell: (move) => move.from.join(", ") },
];

export function NoBalancer({ children }: { children: ComponentChildren }) {
  return (
    <Notice title={t.noBalancer} action={<LinkButton href={ui`/reassignment`}>{t.openReassignment}</LinkButton>}>
      <p>{t.noBalancerReason}</p>
      <p>{children}</p>
    </Notice>
  );
}

interface GateProps {
  title: string;
  /** What to do in a cluster without a balancer. */
  instead: string;
  children: (status: Status) => ComponentChildren;
}

/** Draws the dialog that `children` makes of the status at this moment, or one that says why there is none. */
export function WithBalancer({ title, instead, children }: GateProps) {
  const load = useLoad<Status>(api`/balancer`, { refreshMs: 0 });
  if (load.data?.mode) return <>{children(load.data)}</>;
  return (
    <Dialog title={title}>
      <Loaded load={load}>{() => <NoBalancer>{instead}</NoBalancer>}</Loaded>
    </Dialog>
  );
}

export function BalancingTabs({ current }: { current: "balancing" | "reassignment" }) {
  const tabs = [
    { id: "balancing", title: t.balancer, href: ui`/balancing` },
    { id: "reassignment", title: reassignment.reassignment, href: ui`/reassignment` },
  ];
  return <Tabs tabs={tabs} current={current} />;
}
