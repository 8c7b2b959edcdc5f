// The tab Messages: where to read, what to search for, and the list. The address holds all of it.

import { useEffect, useRef, useState } from "preact/hooks";
import {
  Button,
  Checkbox,
  common,
  Dialog,
  Empty,
  LinkButton,
  Menu,
  NumberInput,
  Segments,
  Select,
  setQuery,
  showDialog,
  type TopicTabProps,
  ui,
  useAddress,
  visibleText,
} from "../kit";
import { allMatches, CONDITIONS, DECODING, type ReadQuery } from "./api";
import { CountDialog } from "./CountDialog";
import { DownloadDialog } from "./DownloadDialog";
import { FormatsDialog } from "./FormatsDialog";
import { labelOf, offeredFields } from "./fields";
import { MessageList } from "./MessageList";
import { type Reader, useReader } from "./reader";
import { SearchBar } from "./SearchBar";
import { TimeInput } from "./TimeInput";
import { t } from "./texts";

const FORMATS = [...DECODING, "committed"];
const PARAMETERS = ["from", "offset", "time", "until", "partitions", "match", ...CONDITIONS, ...FORMATS];
const HOUR_MS = 3_600_000;

export function MessagesTab({ topic, isCopy, operations, partitionCount, changes }: TopicTabProps) {
  const mayProduce = !isCopy && operations.includes("write");
  const address = useAddress().searchParams;
  const query: ReadQuery = Object.fromEntries(PARAMETERS.map((name) => [name, address.get(name) || undefined]));
  query.from ??= query.offset ? "offset" : query.time ? "time" : "end";
  const [round, setRound] = useState(0);
  const reader = useReader(topic, query, round + changes);
  const fields = address.get("columns")?.split("\n") ?? [];
  const readAgain = () => setRound((round) => round + 1);
  const withCount = (title: string, count: number) => (count > 0 ? `${title} (${count})` : title);
  const produce = (
    <LinkButton kind="primary" icon="send" writes href={ui`/topics/${topic}/produce`}>
      {t.sendFirst}
    </LinkButton>
  );
  const applyTyped = useRef((): ReadQuery => ({}));
  const download = (format: string) => {
    const columns = format === "dump" ? "" : fields.join("\n");
    showDialog(
      <DownloadDialog topic={topic} query={allMatches({ ...query, ...applyTyped.current(), format, columns })} />,
    );
  };
  const downloads = Object.entries(t.downloads).map(([format, title]) => ({ title, onSelect: () => download(format) }));
  const count = () => {
    const offered = [...new Set([...fields, ...offeredFields(reader.messages)])];
    showDialog(<CountDialog topic={topic} query={{ ...query, ...applyTyped.current() }} fields={offered} />);
  };
  return (
    <div class="stack">
      <div class="toolbar message-tools">
        <SearchBar query={query} applyTyped={applyTyped} />
        <div class="row">
          <Button
            kind="quiet"
            onClick={() => showDialog(<FormatsDialog topic={topic} query={query} onApplied={readAgain} />)}
          >
            {withCount(t.formats, FORMATS.filter((name) => query[name] && !name.endsWith("_message")).length)}
          </Button>
          <Button kind="quiet" onClick={() => showDialog(<ColumnsDialog reader={reader} />)}>
            {withCount(t.columns, fields.length)}
          </Button>
          <Button kind="quiet" onClick={count}>
            {t.count}
          </Button>
          <Button kind="quiet" icon="refresh" label={t.refresh} onClick={readAgain} />
          {reader.messages.length > 0 && <Menu title={t.download} items={downloads} />}
        </div>
      </div>
      <div class="toolbar">
        <Position query={query} />
        <Partitions chosen={query.partitions ?? ""} count={partitionCount} />
      </div>
      <MessageList
        reader={reader}
        fields={fields}
        mayProduce={mayProduce}
        empty={
          <Empty title={t.none} icon="topics" action={mayProduce && produce}>
            {mayProduce && t.noneHint}
          </Empty>
        }
      />
    </div>
  );
}

/** The address has one name in each line, because a name can have any other character. */
function ColumnsDialog({ reader }: { reader: Reader }) {
  const chosen = useAddress().searchParams.get("columns")?.split("\n") ?? [];
  // The list may not have loaded yet.
  const [, redraw] = useState({});
  useEffect(() => {
    const timer = reader.isRunning ? setTimeout(() => redraw({}), 200) : undefined;
    return () => clearTimeout(timer);
  });
  const names = [...new Set([...offeredFields(reader.messages), ...chosen])];
  const choose = (name: string, isOn: boolean) =>
    setQuery({ columns: (isOn ? [...chosen, name] : chosen.filter((other) => other !== name)).join("\n") });
  return (
    <Dialog title={t.columns}>
      <div class="toolbar">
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
    </Dialog>
  );
}

function Position({ query }: { query: ReadQuery }) {
  const second = (ms: number) => Math.floor(ms / 1000) * 1000;
  const choose = (from: string) =>
    setQuery({
      from: from === "end" ? null : from,
      offset: from === "offset" ? 0 : null,
      time: from === "time" ? Math.max(second(Number(query.until ?? Date.now()) - HOUR_MS), 0) : null,
      until: from === "live" ? null : query.until,
    });
  const addEnd = () => setQuery({ until: Math.max(second(Date.now()) + 1000, Number(query.time ?? 0)) });
  return (
    <>
      <Segments label={t.from} value={query.from ?? ""} options={Object.entries(t.starts)} onChange={choose} />
      {query.from === "offset" && <OffsetInput offset={Number(query.offset)} />}
      {query.from === "time" && (
        <TimeInput label={t.time} ms={Number(query.time)} onChange={(time) => setQuery({ time })} />
      )}
      {query.until ? (
        <div class="row end-time">
          <span class="muted">{t.until}</span>
          <TimeInput label={t.endTime} ms={Number(query.until)} onChange={(until) => setQuery({ until })} />
          <Button kind="quiet" icon="close" label={t.removeEndTime} onClick={() => setQuery({ until: null })} />
        </div>
      ) : (
        query.from !== "live" && (
          <Button kind="quiet" icon="plus" onClick={addEnd}>
            {t.endTime}
          </Button>
        )
      )}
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

function Partitions({ chosen, count }: { chosen: string; count: number }) {
  const numbers = new Set([...Array.from({ length: count }, (_, index) => String(index)), chosen].filter(Boolean));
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
