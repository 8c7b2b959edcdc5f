// Text that users chose. Control characters, and characters that hide or reorder text, appear as escapes.

import { type ComponentChildren, Fragment } from "preact";
import { withQuery } from "./http";
import { ui } from "./router";
import { common } from "./texts";

/** The joiners U+200C and U+200D stay: scripts and emoji need them. */
const HIDDEN = /((?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}])/u;
const ESCAPES: Record<string, string> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

function escaped(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  const hex = code.toString(16).toUpperCase();
  return ESCAPES[character] ?? (code < 0x100 ? `\\x${hex.padStart(2, "0")}` : `\\u{${hex}}`);
}

/** The same escapes as a plain string, for titles and options. */
export function visibleText(text: string): string {
  return text
    .split(HIDDEN)
    .map((part, index) => (index % 2 === 0 ? part : escaped(part)))
    .join("");
}

/** With `multiline`, line feeds and tabs keep their meaning. */
export function Visible({ text, multiline = false }: { text: string; multiline?: boolean }) {
  if (text === "") return <span class="muted">{common.emptyText}</span>;
  const parts = text.split(HIDDEN).map((part, index) => {
    const isPlain = index % 2 === 0 || (multiline && (part === "\n" || part === "\t"));
    return isPlain ? part : <span class="control">{escaped(part)}</span>;
  });
  return <bdi class="visible">{parts}</bdi>;
}

export function TopicLink({ topic }: { topic: string }) {
  return (
    <a href={ui`/topics/${topic}`}>
      <Visible text={topic} />
    </a>
  );
}

export function GroupLink({ group }: { group: string }) {
  return (
    <a href={ui`/groups/${group}`}>
      <Visible text={group} />
    </a>
  );
}

/** Without a version, it leads to the latest one. Without children, it shows the subject. */
export function SchemaLink({
  subject,
  version,
  children,
}: {
  subject: string;
  version?: number | null;
  children?: ComponentChildren;
}) {
  return <a href={withQuery(ui`/schemas/${subject}`, { version })}>{children ?? <Visible text={subject} />}</a>;
}

/** Items with commas between them. */
export function Joined<T extends string | number>({
  items,
  each,
}: {
  items: T[];
  each: (item: T) => ComponentChildren;
}) {
  return (
    <>
      {items.map((item, index) => (
        <Fragment key={item}>
          {index > 0 && ", "}
          {each(item)}
        </Fragment>
      ))}
    </>
  );
}

/** An unknown broker is a dash. */
export function BrokerLink({ broker }: { broker: number | null }) {
  return broker === null ? "–" : <a href={ui`/brokers/${broker}`}>{broker}</a>;
}
