// The search through pages, topics, groups, Streams applications, subjects, connectors, brokers, transactions and users.
// The key `/` opens it.

import { useLayoutEffect, useState } from "preact/hooks";
import type { SearchResult } from "../api/cluster";
import {
  api,
  closeDialog,
  common,
  Dialog,
  Empty,
  ErrorNotice,
  Icon,
  type IconName,
  navigate,
  showDialog,
  ui,
  useLoad,
  Visible,
  withQuery,
} from "../kit";
import { offeredEntries } from "../kit/registry";
import { pageAddress } from "../kit/router";
import { t } from "./texts";

interface Hit {
  name: string;
  detail: string;
  icon: IconName;
  href: string;
}

function hitOf({ kind, name, detail }: SearchResult["items"][number]): Hit {
  const places: Record<typeof kind, [IconName, string]> = {
    topic: ["topics", ui`/topics/${name}`],
    group: ["groups", ui`/groups/${name}`],
    application: ["streams", ui`/streams/${name}`],
    subject: ["schemas", ui`/schemas/${name}`],
    connector: ["connectors", ui`/connectors/${name}`],
    broker: ["brokers", ui`/brokers/${name}`],
    transaction: ["transactions", withQuery(ui`/transactions/all`, { search: name })],
    user: ["access", withQuery(ui`/access`, { search: name })],
  };
  const [icon, href] = places[kind];
  return { name: kind === "broker" ? `${name} (${detail})` : name, detail: t.kinds[kind], icon, href };
}

function pagesNamed(words: string): Hit[] {
  return offeredEntries()
    .filter(({ title, path }) => `${title} ${path}`.toLowerCase().includes(words.toLowerCase()))
    .map(({ title, icon, path }) => ({ name: title, detail: t.kinds.page, icon, href: pageAddress(path) }));
}

export function SearchButton() {
  useLayoutEffect(() => {
    const openOnSlash = (event: KeyboardEvent) => {
      const isTyping = event.target instanceof Element && event.target.closest("input, textarea, select, dialog");
      if (event.key !== "/" || event.metaKey || isTyping) return;
      event.preventDefault();
      showDialog(<Search />);
    };
    addEventListener("keydown", openOnSlash);
    return () => removeEventListener("keydown", openOnSlash);
  }, []);
  return (
    <button type="button" class="search-all" onClick={() => showDialog(<Search />)}>
      <Icon name="search" />
      {t.searchAll}
      <kbd class="minor">/</kbd>
    </button>
  );
}

function Search() {
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState(0);
  // Enter before the answer has come opens the first hit of that answer, not of the one before.
  const [isEntered, setEntered] = useState(false);
  const words = text.trim();
  const load = useLoad<SearchResult>(words === "" ? null : withQuery(api`/search`, { q: words }), { refreshMs: 3000 });
  const hits = [...(load.data?.items.map(hitOf) ?? []), ...pagesNamed(words)];
  const current = Math.min(chosen, hits.length - 1);
  const href = hits[current]?.href;
  useLayoutEffect(() => {
    if (!isEntered || load.isLoading || href === undefined) return;
    closeDialog();
    navigate(href);
  }, [isEntered, load.isLoading, href]);
  const onKey = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (step === undefined || event.isComposing) return;
    event.preventDefault();
    const next = (current + step + hits.length) % hits.length || 0;
    setEntered(step === 0);
    setChosen(next);
    document.getElementById(`hit-${next}`)?.scrollIntoView({ block: "nearest" });
  };
  const onInput = (input: HTMLInputElement) => {
    setText(input.value);
    setChosen(0);
    setEntered(false);
  };
  return (
    <Dialog title={t.searchAll}>
      <input
        type="text"
        role="combobox"
        aria-label={t.searchAll}
        aria-expanded
        aria-controls="hits"
        aria-activedescendant={`hit-${current}`}
        placeholder={t.searchHint}
        value={text}
        onInput={(event) => onInput(event.currentTarget)}
        onKeyDown={onKey}
      />
      {load.error !== undefined && <ErrorNotice error={load.error} />}
      <div id="hits" class="results" role="listbox" aria-label={t.searchAll}>
        {hits.map((hit, index) => (
          <a
            key={hit.href}
            id={`hit-${index}`}
            role="option"
            aria-selected={index === current}
            href={hit.href}
            onClick={closeDialog}
          >
            <Icon name={hit.icon} />
            <Visible text={hit.name} />
            <small class="muted">{hit.detail}</small>
          </a>
        ))}
      </div>
      {hits.length === 0 && !load.isLoading && <Empty title={common.noMatch} />}
    </Dialog>
  );
}
