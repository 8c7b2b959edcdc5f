// One whole message, and the dialog that sends it again.

import { useMemo, useState } from "preact/hooks";
import type { Topic } from "../api/cluster";
import {
  api,
  Badge,
  Button,
  CopyButton,
  common,
  Dialog,
  Facts,
  Field,
  FormDialog,
  formatBytes,
  formatTime,
  LinkButton,
  Loaded,
  Notice,
  NumberInput,
  Segments,
  send,
  showDialog,
  Table,
  TextInput,
  toast,
  ui,
  useLoad,
  Visible,
  visibleText,
  withQuery,
} from "../kit";
import { type Content, type Message, messageUrl, type ReadQuery, type Sent } from "./api";
import { JsonTree } from "./JsonTree";
import { parseJson } from "./json";
import { SchemaOf } from "./schemas";
import { t } from "./texts";

const JSON_FORMATS = ["json", "msgpack", "internal", "avro", "protobuf", "json_schema"];
const TEXT_LENGTH = 20_000;

export interface MessageProps {
  topic: string;
  message: Message;
  query: ReadQuery;
}

function formatsOf({ key_format, value_format, encoding }: ReadQuery): ReadQuery {
  return { key_format, value_format, encoding };
}

export function wholeUrl({ topic, message, query }: MessageProps): string {
  return withQuery(messageUrl(topic, message), { ...formatsOf(query), readable: true });
}

export function linkTo({ topic, message, query }: MessageProps): string {
  const place = { from: "offset", partitions: message.partition, offset: message.offset };
  return location.origin + withQuery(ui`/topics/${topic}/messages`, { ...place, ...formatsOf(query) });
}

export function MessageDialog(props: MessageProps) {
  const { topic, message: listed } = props;
  const whole = useLoad<Message>(listed.is_cut ? wholeUrl(props) : null, { refreshMs: 0 });
  const bytesUrl = (bytes: string) => withQuery(messageUrl(topic, listed), { bytes });
  return (
    <Dialog title={t.messageAt(listed.partition, listed.offset)} isWide>
      <Facts
        facts={[
          [listed.is_append_time ? t.appendTime : t.createTime, formatTime(listed.timestamp, { withMs: true })],
          [t.compression, listed.compression],
          [
            listed.is_transactional ? t.transactionalProducer : t.producer,
            listed.producer_id < 0 ? "–" : listed.producer_id,
          ],
        ]}
      />
      <Loaded load={listed.is_cut ? whole : { data: listed, isLoading: false }}>
        {(message) =>
          message.problem ? (
            <Notice tone="warn">{message.problem}</Notice>
          ) : (
            <>
              <Part title={t.key} content={message.key} url={bytesUrl("key")} missing={t.noKey} />
              <Part title={t.value} content={message.value} url={bytesUrl("value")} missing={t.tombstoneHint} />
              {message.headers.length > 0 && <Headers message={message} />}
            </>
          )
        }
      </Loaded>
      <footer class="row">
        <CopyButton text={linkTo(props)}>{t.copyLink}</CopyButton>
        <LinkButton
          icon="download"
          href={wholeUrl(props)}
          download={`${topic}-${listed.partition}-${listed.offset}.json`}
        >
          {t.downloadMessage}
        </LinkButton>
        <Button icon="send" writes onClick={() => showDialog(<ResendDialog {...props} />)}>
          {t.resend}
        </Button>
      </footer>
    </Dialog>
  );
}

function Headers({ message }: { message: Message }) {
  return (
    <Table
      rows={message.headers.slice(0, 1000).map((header, index) => ({ ...header, index }))}
      rowKey={(header) => header.index}
      columns={[
        { title: t.header, cell: (header) => <Visible text={header.name} /> },
        {
          title: t.value,
          cell: ({ value }) => (value ? <LongText text={value.text} /> : <span class="muted">null</span>),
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
}

function Part({ title, content, url, missing }: PartProps) {
  const [view, setView] = useState<"tree" | "text">("tree");
  const json = useMemo(() => content && JSON_FORMATS.includes(content.format) && parseJson(content.text), [content]);
  const views = [
    ["tree", t.tree],
    ["text", t.text],
  ] as const;
  return (
    <section class="message-part" aria-label={title}>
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
        <JsonTree json={json} />
      ) : (
        content && (
          <pre>
            <LongText text={content.text} isHex={content.format === "hex"} />
          </pre>
        )
      )}
    </section>
  );
}

export function FormatBadge({ content }: { content: Content }) {
  const { subject, version, problem = content.is_fallback ? t.fallback : content.doubt } = content.schema ?? {};
  const title = problem ?? (subject && (version == null ? subject : t.schemaVersion(subject, version)));
  return (
    <Badge tone={problem ? "warn" : "neutral"} title={title && visibleText(title)}>
      {content.format}
    </Badge>
  );
}

function LongText({ text, isHex }: { text: string; isHex?: boolean }) {
  const [length, setLength] = useState(TEXT_LENGTH);
  const shown = text.slice(0, length);
  return (
    <>
      <Visible text={isHex ? hexDump(shown) : shown} multiline />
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

export function ResendDialog({ topic: own, message }: MessageProps) {
  const isCopy = Boolean(useLoad<Topic>(api`/topics/${own}`, { refreshMs: 0 }).data?.mirror);
  const [typed, setTopic] = useState<string>();
  // The messages of a copy can go only to another topic.
  const topic = typed ?? (isCopy ? "" : own);
  const [partition, setPartition] = useState<number | null>(null);
  const resend = async () => {
    const sent = await send<Sent>("POST", `${messageUrl(own, message)}/resend`, { topic: topic.trim(), partition });
    toast(t.sent(sent));
  };
  return (
    <FormDialog title={t.resend} submit={t.send} onSubmit={resend}>
      <p class="muted">{t.resendHint}</p>
      <Field label={common.topic}>
        <TextInput value={topic} onChange={setTopic} required />
      </Field>
      <Field label={common.partition}>
        <NumberInput
          value={partition}
          onChange={setPartition}
          min={0}
          placeholder={topic.trim() === own ? String(message.partition) : t.byKey}
        />
      </Field>
    </FormDialog>
  );
}
