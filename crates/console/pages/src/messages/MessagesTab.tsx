// The tab Messages: where to read, what to search for, and the list. The address holds all of it.

import { useState } from "preact/hooks";
import {
  Button,
  Checkbox,
  common,
  Empty,
  Field,
  formatRanges,
  formatTime,
  LinkButton,
  Menu,
  NumberInput,
  SearchBox,
  Segments,
  Select,
  setQuery,
  showDialog,
  TextInput,
  type TopicTabProps,
  toast,
  ui,
  useAddress,
  visibleText,
} from "../kit";
import { allMatchesUrl, CONDITIONS, isSearch, type ReadQuery } from "./api";
import { CountDialog } from "./CountDialog";
import { labelOf, offeredFields } from "./fields";
import { MessageList } from "./MessageList";
import { type Reader, useReader } from "./reader";
import { t } from "./texts";

const DETAILS = ["key", "value", "header", "field", "match", "key_format", "value_format", "encoding", "committed"];
const PARAMETERS = ["from", "offset", "time", "partitions", "search", "filter", ...DETAILS];
const FORMATS = ["text", "json", "hex", "msgpack", "int16", "int32", "int64", "float32", "float64"];
const SCHEMA_FORMATS = ["avro", "protobuf", "json_schema"];
const ENCODINGS = [
  "gbk",
  "big5",
  "shift_jis",
  "euc-jp",
  "euc-kr",
  "windows-1250",
  "windows-1251",
  "windows-1252",
  "utf-16le",
  "utf-16be",
];
const HOUR_MS = 3_600_000;

export function MessagesTab({ topic, isCopy }: TopicTabProps) {
  const address = useAddress().searchParams;
  const query: ReadQuery = Object.fromEntries(PARAMETERS.map((name) => [name, address.get(name) || undefined]));
  query.from ??= query.offset ? "offset" : query.time ? "time" : "end";
  const [round, setRound] = useState(0);
  const reader = useReader(topic, query, round);
  const detailCount = DETAILS.filter((name) => query[name]).length;
  const [showsDetails, setShowsDetails] = useState(detailCount > 0);
  const fields = address.get("columns")?.split("\n") ?? [];
  const [showsColumns, setShowsColumns] = useState(false);
  const produce = (
    <LinkButton kind="primary" icon="send" writes href={ui`/topics/${topic}/produce`}>
      {t.sendFirst}
    </LinkButton>
  );
  const downloads = Object.entries(t.downloads).map(([format, title]) => ({
    title,
    onSelect: () => download(reader, format, format === "dump" ? [] : fields),
  }));
  const offered = offeredFields(reader.messages);
  const count = () =>
    showDialog(<CountDialog topic={topic} query={query} fields={[...new Set([...fields, ...offered])]} />);
  return (
    <div class="stack">
      <div class="toolbar message-tools">
        <Position query={query} />
        <Partitions chosen={query.partitions ?? ""} count={reader.start?.partition_count} />
        <SearchBox value={query.search ?? ""} onChange={(search) => setQuery({ search })} placeholder={t.searchHint} />
        <Button icon={showsDetails ? "down" : "right"} kind="quiet" onClick={() => setShowsDetails(!showsDetails)}>
          {detailCount > 0 ? `${t.filters} (${detailCount})` : t.filters}
        </Button>
        <div class="row">
          <Button kind="quiet" icon="refresh" label={t.refresh} onClick={() => setRound(round + 1)} />
          {reader.messages.length > 0 && <Menu title={t.download} items={downloads} />}
        </div>
      </div>
      <div class="toolbar message-condition">
        <Condition key={query.filter} applied={query.filter ?? ""} />
        <Button icon={showsColumns ? "down" : "right"} kind="quiet" onClick={() => setShowsColumns(!showsColumns)}>
          {fields.length > 0 ? `${t.columns} (${fields.length})` : t.columns}
        </Button>
        <Button kind="quiet" onClick={count}>
          {t.count}
        </Button>
      </div>
      {showsColumns && <ColumnChoice chosen={fields} offered={offered} />}
      {showsDetails && <Details query={query} />}
      <MessageList
        reader={reader}
        fields={fields}
        empty={
          <Empty title={t.none} icon="topics" action={!isCopy && produce}>
            {!isCopy && t.noneHint}
          </Empty>
        }
      />
    </div>
  );
}

/** The browser saves the stream, and marks a transfer that breaks off as failed. */
function download({ topic, query, start, messages }: Reader, format: string, fields: string[]) {
  // The server would refuse too, but a browser does not show the reason.
  if (start?.unavailable.length) return toast(t.unavailable(formatRanges(start.unavailable)), "bad");
  const contents = messages.flatMap(({ key, value }) => [key, value]);
  const needsSchemas = format === "dump" || fields.length > 0 || isSearch(query);
  if (needsSchemas && contents.some((part) => part?.doubt || part?.schema?.problem)) toast(t.downloadMayFail, "bad");
  if (format === "dump" && isSearch({ ...query, key: undefined })) toast(t.dumpLacksTombstones, "bad");
  const link = document.createElement("a");
  link.href = allMatchesUrl(topic, { ...query, format, columns: fields.join("\n") });
  link.download = "";
  link.click();
}

