// Counts all matches of a list, in total or by fields and time. Closing the dialog stops the count.

import { useEffect, useMemo, useState } from "preact/hooks";
import {
  Button,
  Chart,
  type Column,
  common,
  Dialog,
  ErrorNotice,
  Field,
  formatNumber,
  formatTime,
  localTimeInput,
  Progress,
  Select,
  type Series,
  Table,
  Visible,
  visibleText,
  zoneName,
} from "../kit";
import { allMatches, decodingOf, type Group, type ReadQuery, sampleOf } from "./api";
import { DoubtNotices, useCount } from "./counting";
import { cellText, labelOf, offeredFields } from "./fields";
import { type Json, parseJson } from "./json";
import { t } from "./texts";

const ROWS = 100;
const VALUE_LENGTH = 200;
const FIELDS_MAX = 10;
/** The chart has one more colour, for the rest. */
const SERIES_MAX = 5;

export function CountDialog({ topic, query, fields }: { topic: string; query: ReadQuery; fields: string[] }) {
  const [chosen, setChosen] = useState<string[]>([]);
  const [bucket, setBucket] = useState("");
  const [offered, setOffered] = useState(fields);
  useEffect(() => {
    if (fields.length > 0) return;
    // The list may not have loaded yet. If the topic cannot be read, the count shows why.
    const running = new AbortController();
    sampleOf(topic, running.signal, { ...decodingOf(query), outline: "true" })
      .then(offeredFields)
      .then(setOffered, () => {});
    return () => running.abort();
  }, [topic, fields]);
  const select = (name: string, index: number) => {
    const names = ["_key", "_partition", ...offered].filter((other) => other === name || !chosen.includes(other));
    return (
      <Field key={index} label={index === 0 ? t.groupBy : t.thenBy}>
        <Select
          value={name}
          options={[["", t.noGroups], ...names.map((other) => [other, titleOf(other)] as const)]}
          onChange={(other) => setChosen(chosen.toSpliced(index, 1, other).filter(Boolean))}
        />
      </Field>
    );
  };
  const byTime = bucket ? { bucket_ms: bucket, time_zone: zones() } : {};
  const counting = allMatches({ ...query, format: "count", group_by: chosen.join("\n"), ...byTime });
  return (
    <Dialog title={t.countMatches} isWide>
      <div class="count-choices">
        <Field label={t.byTime}>
          <Select value={bucket} options={[["", t.wholeRange], ...Object.entries(t.buckets)]} onChange={setBucket} />
        </Field>
        {[...chosen, ""].slice(0, FIELDS_MAX).map(select)}
      </div>
      <Counting key={[bucket, ...chosen].join("\n")} topic={topic} query={counting} fields={chosen} />
    </Dialog>
  );
}

function titleOf(name: string): string {
  return name === "_key" ? t.key : name === "_partition" ? common.partition : visibleText(labelOf(name));
}

/** The name of the zone, and its present offset for a server without a database of zones. */
function zones(): string {
  const clock = new Intl.DateTimeFormat("en", { timeZone: zoneName(), timeZoneName: "longOffset" });
  return `${zoneName()},${clock.format().split("GMT")[1] || "+00:00"}`;
}

