// What an edit changes. The server encodes the draft and reads it again, so this also shows what the encoding does.

import { useMemo } from "preact/hooks";
import { compare } from "../schemas/Differences";
import { linesOf } from "../schemas/indent";
import { type Line, Lines } from "../schemas/Lines";
import type { Content, Message } from "./api";
import type { Draft } from "./draft";
import { t } from "./texts";
import { ServerPreview } from "./UploadPreview";

/** The unchanged lines around a change. */
const CONTEXT_LINES = 2;

interface Props {
  topic: string;
  draft: Draft;
  original: Message;
  onShown: (draft: Draft) => void;
}

export function EditPreview({ original, ...rest }: Props) {
  return (
    <ServerPreview {...rest} title={() => t.changes} failure={t.editFailed}>
      {([edited]) => edited && <Changes before={original} after={edited} />}
    </ServerPreview>
  );
}

function Changes({ before, after }: { before: Message; after: Message }) {
  const parts = useMemo(() => {
    const [old = [], now = []] = [before, after].map(partsOf);
    const labels = [t.key, t.value, t.headers];
    return labels.flatMap((label, at) =>
      old[at]?.bytes === now[at]?.bytes ? [] : [{ label, lines: changedLines(old[at]?.text, now[at]?.text) }],
    );
  }, [before, after]);
  if (parts.length === 0) return <p class="muted">{t.noChanges}</p>;
  return (
    <>
      {parts.map(({ label, lines }) => (
        <div key={label}>
          <span class="muted">{label}</span>
          {lines.length > 0 ? <Lines label={label} lines={lines} /> : <p>{t.otherBytes}</p>}
        </div>
      ))}
    </>
  );
}

/** The key, the value and the headers: as text, and in a form that differs if the bytes do. */
function partsOf({ key, value, headers }: Message): { text?: string; bytes: string }[] {
  const bytesOf = (content: Content | null) =>
    JSON.stringify(content && [content.base64, content.base64 ?? content.text]);
  const listed = (show: (value: Content | null) => string) =>
    headers.map(({ name, value }) => `${name}: ${show(value)}`).join("\n");
  return [
    ...[key, value].map((content) => ({ text: content?.text, bytes: bytesOf(content) })),
    { text: listed((value) => value?.text ?? "null") || undefined, bytes: listed(bytesOf) },
  ];
}

function changedLines(before: string | undefined, after: string | undefined): Line[] {
  if (before === after) return [];
  const [old = [], now = []] = [before, after].map((text) => (text === undefined ? [] : linesOf(text)));
  const lines = compare(old, now);
  const isNearChange = (at: number) =>
    lines.slice(Math.max(at - CONTEXT_LINES, 0), at + CONTEXT_LINES + 1).some((line) => line.change);
  if (lines.some((line) => line.change)) return lines.filter((_, at) => isNearChange(at));
  // The comparison overlooks the layout of JSON, and a comma at the end of a line.
  return [
    { text: before ?? "", numbers: [], change: "removed" },
    { text: after ?? "", numbers: [], change: "added" },
  ];
}