/** A half-typed condition is an error, so it applies only when the user says so. */
function Condition({ applied }: { applied: string }) {
  const [text, setText] = useState(applied);
  const apply = (event: Event) => {
    event.preventDefault();
    setQuery({ filter: text.trim() });
  };
  return (
    <form class="row" onSubmit={apply}>
      <TextInput aria-label={t.condition} placeholder={t.conditionExample} value={text} onChange={setText} />
      <Button type="submit" disabled={text.trim() === applied}>
        {t.apply}
      </Button>
    </form>
  );
}

/** The address has one name in each line, because a name can have any other character. */
function ColumnChoice({ chosen, offered }: { chosen: string[]; offered: string[] }) {
  const names = [...new Set([...offered, ...chosen])];
  const choose = (name: string, isOn: boolean) =>
    setQuery({ columns: (isOn ? [...chosen, name] : chosen.filter((other) => other !== name)).join("\n") });
  return (
    <div class="card toolbar">
      {names.length === 0 && <span class="muted">{t.noFields}</span>}
      {names.map((name) => (
        <Checkbox
          key={name}
          label={visibleText(labelOf(name))}
          value={chosen.includes(name)}
          onChange={(isOn) => choose(name, isOn)}
        />
      ))}
    </div>
  );
}

function Position({ query }: { query: ReadQuery }) {
  const choose = (from: string) =>
    setQuery({
      from: from === "end" ? null : from,
      offset: from === "offset" ? 0 : null,
      time: from === "time" ? Math.floor((Date.now() - HOUR_MS) / 1000) * 1000 : null,
    });
  const setTime = (text: string) => Date.parse(text) >= 0 && setQuery({ time: Date.parse(text) });
  const time = formatTime(Number(query.time)).replace(" ", "T");
  return (
    <>
      <Segments label={t.from} value={query.from ?? ""} options={Object.entries(t.starts)} onChange={choose} />
      {query.from === "offset" && <OffsetInput offset={Number(query.offset)} />}
      {query.from === "time" && <TextInput type="datetime-local" aria-label={t.time} value={time} onChange={setTime} />}
    </>
  );
}

/** An empty input stays empty while the list starts at 0. */
function OffsetInput({ offset }: { offset: number }) {
  const [isEmpty, setEmpty] = useState(false);
  const change = (typed: number | null) => {
    setEmpty(typed === null);
    setQuery({ offset: typed ?? 0 });
  };
  return <NumberInput aria-label={common.offset} min={0} value={isEmpty ? null : offset} onChange={change} />;
}

function Partitions({ chosen, count }: { chosen: string; count?: number }) {
  const [known, setKnown] = useState(0);
  if (count !== undefined && count !== known) setKnown(count);
  const numbers = new Set([...Array.from({ length: known }, (_, index) => String(index)), chosen].filter(Boolean));
  const options = [...numbers].map((number) => [number, `${common.partition} ${number}`] as const);
  return (
    <Select
      aria-label={common.partition}
      value={chosen}
      options={[["", t.allPartitions], ...options]}
      onChange={(partitions) => setQuery({ partitions })}
    />
  );
}

function Details({ query }: { query: ReadQuery }) {
  const bound = (name: string) => ({
    value: query[name] ?? "",
    onChange: (value: string) => setQuery({ [name]: value }),
  });
  const formats = [
    ["", t.automatic] as const,
    ...[...FORMATS, ...SCHEMA_FORMATS].map((format) => [format, format] as const),
  ];
  // The address may name an encoding that the list does not have.
  const encodings = [...new Set(["", ...ENCODINGS, query.encoding ?? ""])].map(
    (name) => [name, name || "utf-8"] as const,
  );
  const clear = () => setQuery(Object.fromEntries([...DETAILS, ...CONDITIONS].map((name) => [name, null])));
  return (
    <div class="card stack message-filters">
      <div class="fields">
        <SearchBox {...bound("key")} placeholder={t.inKey} />
        <SearchBox {...bound("value")} placeholder={query.field ? t.inField : t.inValue} />
        <SearchBox {...bound("field")} placeholder={t.field} />
        <SearchBox {...bound("header")} placeholder={t.inHeaders} />
      </div>
      <div class="toolbar">
        <Field label={t.matching}>
          <Select {...bound("match")} options={Object.entries(t.matchings)} />
        </Field>
        <Field label={t.keyFormat}>
          <Select {...bound("key_format")} options={formats} />
        </Field>
        <Field label={t.valueFormat}>
          <Select {...bound("value_format")} options={formats} />
        </Field>
        <Field label={t.encoding}>
          <Select {...bound("encoding")} options={encodings} />
        </Field>
        <Checkbox
          label={t.committed}
          value={query.committed === "true"}
          onChange={(committed) => setQuery({ committed: committed || null })}
        />
        <span class="spacer" />
        <Button kind="quiet" onClick={clear}>
          {t.clear}
        </Button>
      </div>
    </div>
  );
}
