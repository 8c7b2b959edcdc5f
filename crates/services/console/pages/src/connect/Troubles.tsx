// What the states of Connect do not tell: permanent failures, retries, warnings, and a connector without tasks.

import { ActionButton, api, formatAgo, formatTime, Notice, send, toast, Visible } from "../kit";
import type { Connector, Trouble } from "./api";
import { Texts, timeOf } from "./parts";
import { t } from "./texts";

const taskIds = (troubles: Trouble[]) => troubles.flatMap(({ task }) => (task === null ? [] : [task]));

/** One line for each text, with the tasks that have it. */
function linesOf(troubles: Trouble[], textsOf: (trouble: Trouble) => string[]) {
  const found = troubles.flatMap((trouble) => textsOf(trouble).map((text, index) => ({ text, index, trouble })));
  return [...Map.groupBy(found, ({ text }) => text)].map(([text, places]) => {
    const ids = taskIds(places.map(({ trouble }) => trouble));
    return { text: ids.length === 0 ? text : t.ofTasks(ids, text), first: places[0] };
  });
}

export function Troubles({ connector, mayControl }: { connector: Connector; mayControl: boolean }) {
  const { troubled, failed } = connector;
  const hasTrace = ({ task }: Trouble) =>
    task === null ? connector.trace !== null : failed.some(({ id }) => id === task);
  // The trace of a failure has the cause already.
  const retries = Map.groupBy(
    troubled.filter(({ retrying }) => retrying !== null),
    (trouble) => (hasTrace(trouble) ? "" : (trouble.retrying?.cause ?? "")),
  );
  const lines = linesOf(troubled, ({ warnings }) => warnings);
  const acknowledged = linesOf(troubled, ({ acknowledged_warnings }) => acknowledged_warnings);
  return (
    <>
      {troubled.some(({ is_permanent }) => is_permanent) && (
        <Notice tone="bad" title={t.permanent}>
          {t.permanentHint}
        </Notice>
      )}
      {[...retries].map(([cause, troubles]) => (
        <Retry key={cause} cause={cause} troubles={troubles} />
      ))}
      {connector.condition === "NO_TASKS" && lines.length === 0 && <Notice tone="warn" title={t.noTasks} />}
      {connector.warnings > 0 && (
        <Notice tone="warn" title={t.warnings(connector.warnings)}>
          {lines.length === 0 && t.warningsHidden}
          <ul class="steps">
            {lines.map(({ text, first }) => {
              const id = first?.trouble.warning_ids[first.index];
              return (
                <li key={text}>
                  <Visible text={text} multiline />
                  {mayControl && id !== undefined && <Acknowledge name={connector.name} id={id} text={text} />}
                </li>
              );
            })}
          </ul>
        </Notice>
      )}
      {acknowledged.length > 0 && (
        <Notice title={t.acknowledged(acknowledged.length)}>
          <Texts texts={acknowledged.map(({ text }) => text)} />
        </Notice>
      )}
    </>
  );
}

function Acknowledge({ name, id, text }: { name: string; id: string; text: string }) {
  const acknowledge = (ongoing: boolean) => async () => {
    await send("POST", api`/connectors/${name}/actions`, { action: "acknowledge", ids: [id], ongoing });
    toast(ongoing ? t.acknowledgedOngoing : t.acknowledgedUntilWorse);
  };
  const hasCount = /Count so far: \d+\.$/.test(text);
  return (
    <div>
      <ActionButton action={acknowledge(false)}>{t.acknowledge}</ActionButton>{" "}
      {hasCount && <ActionButton action={acknowledge(true)}>{t.acknowledgeOngoing}</ActionButton>}
    </div>
  );
}

function Retry({ cause, troubles }: { cause: string; troubles: Trouble[] }) {
  const since = timeOf(troubles.map(({ retrying }) => retrying?.since ?? "").sort()[0]);
  return (
    <Notice tone="warn" title={t.retryingSince(taskIds(troubles), formatTime(since), formatAgo(since))}>
      {cause !== "" && <Visible text={cause} multiline />}
    </Notice>
  );
}
