// Numbered lines of a schema, some of which may be added or removed.

import { useState } from "preact/hooks";
import { Button, Visible } from "../kit";
import { t } from "./texts";

const LINES_AT_FIRST = 2000;

export interface Line {
  text: string;
  /** The line's number in each of the texts, if it is in that text. */
  numbers: (number | undefined)[];
  change?: "added" | "removed";
}

export function Lines({ label, lines }: { label: string; lines: Line[] }) {
  const [count, setCount] = useState(LINES_AT_FIRST);
  return (
    <figure class="lines mono" aria-label={label}>
      {lines.slice(0, count).map(({ text, numbers, change }, index) => {
        const Tag = change === "added" ? "ins" : change === "removed" ? "del" : "div";
        return (
          <Tag key={index}>
            {numbers.map((number, side) => (
              <span key={side} class="line-number">
                {number}
              </span>
            ))}
            {text !== "" && <Visible text={text} multiline />}
          </Tag>
        );
      })}
      {lines.length > count && (
        <Button kind="quiet" onClick={() => setCount(count * 5)}>
          {t.showMore}
        </Button>
      )}
    </figure>
  );
}
