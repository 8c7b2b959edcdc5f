// The lines in which two versions of a subject differ.

import { diffArrays } from "diff";
import { useMemo } from "preact/hooks";
import { Badge, Card, Empty, Icon, Loaded } from "../kit";
import type { Subject, Version } from "./api";
import { indented, linesOf } from "./indent";
import { type Line, Lines } from "./Lines";
import { t } from "./texts";
import { useVersion, VersionSelect } from "./versions";

/** Texts that differ in more lines count as wholly replaced, because the search for common lines is quadratic. */
const CHANGES_MAX = 2000;

export function Differences({ subject }: { subject: Subject }) {
  const { versions } = subject;
  const to = useVersion(subject, "to", versions.at(-1));
  const from = useVersion(subject, "from", versions.findLast((number) => number < Number(to.number)) ?? versions[0]);
  if (versions.length < 2)
    return (
      <Card>
        <Empty title={t.oneVersion} icon="schemas" />
      </Card>
    );
  return (
    <>
      <div class="toolbar">
        <VersionSelect label={t.from} choice={from} />
        <Icon name="right" />
        <VersionSelect label={t.to} choice={to} />
      </div>
      <Loaded load={from.load}>
        {(before) => <Loaded load={to.load}>{(after) => <Comparison before={before} after={after} />}</Loaded>}
      </Loaded>
    </>
  );
}

function Comparison({ before, after }: { before: Version; after: Version }) {
  const lines = useMemo(() => compare(wholeText(before), wholeText(after)), [before, after]);
  const count = (change: Line["change"]) => lines.filter((line) => line.change === change).length;
  return (
    <Card>
      <div class="row">
        <Badge tone="good">{t.added(count("added"))}</Badge>
        <Badge tone="bad">{t.removed(count("removed"))}</Badge>
      </div>
      <Lines label={t.differences} lines={lines} />
    </Card>
  );
}

/** Two versions can differ in their references, metadata or rules alone. */
function wholeText({ schema, references, metadata, rule_set }: Version): string[] {
  const parts = { [t.references]: references.length > 0 && references, [t.metadata]: metadata, [t.rules]: rule_set };
  const more = Object.entries(parts).flatMap(([title, value]) =>
    value ? ["", `${title}:`, ...indented(JSON.stringify(value)).split("\n")] : [],
  );
  return [...linesOf(schema), ...more];
}

export function compare(before: string[], after: string[]): Line[] {
  // A field that is added at the end gives the line before it a comma, which is no change.
  const bare = (lines: string[]) => lines.map((line) => line.replace(/,$/, ""));
  const runs = diffArrays(bare(before), bare(after), { maxEditLength: CHANGES_MAX }) ?? [
    { removed: true, added: false, count: before.length },
    { removed: false, added: true, count: after.length },
  ];
  let [old, now] = [0, 0];
  return runs.flatMap(({ added, removed, count }) =>
    Array.from({ length: count }, (): Line => {
      if (removed) return { text: before[old++] ?? "", numbers: [old, undefined], change: "removed" };
      const text = after[now++] ?? "";
      return added ? { text, numbers: [undefined, now], change: "added" } : { text, numbers: [++old, now] };
    }),
  );
}
