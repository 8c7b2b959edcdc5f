// One share group: its figures and its tabs.

import { useMayOnGroup } from "../groups/permissions";
import {
  api,
  formatNumber,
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
} from "../kit";
import type { Queue } from "./api";
import { DeadLettersTab, LettersStat } from "./DeadLetters";
import { SlowestKeyNotice } from "./SlowestKey";
import { ConsumersTab, PartitionsTab } from "./tabs";
import { t } from "./texts";

const TABS = [
  { id: "consumers", title: t.consumers, component: ConsumersTab },
  { id: "partitions", title: t.partitions, component: PartitionsTab },
  { id: "dead-letters", title: t.deadLetters, component: DeadLettersTab },
] as const;

export function QueuePage({ params: { group: id = "", tab } }: PageProps) {
  const load = useLoad<Queue>(api`/queues/${id}`, { refreshMs: 3000 });
  const current = TABS.find((other) => other.id === tab) ?? TABS[0];
  const mayOnGroup = useMayOnGroup(id, load.data !== undefined);
  const offered = TABS.filter(
    (other) => other.id !== "dead-letters" || other === current || mayOnGroup("describe_configs"),
  );
  const tabs = offered.map((other) => ({ ...other, href: ui`/queues/${id}/${other.id}` }));
  const toGroup = (
    <LinkButton icon="groups" href={ui`/groups/${id}`}>
      {t.toGroup}
    </LinkButton>
  );
  return (
    <Page title={id} parent={{ title: t.queues, href: ui`/queues` }} actions={toGroup}>
      <Loaded load={load}>
        {(queue) => (
          <>
            {queue.consumers === 0 && (queue.lag ?? 0) > 0 && <Notice tone="warn" title={t.unserved} />}
            {queue.dead_letter_failure !== null && (
              <Notice tone="warn" title={t.lettersWait(queue.dead_letter_topic ?? "")}>
                {queue.dead_letter_failure}
              </Notice>
            )}
            {queue.slowest_key && <SlowestKeyNotice slowest={queue.slowest_key} />}
            <Stats>
              <Stat label={t.lag} value={formatNumber(queue.lag)} detail={t.lagHint} />
              <Stat label={t.inFlight} value={formatNumber(queue.in_flight)} detail={t.inFlightHint} />
              <Stat label={t.delayed} value={formatNumber(queue.delayed)} detail={t.delayedHint} />
              <Stat label={t.redelivered} value={formatNumber(queue.redelivered)} detail={t.redeliveredHint} />
              <LettersStat letters={queue.dead_letters} href={ui`/queues/${id}/dead-letters`} />
              <Stat label={t.consumers} value={formatNumber(queue.consumers)} detail={queue.state} />
            </Stats>
            {queue.in_flight === null && <p class="muted">{t.noActivity}</p>}
            <Tabs tabs={tabs} current={current.id} />
            <current.component key={id} queue={queue} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
