// JSON as a tree that opens and closes. Only open branches are drawn, and long ones in parts.

import { useState } from "preact/hooks";
import { Button, formatNumber, Visible } from "../kit";
import type { Json } from "./json";
import { t } from "./texts";

const ENTRIES = 100;
const STRING_LENGTH = 5000;
/** The tree opens by itself until it has about this many rows. */
const OPEN_ROWS = 200;

export function JsonTree({ json }: { json: Json }) {
  return (
    <div class="json mono">
      <Branch json={json} rows={OPEN_ROWS} />
    </div>
  );
}

function Branch({ name, json, rows }: { name?: string; json: Json; rows: number }) {
  const isContainer = "entries" in json;
  const [isOpen, setOpen] = useState(isContainer && (name === undefined || json.entries.length <= rows));
  const [shown, setShown] = useState(isContainer ? ENTRIES : STRING_LENGTH);
  const label = name !== undefined && (
    <span class="json-name">
      <Visible text={name} />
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
          <Visible text={json.kind === "string" ? `"${text}"` : text} multiline />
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
            <Branch key={index} name={entry} json={value} rows={(rows - json.entries.length) / branches} />
          ))}
          {more(json.entries.length)}
        </div>
      )}
    </details>
  );
}
