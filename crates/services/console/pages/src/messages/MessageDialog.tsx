// One whole message. From a list, it leads to the previous and the next one.

import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import {
  Button,
  CopyButton,
  Dialog,
  Facts,
  formatBytes,
  formatTime,
  LinkButton,
  Loaded,
  messageOf,
  Notice,
  Segments,
  showDialog,
  Table,
  toast,
  ui,
  visibleText,
  withQuery,
} from "../kit";
import {
  type Content,
  decodingOf,
  type Message,
  type MessageProps,
  matchIn,
  messageUrl,
  placeOf,
  save,
  wholeMessage,
} from "./api";
import { JsonTree } from "./JsonTree";
import { parseJson } from "./json";
import { FormatBadge, Marked } from "./Preview";
import { editMessage, ResendDialog } from "./ResendDialogs";
import type { Reader } from "./reader";
import { SchemaOf } from "./schemas";
import { t } from "./texts";

const JSON_FORMATS = ["json", "msgpack", "internal", "avro", "protobuf", "json_schema"];
const TEXT_LENGTH = 20_000;

export function linkTo({ topic, message, query }: MessageProps): string {
  const place = { from: "offset", partitions: message.partition, offset: message.offset };
  return location.origin + withQuery(ui`/topics/${topic}/messages`, { ...place, ...decodingOf(query) });
}

interface Props extends MessageProps {
  reader?: Reader;
  /** Whether the user may write to this topic, if that is known. */
  mayProduce?: boolean;
  /** Takes the place of the buttons that send the message again. */
  resendButton?: ComponentChildren;
}

export function MessageDialog({ topic, query, message: first, reader, mayProduce = true, resendButton }: Props) {
  const [message, setMessage] = useState(first);
  const props = { topic, query, message };
  const fileName = `${topic}-${message.partition}-${message.offset}.json`;
  return (
    <Dialog title={t.messageAt(message.partition, message.offset)} isWide>
      {reader && <Steps reader={reader} message={message} onChange={setMessage} />}
      {message.transaction && <Notice tone="warn">{t.transactionHints[message.transaction]}</Notice>}
      <Facts
        facts={[
          [message.is_append_time ? t.appendTime : t.createTime, formatTime(message.timestamp, { withMs: true })],
          [t.compression, message.compression],
          [
            message.is_transactional ? t.transactionalProducer : t.producer,
            message.producer_id < 0 ? "–" : message.producer_id,
          ],
        ]}
      />
      <Parts key={placeOf(message)} {...props} />
      <footer class="row">
        <CopyButton text={linkTo(props)}>{t.copyLink}</CopyButton>
        <Button icon="download" onClick={() => save(messageUrl(topic, message), topic, decodingOf(query), fileName)}>
          {t.downloadMessage}
        </Button>
        {mayProduce && resendButton === undefined && (
          <Button writes onClick={() => editMessage(props)}>
            {t.edit}
          </Button>
        )}
        {resendButton ?? (
          <Button icon="send" writes onClick={() => showDialog(<ResendDialog {...props} />)}>
            {t.resend}
          </Button>
        )}
      </footer>
    </Dialog>
  );
}

/** Moves through the rows of the list, also with the arrow keys. After the last row, it loads more. */
function Steps({ reader, message, onChange }: { reader: Reader; message: Message; onChange: (to: Message) => void }) {
  const [isLoading, setLoading] = useState(false);
  const neighbour = (step: number) => {
    const index = reader.messages.findIndex((listed) => placeOf(listed) === placeOf(message));
    return index < 0 ? undefined : reader.messages[index + step];
  };
  const go = async (step: number) => {
    if (isLoading) return;
    if (step > 0 && !neighbour(step) && reader.hasMore) {
      setLoading(true);
      await reader.run();
      setLoading(false);
      if (reader.error !== undefined) toast(messageOf(reader.error), "bad");
    }
    const next = neighbour(step);
    if (next) onChange(next);
  };
  useEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (step && !event.altKey && !event.ctrlKey && !event.metaKey && !event.shiftKey) go(step);
    };
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  });
  // A running reader may add rows at any time.
  const canGrow = reader.isRunning || reader.hasMore;
  return (
    <div class="row">
      <Button disabled={!neighbour(-1) && !reader.isLive} onClick={() => go(-1)}>
        {t.previous}
      </Button>
      <Button disabled={isLoading || (!neighbour(1) && (reader.isLive || !canGrow))} onClick={() => go(1)}>
        {t.next}
      </Button>
    </div>
  );
}

