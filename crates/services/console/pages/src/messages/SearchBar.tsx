// The one input for all conditions of a list. The address has a parameter for each of them.

import { useId, useLayoutEffect, useState } from "preact/hooks";
import { Button, Icon, Select, setQuery } from "../kit";
import type { ReadQuery } from "./api";
import { parseSearch, searchText } from "./search";
import { t } from "./texts";

const PAUSE_MS = 250;
const COMPARISON = /^[\p{L}_][\p{L}\p{N}_.[\]]* (?:[=!<>]=|[<>]) \S/u;

/** `applyTyped` gets a function that applies what is typed, also without Enter, and gives these conditions. */
export function SearchBar({ query, applyTyped }: { query: ReadQuery; applyTyped: { current: () => ReadQuery } }) {
  const helpId = useId();
  const applied = searchText(query);
  // What the user types keeps its spelling, until something else changes the address.
  const [typed, setTyped] = useState<{ text: string; applied: string }>();
  const text = typed?.applied === applied ? typed.text : applied;
  const parsed = parseSearch(text);
  const isPending = searchText(parsed) !== applied;
  // A half-typed condition is an error, so it applies only when the user says so.
  const needsEnter = parsed.filter !== "" && parsed.filter !== query.filter;
  const apply = (text: string) => {
    const conditions = parseSearch(text);
    setTyped({ text, applied: searchText(conditions) });
    setQuery(conditions);
    return conditions;
  };
  applyTyped.current = () => (isPending ? apply(text) : {});
  // An ordinary effect ends too late: its timer would put the search into the address of the next page.
  useLayoutEffect(() => {
    if (!isPending || needsEnter) return;
    const timer = setTimeout(() => apply(text), PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text, isPending, needsEnter]);
  const submit = (event: Event) => {
    event.preventDefault();
    apply(text);
  };
  return (
    <form class="toolbar search-bar" onSubmit={submit}>
      <div class="search-box">
        <Icon name="search" />
        <input
          type="search"
          value={text}
          spellcheck={false}
          placeholder={t.searchExample}
          aria-label={t.searchHint}
          aria-describedby={helpId}
          onInput={(event) => setTyped({ text: event.currentTarget.value, applied })}
        />
        <dl id={helpId} class="search-help">
          {Object.entries(t.searchHelp).map(([example, meaning]) => (
            <>
              <dt class="mono">{example}</dt>
              <dd>{meaning}</dd>
            </>
          ))}
        </dl>
      </div>
      {isPending && needsEnter && (
        <Button type="submit" kind="primary">
          {t.apply}
        </Button>
      )}
      {COMPARISON.test(text) && !parsed.filter && (
        <Button onClick={() => apply(`where:${text}`)}>{t.asCondition}</Button>
      )}
      <Select
        aria-label={t.matching}
        value={query.match === "contains" ? "" : (query.match ?? "")}
        options={Object.entries(t.matchings)}
        onChange={(match) => setQuery({ match })}
      />
    </form>
  );
}