function Counting({ topic, query, fields }: { topic: string; query: ReadQuery; fields: string[] }) {
  const { count, isComplete, fraction, error, ...start } = useCount(topic, query);
  const [shown, setShown] = useState(ROWS);
  const groups = count?.groups ?? [];
  const bucketMs = Number(query.bucket_ms ?? 0);
  const textOf = useMemo(() => textsAmong(groups.flatMap((group) => valuesOf(group, fields.length))), [count]);
  const series = useMemo(() => (bucketMs > 0 ? seriesOf(groups, fields.length, bucketMs, textOf) : []), [count]);
  if (error !== undefined) return <ErrorNotice error={error} />;
  const time: Column<Group> = { title: t.time, cell: (group) => <time>{formatTime(group.timestamp)}</time> };
  const columns: Column<Group>[] = [
    ...(bucketMs > 0 ? [time] : []),
    ...fields.map((name, index) => ({
      title: titleOf(name),
      cell: (group: Group) => <GroupValue json={valuesOf(group, fields.length)[index]} textOf={textOf} />,
    })),
    { title: t.messages, cell: (group) => formatNumber(group.count), isNumber: true },
  ];
  return (
    <>
      {count && <p>{isComplete ? t.counted(count.count) : t.countedSoFar(count.count)}</p>}
      {!isComplete && <Progress fraction={fraction} label={t.progress} />}
      <DoubtNotices {...start} {...count} />
      {series.length > 0 && <Chart title={t.messages} series={series} hidesLastValues />}
      {groups.length > 0 && (
        <Table
          rows={groups.slice(0, shown)}
          rowKey={(group) => `${group.timestamp} ${group.value}`}
          columns={columns}
        />
      )}
      {groups.length > shown && <Button onClick={() => setShown(shown * 5)}>{t.showMore}</Button>}
    </>
  );
}

function valuesOf({ value = "" }: Group, fieldCount: number): Json[] {
  const json = parseJson(value) ?? { kind: "string", text: value };
  return fieldCount > 1 && "entries" in json ? json.entries.map(([, item]) => item) : [json];
}

function isNull(json: Json): boolean {
  return json.kind === "word" && json.text === "null";
}

type TextOf = (json: Json) => string;

/** A text gets quotes if it would look like another of the values, as "1" and 1 do. */
function textsAmong(values: Json[]): TextOf {
  const others = new Set(values.filter((json) => json.kind !== "string").map(cellText));
  return (json) => {
    const plain = isNull(json) ? t.noValue : cellText(json);
    const text = json.kind === "string" && others.has(plain) ? JSON.stringify(plain) : plain;
    return text.length > VALUE_LENGTH ? `${text.slice(0, VALUE_LENGTH)}…` : text;
  };
}

function GroupValue({ json, textOf }: { json?: Json; textOf: TextOf }) {
  return !json || isNull(json) ? <span class="muted">{t.noValue}</span> : <Visible text={textOf(json)} />;
}

/** A line for each of the most frequent values, and one for the rest. A bucket without messages counts as 0. */
function seriesOf(groups: Group[], fieldCount: number, bucketMs: number, textOf: TextOf): Series[] {
  const timed = groups.filter(({ timestamp = -1 }) => timestamp >= 0 && localTimeInput(timestamp) !== "");
  const times: number[] = [];
  for (const { timestamp = 0 } of timed) {
    const last = times.at(-1) ?? timestamp;
    // A change of the clocks makes a bucket a little longer.
    if (timestamp - last > 1.5 * bucketMs) times.push(last + bucketMs);
    if (timestamp - last > 2.5 * bucketMs) times.push(timestamp - bucketMs);
    if (times.at(-1) !== timestamp) times.push(timestamp);
  }
  const total = (members: Group[] = []) => members.reduce((sum, group) => sum + group.count, 0);
  const line = (name: string, members: Group[]): Series => {
    const byTime = Map.groupBy(members, (group) => group.timestamp);
    return { name, points: times.map((time) => [time, total(byTime.get(time))]) };
  };
  const nameOf = (group?: Group) =>
    group && fieldCount > 0 ? valuesOf(group, fieldCount).map(textOf).join(", ") : t.messages;
  const byValue = [...Map.groupBy(timed, (group) => group.value).values()].sort((a, b) => total(b) - total(a));
  const rest = byValue.length > SERIES_MAX + 1 ? byValue.splice(SERIES_MAX) : [];
  const lines = byValue.map((members) => line(nameOf(members[0]), members));
  return rest.length > 0 ? [...lines, line(t.otherValues(rest.length), rest.flat())] : lines;
}
