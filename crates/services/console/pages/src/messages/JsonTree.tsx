// JSON as a tree that opens and closes. Only open branches are drawn, and long ones in parts.

import { useState } from "preact/hooks";
import { Button, formatNumber } from "../kit";
import type { Json } from "./json";
import { Marked } from "./Preview";
import { t } from "./texts";

const ENTRIES = 100;
const STRING_LENGTH = 5000;
/** The tree opens by itself until it has about this many rows. */
const OPEN_ROWS = 200;

/** `found` is a text to mark. */
export function JsonTree({ json, found }: { json: Json; found?: string }) {
  return (
    <div class="json mono">
      <Branch json={json} rows={OPEN_ROWS} found={found} />
    </div>
  );
}

function Branch({ name, json, rows, found }: { name?: string; json: Json; rows: number; found?: string }) {
  const isContainer = "entries" in json;
  const [isOpen, setOpen] = useState(isContainer && (name === undefined || json.entries.length <= rows));
  const [shown, setShown] = useState(isContainer ? ENTRIES : STRING_LENGTH);
  const label = name !== undefined && (
    <span class="json-name">
      <Marked text={name} found={found} />
      {": "}
    </span>
  );
  const more = (length: number) =>
    length > shown && (
      <Button kind="quiet" onClick={() => setShown(shown * 5)}>
        {t.showMore}
      </Button>
    );
  if (!isContainer) {
    const text = json.text.slice(0, shown);
    return (
      <div class="json-leaf">
        {label}
        <span class={`json-${json.kind}`}>
          <Marked found={found} text={json.kind === "string" ? `"${text}"` : text} multiline />
        </span>
        {more(json.text.length)}
      </div>
    );
  }
  const count = formatNumber(json.entries.length);
  const branches = json.entries.filter(([, value]) => "entries" in value).length;
  return (
    <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {label}
        <span class="muted">{json.kind === "object" ? `{${count}}` : `[${count}]`}</span>
      </summary>
      {isOpen && (
        <div class="json-entries">
          {json.entries.slice(0, shown).map(([entry, value], index) => (
            <Branch
              key={index}
              name={entry}
              json={value}
              rows={(rows - json.entries.length) / branches}
              found={found}
            />
          ))}
          {more(json.entries.length)}
        </div>
      )}
    </details>
  );
}