function Parts(props: MessageProps) {
  const { topic, message: listed } = props;
  const [whole, setWhole] = useState<{ data?: Message; error?: unknown }>(listed.is_cut ? {} : { data: listed });
  useEffect(() => {
    if (!listed.is_cut) return;
    wholeMessage(props).then(
      (data) => setWhole({ data }),
      (error: unknown) => setWhole({ error }),
    );
  }, []);
  const part = (message: Message, name: "key" | "value") => ({
    content: message[name],
    url: withQuery(messageUrl(topic, listed), { bytes: name }),
    found: matchIn(listed, name)?.text,
    isLong: Boolean(listed[name]?.is_cut),
  });
  return (
    <Loaded load={{ ...whole, isLoading: whole.error === undefined }}>
      {(message) =>
        message.problem ? (
          <Notice tone="warn">{message.problem}</Notice>
        ) : (
          <>
            <Part title={t.key} missing={t.noKey} {...part(message, "key")} />
            <Part title={t.value} missing={t.tombstoneHint} {...part(message, "value")} />
            {message.headers.length > 0 && <Headers message={message} found={matchIn(listed, "header")?.text} />}
          </>
        )
      }
    </Loaded>
  );
}

function Headers({ message, found }: { message: Message; found?: string }) {
  return (
    <Table
      rows={message.headers.slice(0, 1000).map((header, index) => ({ ...header, index }))}
      rowKey={(header) => header.index}
      columns={[
        { title: t.header, cell: (header) => <Marked text={header.name} found={found} /> },
        {
          title: t.value,
          cell: ({ value }) => (value ? <LongText text={value.text} found={found} /> : <span class="muted">null</span>),
        },
        { title: t.format, cell: ({ value }) => value?.format, isMinor: true },
      ]}
    />
  );
}

interface PartProps {
  title: string;
  content: Content | null;
  url: string;
  missing: string;
  /** What a search has found. */
  found?: string;
  isLong: boolean;
}

function Part({ title, content, url, missing, found, isLong }: PartProps) {
  // A large tree has closed branches, which could hide the match.
  const showsMatch = isLong && found !== undefined && content?.text.includes(found);
  const [view, setView] = useState<"tree" | "text">(showsMatch ? "text" : "tree");
  const section = useRef<HTMLElement>(null);
  useEffect(() => {
    if (showsMatch) section.current?.querySelector("mark")?.scrollIntoView({ block: "center" });
  }, []);
  const json = useMemo(() => content && JSON_FORMATS.includes(content.format) && parseJson(content.text), [content]);
  const views = [
    ["tree", t.tree],
    ["text", t.text],
  ] as const;
  return (
    <section ref={section} class="message-part" aria-label={title}>
      <div class="row">
        <h3>{title}</h3>
        {content ? (
          <>
            <FormatBadge content={content} />
            <span class="muted">{formatBytes(content.size)}</span>
            <span class="spacer" />
            {json && <Segments label={t.view} value={view} options={views} onChange={setView} />}
            <CopyButton text={content.text} />
            <LinkButton kind="quiet" icon="download" label={t.downloadBytes} href={url} download="" />
          </>
        ) : (
          <span class="muted">{missing}</span>
        )}
      </div>
      {content?.schema && <SchemaOf schema={content.schema} />}
      {content?.doubt && <Notice tone="warn">{visibleText(content.doubt)}</Notice>}
      {json && view === "tree" ? (
        <JsonTree json={json} found={found} />
      ) : (
        content && (
          <pre>
            <LongText text={content.text} found={found} isHex={content.format === "hex"} />
          </pre>
        )
      )}
    </section>
  );
}

function LongText({ text, isHex, found }: { text: string; isHex?: boolean; found?: string }) {
  const [length, setLength] = useState(TEXT_LENGTH + (found ? Math.max(text.indexOf(found), 0) : 0));
  const shown = text.slice(0, length);
  return (
    <>
      <Marked text={isHex ? hexDump(shown) : shown} found={found} multiline />
      {text.length > length && (
        <Button kind="quiet" onClick={() => setLength(length * 5)}>
          {t.showMore}
        </Button>
      )}
    </>
  );
}

/** Sixteen bytes in a line, with their position and their ASCII letters. */
function hexDump(hex: string): string {
  const line = (digits: string, index: number) => {
    const pairs = digits.match(/../g) ?? [];
    const letters = pairs.map((pair) =>
      pair >= "20" && pair < "7f" ? String.fromCharCode(Number.parseInt(pair, 16)) : ".",
    );
    return `${(index * 16).toString(16).padStart(6, "0")}  ${pairs.join(" ").padEnd(47)}  ${letters.join("")}`;
  };
  return (hex.match(/.{1,32}/g) ?? []).map(line).join("\n");
}
