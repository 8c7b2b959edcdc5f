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
  get,
  Menu,
  messageOf,
  Notice,
  Progress,
  Spinner,
  showDialog,
  Table,
  toast,
  Visible,
  visibleText,
} from "../kit";
import { type Content, isSearch, type Message, placeOf } from "./api";
import { cellText, fieldsOf, labelOf } from "./fields";
import { FormatBadge, linkTo, MessageDialog, type MessageProps, ResendDialog, wholeUrl } from "./MessageDialog";
import type { Reader } from "./reader";
import { t } from "./texts";

const PREVIEW_LENGTH = 200;

interface Props {
  reader: Reader;
  /** The JSON fields that get a column. */
  fields?: string[];
  /** Stands in place of the messages of a topic that has none. */
  empty?: ComponentChildren;
}

export function MessageList({ reader, fields = [], empty }: Props) {
  const { messages, start, progress, error } = reader;
  const table = useMemo(
    () => <Table rows={messages} rowKey={placeOf} columns={columns(reader, fields)} />,
    [messages, reader, fields.join()],
  );
  const hasMore = !reader.isLive && !reader.isRunning && progress.remaining > 0;
  return (
    <div class="stack messages" aria-busy={reader.isRunning && !reader.isLive}>
      {error !== undefined && <ErrorNotice error={error} onRetry={() => reader.run()} />}
      {start && start.unavailable.length > 0 && (
        <Notice tone="warn">{t.unavailable(formatRanges(start.unavailable))}</Notice>
      )}
      {start && (reader.isLive ? <LiveStatus reader={reader} /> : <SearchStatus reader={reader} />)}
      {messages.length > 0 ? table : error === undefined && <NoMessages reader={reader} empty={empty} />}
      {hasMore && !reader.isStopped && (
        <div class="row">
          <Button onClick={() => reader.run()}>{reader.query.from === "end" ? t.older : t.newer}</Button>
        </div>
      )}
    </div>
  );
}

function NoMessages({ reader, empty }: { reader: Reader; empty?: ComponentChildren }) {
  if (!reader.start || (reader.isRunning && !reader.isLive)) return <Spinner />;
  const isWholeTopic = ["end", "beginning"].includes(reader.query.from ?? "") && !reader.query.partitions;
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
  if (!isSearch(reader.query) && !isStopped) return null;
  const count = reader.messages.length + reader.dropped;
  return (
    <div class="toolbar search-status">
      <span class="muted">
        {t.searched(formatNumber(count), formatNumber(progress.records), formatBytes(progress.bytes))}
        {progress.remaining === 0 ? t.complete : t.remaining(formatNumber(progress.remaining))}
      </span>
      {progress.remaining > 0 && (
        <Progress fraction={1 - progress.remaining / (reader.start?.remaining ?? 0)} label={t.progress} />
      )}
      {(isRunning || isStopped) && <StopOrContinue reader={reader} stop={t.stop} />}
    </div>
  );
}

/** JSON in one line, with letters in place of their escapes. */
function readable(json: string): string {
  const letter = (whole: string, hex?: string) => (hex ? String.fromCharCode(Number.parseInt(hex, 16)) : whole);
  return json.replace(/\s*\n\s*/g, " ").replace(/\\\\|\\u([0-9a-fA-F]{4})/g, letter);
}

function Preview({ content }: { content: Content }) {
  const text = content.format === "json" ? readable(content.text) : content.text;
  const isCut = content.is_cut || text.length > PREVIEW_LENGTH;
  return (
    <span class="preview">
      {(content.is_fallback || content.schema || !["text", "json", "internal"].includes(content.format)) && (
        <FormatBadge content={content} />
      )}
      <span class="mono">
        <Visible text={text.slice(0, PREVIEW_LENGTH)} />
        {isCut && "…"}
      </span>
    </span>
  );
}

async function copyValue(props: MessageProps) {
  try {
    const message = props.message.is_cut ? await get<Message>(wholeUrl(props)) : props.message;
    copyText(message.value?.text ?? "");
  } catch (error) {
    toast(messageOf(error), "bad");
  }
}

function FieldCell({ message, name }: { message: Message; name: string }) {
  const json = fieldsOf(message).get(name);
  if (!json)
    return message.value?.is_cut ? (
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
        <Visible text={text.slice(0, PREVIEW_LENGTH)} />
        {text.length > PREVIEW_LENGTH && "…"}
      </span>
    </span>
  );
}

function columns({ topic, query }: Reader, fields: string[]): Column<Message>[] {
  const open = (message: Message) => showDialog(<MessageDialog topic={topic} message={message} query={query} />);
  const value = (message: Message) => (
    <button type="button" class="opens" title={t.open} onClick={() => open(message)}>
      {message.value ? (
        <Preview content={message.value} />
      ) : (
        <Badge tone={message.problem ? "warn" : "neutral"}>{message.problem ? t.notShown : t.tombstone}</Badge>
      )}
    </button>
  );
  const menu = (message: Message) => {
    const props = { topic, message, query };
    const items = [
      { title: t.open, onSelect: () => open(message) },
      { title: t.copyValue, onSelect: () => copyValue(props) },
      { title: t.copyLink, onSelect: () => copyText(linkTo(props)) },
      { title: t.resend, onSelect: () => showDialog(<ResendDialog {...props} />), writes: true },
    ];
    return <Menu items={items} />;
  };
  return [
    { title: t.time, cell: (message) => <time>{formatTime(message.timestamp, { withMs: true })}</time>, isMinor: true },
    { title: common.partition, cell: (message) => message.partition, isNumber: true, isMinor: true },
    { title: common.offset, cell: (message) => message.offset, isNumber: true },
    { title: t.key, cell: ({ key }) => (key ? <Preview content={key} /> : <span class="muted">–</span>) },
    ...fields.map((name) => ({
      title: visibleText(labelOf(name)),
      cell: (message: Message) => <FieldCell message={message} name={name} />,
    })),
    { title: t.value, cell: value },
    { title: t.size, cell: (message) => formatBytes(message.value?.size), isNumber: true, isMinor: true },
    { title: "", cell: menu },
  ];
}
