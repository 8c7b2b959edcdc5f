// The parts of a page that only show something. The classes `row`, `stack`, `columns`, `toolbar`, `muted` and `mono` arrange them.

import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Icon, type IconName } from "./Icon";
import { common } from "./texts";
import { Visible, visibleText } from "./Visible";

export type Tone = "good" | "warn" | "bad" | "info" | "neutral";

interface Parent {
  children?: ComponentChildren;
}

interface PageFrame extends Parent {
  title: string;
  /** One sentence that tells a newcomer what the page shows. */
  hint?: ComponentChildren;
  /** The list that this page belongs to. */
  parent?: { title: string; href: string };
  badges?: ComponentChildren;
  actions?: ComponentChildren;
}

/** The heading of a page, with its content below. It also sets the title of the window. */
export function Page({ title, hint, parent, badges, actions, children }: PageFrame) {
  useEffect(() => {
    document.title = `${visibleText(title)} · Barnabas`;
  }, [title]);
  return (
    <div class="stack">
      <header class="page-head">
        <div>
          {parent && (
            <a class="crumb" href={parent.href}>
              {parent.title}
              <Icon name="right" />
            </a>
          )}
          <div class="row">
            <h1>
              <Visible text={title} />
            </h1>
            {badges}
          </div>
          {hint && <p class="muted">{hint}</p>}
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </div>
  );
}

/** A box with a heading. */
export function Card({
  title,
  actions,
  children,
}: Parent & { title?: ComponentChildren; actions?: ComponentChildren }) {
  return (
    <section class="card stack">
      {(title || actions) && (
        <header class="card-head">
          <h2>{title}</h2>
          <div class="row">{actions}</div>
        </header>
      )}
      {children}
    </section>
  );
}

/** A row of `Stat`s. */
export function Stats({ children }: Parent) {
  return <div class="stats">{children}</div>;
}

interface StatProps {
  label: string;
  value: ComponentChildren;
  detail?: ComponentChildren;
  tone?: Tone;
  href?: string;
}

/** One figure with its name. */
export function Stat({ label, value, detail, tone, href }: StatProps) {
  const Tag = href ? "a" : "div";
  return (
    <Tag class="stat" href={href}>
      <span class="muted">{label}</span>
      <strong class={tone}>{value}</strong>
      {detail && <small class="muted">{detail}</small>}
    </Tag>
  );
}

export function Badge({ tone = "neutral", title, children }: Parent & { tone?: Tone; title?: string }) {
  return (
    <span class={`badge ${tone}`} title={title}>
      {children}
    </span>
  );
}

interface NoticeProps extends Parent {
  tone?: Exclude<Tone, "neutral">;
  title?: ComponentChildren;
  action?: ComponentChildren;
}

/** A coloured message. */
export function Notice({ tone = "info", title, action, children }: NoticeProps) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>
        {title && <strong>{title}</strong>}
        {children && <div>{children}</div>}
      </div>
      {action}
    </div>
  );
}

/** Stands where content is missing, and says how to get some. */
export function Empty({
  title,
  icon,
  action,
  children,
}: Parent & { title: string; icon?: IconName; action?: ComponentChildren }) {
  return (
    <div class="empty">
      {icon && <Icon name={icon} />}
      <strong>{title}</strong>
      {children && <p class="muted">{children}</p>}
      {action}
    </div>
  );
}

export function Spinner() {
  return <div class="spinner" role="status" aria-label={common.loading} />;
}

/** A bar that is filled to `fraction`, between 0 and 1. */
export function Progress({ fraction, label, tone = "info" }: { fraction: number; label: string; tone?: Tone }) {
  return <progress class={tone} value={Number.isFinite(fraction) ? fraction : 0} aria-label={label} />;
}

/** Names with their values. */
export function Facts({ facts }: { facts: [name: string, value: ComponentChildren][] }) {
  return (
    <dl class="facts">
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Tabs are links, so that each has an address. */
export function Tabs({ tabs, current }: { tabs: { id: string; title: string; href: string }[]; current: string }) {
  const bar = useRef<HTMLElement>(null);
  // On a narrow screen the bar scrolls. `scrollIntoView` would also move the page.
  useEffect(() => {
    const reveal = () => {
      const tab = bar.current?.querySelector("[aria-current]")?.getBoundingClientRect();
      if (tab) bar.current?.scrollBy(tab.left + tab.width / 2 - innerWidth / 2, 0);
    };
    reveal();
    addEventListener("resize", reveal);
    return () => removeEventListener("resize", reveal);
  }, [current]);
  return (
    <nav class="tabs" ref={bar}>
      {tabs.map((tab) => (
        <a key={tab.id} href={tab.href} aria-current={tab.id === current ? "page" : undefined}>
          {tab.title}
        </a>
      ))}
    </nav>
  );
}

interface ChoiceProps<T> {
  label: string;
  value: T;
  options: readonly (readonly [value: T, title: string])[];
  onChange: (value: T) => void;
}

/** A few buttons of which one is pressed, such as the range of a chart. */
export function Segments<T extends string>({ label, value, options, onChange }: ChoiceProps<T>) {
  return (
    <fieldset class="segments" aria-label={label}>
      {options.map(([option, title]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {title}
        </button>
      ))}
    </fieldset>
  );
}
