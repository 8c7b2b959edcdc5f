// A time in milliseconds since 1970, typed in the zone in which the pages show times.

import { useState } from "preact/hooks";
import { localTimeInput, parseLocalTime, TextInput, zoneName } from "../kit";

export function TimeInput({ label, ms, onChange }: { label: string; ms: number; onChange: (ms: number) => void }) {
  // Writing the value back while the user types would garble the year.
  const [draft, setDraft] = useState<string>();
  const change = (text: string) => {
    setDraft(text);
    const typed = parseLocalTime(text);
    if (typed !== undefined && typed >= 0) onChange(typed);
  };
  return (
    <>
      <TextInput
        type="datetime-local"
        aria-label={label}
        value={draft ?? localTimeInput(ms)}
        onChange={change}
        onBlur={() => setDraft(undefined)}
      />
      <span class="muted">{zoneName()}</span>
    </>
  );
}
