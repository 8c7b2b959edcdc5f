// The messages of a reader, with its progress and the buttons that stop it and let it go on.

import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import {
  Badge,
  Button,
  type Column,
  common,
  copyText,
  Empty,
  ErrorNotice,
  formatBytes,
  formatNumber,
  formatRanges,
  formatTime,
  Menu,
  messageOf,
  Notice,
  Progress,
  Spinner,
  showDialog,
  Table,
  toast,
  visibleText,
} from "../kit";
import { isSearch, type Message, type MessageProps, matchIn, placeOf, wholeMessage } from "./api";
import { DoubtNotices } from "./counting";
import { cellText, fieldsOf, labelOf } from "./fields";
import { linkTo, MessageDialog } from "./MessageDialog";
import { KeyPreview, Marked, PREVIEW_LENGTH, ValuePreview } from "./Preview";
import { editMessage, ResendDialog } from "./ResendDialogs";
import type { Reader } from "./reader";
import { t } from "./texts";

interface Props {
  reader: Reader;
  /** The JSON fields that get a column. */
  fields?: string[];
  /** Stands before the menu. */
  extraColumn?: Column<Message>;
  mayProduce?: boolean;
  /** Stands in place of the messages of a topic that has none. */
  empty?: ComponentChildren;
}

export function MessageList({ reader, fields = [], extraColumn, mayProduce, empty }: Props) {
  const { start, error } = reader;
  const messages = useMemo(
    () => [...new Map([...reader.messages, ...reader.early].map((message) => [placeOf(message), message])).values()],
    [reader.messages, reader.early],
  );
  const table = useMemo(() => {
    const all = columns(reader, fields, mayProduce);
    return <Table rows={messages} rowKey={placeOf} columns={extraColumn ? all.toSpliced(-1, 0, extraColumn) : all} />;
  }, [messages, reader, fields.join(), extraColumn, mayProduce]);
  return (
    <div class="stack messages message-list" aria-busy={reader.isRunning && !reader.isLive}>
      {error !== undefined && <ErrorNotice error={error} onRetry={() => reader.run()} />}
      {start && start.unavailable.length > 0 && (
        <Notice tone="warn">{t.unavailable(formatRanges(start.unavailable))}</Notice>
      )}
      {start && (reader.isLive ? <LiveStatus reader={reader} /> : <SearchStatus reader={reader} />)}
      <DoubtNotices {...reader.progress} ends_before_open_transaction={start?.ends_before_open_transaction} />
      {messages.length > 0 ? table : error === undefined && <NoMessages reader={reader} empty={empty} />}
      {reader.hasMore && !reader.isStopped && (
        <div class="row">
          <Button onClick={() => reader.run()}>{reader.query.from === "end" ? t.older : t.newer}</Button>
        </div>
      )}
    </div>
  );
}

function NoMessages({ reader, empty }: { reader: Reader; empty?: ComponentChildren }) {
  if (!reader.start || (reader.isRunning && !reader.isLive)) return <Spinner />;
  // The status and the notices say what is known.
  if (!reader.isLive && !reader.isComplete) return null;
  const isWholeTopic =
    ["end", "beginning"].includes(reader.query.from ?? "") && !reader.query.partitions && !reader.query.until;
  const title = reader.isLive ? t.waiting : isSearch(reader.query) ? common.noMatch : t.noneHere;
  return <div class="table">{isWholeTopic && !isSearch(reader.query) ? empty : <Empty title={title} />}</div>;
}

function StopOrContinue({ reader, stop }: { reader: Reader; stop: string }) {
  return (
    <Button icon={reader.isRunning ? "stop" : "play"} onClick={() => (reader.isRunning ? reader.stop() : reader.run())}>
      {reader.isRunning ? stop : t.goOn}
    </Button>
  );
}

function LiveStatus({ reader }: { reader: Reader }) {
  const { skipped } = reader.progress;
  return (
    <div class="toolbar">
      <Badge tone={reader.isRunning ? "good" : "neutral"}>{reader.isRunning ? t.listening : t.paused}</Badge>
      {skipped > 0 && <span class="warn">{t.skipped(skipped)}</span>}
      <span class="spacer" />
      <StopOrContinue reader={reader} stop={t.pause} />
    </div>
  );
}

function SearchStatus({ reader }: { reader: Reader }) {
  const { progress, isRunning, isStopped } = reader;
  if (!isSearch(reader.query) && !reader.query.until && !isStopped) return null;
  const count = reader.messages.length + reader.dropped;
  return (
    <div class="toolbar search-status">
      <span class="muted">
        {t.searched(formatNumber(count), formatNumber(progress.records), formatBytes(progress.bytes))}
        {reader.isComplete && t.complete}
        {progress.remaining > 0 && t.remaining(formatNumber(progress.remaining))}
        {reader.early.length > 0 && ` ${t.mayBeLate}`}
      </span>
      {progress.remaining > 0 && (
        <Progress fraction={1 - progress.remaining / (reader.start?.remaining ?? 0)} label={t.progress} />
      )}
      {(isRunning || isStopped) && <StopOrContinue reader={reader} stop={t.stop} />}
    </div>
  );
}

async function copyValue(props: MessageProps) {
  try {
    const message = props.message.is_cut ? await wholeMessage(props) : props.message;
    copyText(message.value?.text ?? "");
  } catch (error) {
    toast(messageOf(error), "bad");
  }
}

function FieldCell({ message, name }: { message: Message; name: string }) {
  const json = fieldsOf(message).get(name);
  if (!json)
    return (message.outline ?? message.value)?.is_cut ? (
      <span class="muted" title={t.maybeCut}>
        …
      </span>
    ) : (
      <span class="muted">–</span>
    );
  const text = cellText(json);
  return (
    <span class="preview field-cell">
      <span class="mono">
        <Marked text={text.slice(0, PREVIEW_LENGTH)} found={matchIn(message, "value")?.text} />
        {text.length > PREVIEW_LENGTH && "…"}
      </span>
    </span>
  );
}

function columns(reader: Reader, fields: string[], mayProduce?: boolean): Column<Message>[] {
  const { topic, query } = reader;
  const open = (message: Message) =>
    showDialog(<MessageDialog topic={topic} message={message} query={query} reader={reader} mayProduce={mayProduce} />);
  const value = (message: Message) => (
    <button type="button" class="opens" title={t.open} onClick={() => open(message)}>
      <ValuePreview message={message} />
    </button>
  );
  const menu = (message: Message) => {
    const props = { topic, message, query };
    const items = [
      { title: t.open, onSelect: () => open(message) },
      { title: t.copyValue, onSelect: () => copyValue(props) },
      { title: t.copyLink, onSelect: () => copyText(linkTo(props)) },
      { title: t.edit, onSelect: () => editMessage(props), writes: true },
      { title: t.resend, onSelect: () => showDialog(<ResendDialog {...props} />), writes: true },
    ];
    return <Menu items={items} />;
  };
  return [
    { title: t.time, cell: (message) => <time>{formatTime(message.timestamp, { withMs: true })}</time>, isMinor: true },
    { title: common.partition, cell: (message) => message.partition, isNumber: true, isMinor: true },
    { title: common.offset, cell: (message) => message.offset, isNumber: true },
    { title: t.key, cell: (message) => <KeyPreview message={message} /> },
    ...fields.map((name) => ({
      title: visibleText(labelOf(name)),
      cell: (message: Message) => <FieldCell message={message} name={name} />,
    })),
    { title: t.value, cell: value },
    { title: t.size, cell: (message) => formatBytes(message.value?.size), isNumber: true, isMinor: true },
    { title: "", cell: menu },
  ];
}
