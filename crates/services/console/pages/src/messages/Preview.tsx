// A key or a value in one line, and the marks on what a search has found.

import { Badge, Visible, visibleText } from "../kit";
import { type Content, type Excerpt, type Message, matchIn } from "./api";
import { t } from "./texts";

export const PREVIEW_LENGTH = 200;
/** The column of keys is narrow, so less text may stand before a match. */
const BEFORE_KEY_MATCH = 12;
const MARKS_MAX = 100;

export function FormatBadge({ content }: { content: Content }) {
  const { subject, version, problem = content.is_fallback ? t.fallback : content.doubt } = content.schema ?? {};
  const title = problem ?? (subject && (version == null ? subject : t.schemaVersion(subject, version)));
  return (
    <Badge tone={problem ? "warn" : "neutral"} title={title && visibleText(title)}>
      {content.schema?.is_chosen && content.schema.problem ? t.noFit : content.format}
    </Badge>
  );
}

/** Unlike `Visible`, it shows nothing for an empty text. */
function Piece({ text, multiline }: { text: string; multiline?: boolean }) {
  return text === "" ? null : <Visible text={text} multiline={multiline} />;
}

/** A text in which each occurrence of `found` is marked. */
export function Marked({ text, found, multiline }: { text: string; found?: string; multiline?: boolean }) {
  if (!found || !text.includes(found)) return <Visible text={text} multiline={multiline} />;
  const pieces = text.split(found);
  const marked = pieces.splice(0, Math.min(pieces.length - 1, MARKS_MAX));
  return (
    <>
      {marked.map((piece) => (
        <>
          <Piece text={piece} multiline={multiline} />
          <mark>
            <Piece text={found} multiline={multiline} />
          </mark>
        </>
      ))}
      <Piece text={pieces.join(found)} multiline={multiline} />
    </>
  );
}

function oneLine(json: string): string {
  return json.replace(/\s*\n\s*/g, " ");
}

/** JSON in one line, with letters in place of their escapes. */
function readable(json: string): string {
  const letter = (whole: string, hex?: string) => (hex ? String.fromCharCode(Number.parseInt(hex, 16)) : whole);
  return oneLine(json).replace(/\\\\|\\u([0-9a-fA-F]{4})/g, letter);
}

function Around({ match, isJson }: { match: Excerpt; isJson?: boolean }) {
  const shown = (text: string) => <Piece text={isJson ? oneLine(text) : text} />;
  const before = match.part === "value" ? match.before : [...match.before].slice(-BEFORE_KEY_MATCH).join("");
  return (
    <span class="mono">
      <span class="before">
        {(match.is_cut_before || before !== match.before) && "…"}
        {shown(before)}
      </span>
      <mark>{shown(match.text)}</mark>
      {shown(match.after)}
      {match.is_cut_after && "…"}
    </span>
  );
}

function Preview({ content, match }: { content: Content; match?: Excerpt }) {
  const isJson = content.format === "json";
  const text = isJson ? readable(content.text) : content.text;
  return (
    <>
      {(content.is_fallback || content.schema || !["text", "json", "internal"].includes(content.format)) && (
        <FormatBadge content={content} />
      )}
      {match ? (
        <Around match={match} isJson={isJson} />
      ) : (
        <span class="mono">
          <Visible text={text.slice(0, PREVIEW_LENGTH)} />
          {(content.is_cut || text.length > PREVIEW_LENGTH) && "…"}
        </span>
      )}
    </>
  );
}

export function KeyPreview({ message }: { message: Message }) {
  if (!message.key) return <span class="muted">–</span>;
  return (
    <span class="preview key-preview">
      <Preview content={message.key} match={matchIn(message, "key")} />
    </span>
  );
}

/** A list has no column of headers, so a match in one stands before the value. */
export function ValuePreview({ message }: { message: Message }) {
  const inHeader = matchIn(message, "header");
  return (
    <span class="preview value-preview">
      {message.transaction && (
        <Badge tone="warn" title={t.transactionHints[message.transaction]}>
          {t.transactions[message.transaction]}
        </Badge>
      )}
      {inHeader && (
        <span class="preview header-match" title={t.header}>
          <Around match={inHeader} />
        </span>
      )}
      {message.value ? (
        <Preview content={message.value} match={matchIn(message, "value")} />
      ) : (
        <Badge tone={message.problem ? "warn" : "neutral"}>{message.problem ? t.notShown : t.tombstone}</Badge>
      )}
    </span>
  );
}
