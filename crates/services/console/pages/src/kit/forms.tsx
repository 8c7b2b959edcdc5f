// Forms and their inputs. Each input takes `value` and `onChange`; other attributes go to the element.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button } from "./controls";
import { Icon } from "./Icon";
import { ErrorNotice, refreshAll } from "./load";
import { common } from "./texts";

interface Input<T> {
  value: T;
  onChange: (value: T) => void;
  required?: boolean;
  disabled?: boolean;
  autofocus?: boolean;
  placeholder?: string;
  /** The name of an input that stands in no `Field`. */
  "aria-label"?: string;
  "aria-invalid"?: boolean;
  "aria-describedby"?: string;
}

/** One input with its name above it and a hint below it. */
export function Field({
  label,
  hint,
  children,
}: {
  label: ComponentChildren;
  hint?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <div class="field">
      {/* biome-ignore lint/a11y/noLabelWithoutControl: the child is the control */}
      <label>
        <span>{label}</span>
        {children}
      </label>
      {hint && <small class="muted">{hint}</small>}
    </div>
  );
}

type TextProps = Input<string> & {
  type?: "text" | "password" | "datetime-local";
  list?: string;
  pattern?: string;
  autocomplete?: string;
  onBlur?: () => void;
};

export function TextInput({ onChange, type = "text", ...rest }: TextProps) {
  // The types of Preact want one literal `type` for each element.
  return (
    <input
      type={type as "text"}
      step={type === "datetime-local" ? 1 : undefined}
      autocomplete="off"
      spellcheck={false}
      {...rest}
      onInput={(event) => onChange(event.currentTarget.value)}
    />
  );
}

/** An empty input is null. */
export function NumberInput({
  value,
  onChange,
  ...rest
}: Input<number | null> & { min?: number; max?: number; step?: number | "any" }) {
  const read = (input: HTMLInputElement) => onChange(input.value === "" ? null : input.valueAsNumber);
  // Writing the value back while the user types would remove a lone minus sign or a final decimal point.
  const show = (input: HTMLInputElement | null) => {
    if (input && !Object.is(input.valueAsNumber, value ?? Number.NaN)) input.value = String(value ?? "");
  };
  return <input type="number" ref={show} {...rest} onInput={(event) => read(event.currentTarget)} />;
}

export function TextArea({ onChange, rows = 5, ...rest }: Input<string> & { rows?: number }) {
  return <textarea rows={rows} spellcheck={false} {...rest} onInput={(event) => onChange(event.currentTarget.value)} />;
}

export function Select<T extends string>({
  onChange,
  options,
  ...rest
}: Input<T> & { options: readonly (readonly [value: T, title: string])[] }) {
  return (
    <select {...rest} onChange={(event) => onChange(event.currentTarget.value as T)}>
      {options.map(([value, title]) => (
        <option key={value} value={value}>
          {title}
        </option>
      ))}
    </select>
  );
}

export function Checkbox({ label, value, onChange, disabled }: Input<boolean> & { label: ComponentChildren }) {
  return (
    <label class="checkbox">
      <input
        type="checkbox"
        checked={value}
        disabled={disabled}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      {label}
    </label>
  );
}

/** A search input that calls `onChange` when the user pauses. */
export function SearchBox({ value, onChange, placeholder = common.search }: Input<string>) {
  const [draft, setDraft] = useState<string>();
  const latest = useRef(onChange);
  latest.current = onChange;
  // An ordinary effect ends too late: its timer would put the search into the address of the next page.
  useLayoutEffect(() => {
    if (draft === undefined) return;
    const timer = setTimeout(() => {
      latest.current(draft);
      setDraft((now) => (now === draft ? undefined : now));
    }, 150);
    return () => clearTimeout(timer);
  }, [draft]);
  return (
    <label class="search-box">
      <Icon name="search" />
      <input
        type="search"
        value={draft ?? value}
        placeholder={placeholder}
        aria-label={placeholder}
        onInput={(event) => setDraft(event.currentTarget.value)}
      />
    </label>
  );
}

export interface FormProps {
  /** The text of the button. */
  submit: string;
  /** What it throws appears in the form. After a success the page's data are refreshed. */
  onSubmit: () => Promise<unknown>;
  cancel?: string;
  onCancel?: () => void;
  isDanger?: boolean;
  disabled?: boolean;
  children?: ComponentChildren;
}

export function Form({ submit, onSubmit, cancel = common.cancel, onCancel, isDanger, disabled, children }: FormProps) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  const run = async (event: Event) => {
    event.preventDefault();
    if (isBusy || disabled) return;
    setBusy(true);
    setError(undefined);
    try {
      await onSubmit();
      refreshAll();
    } catch (failure) {
      setError(failure);
    }
    setBusy(false);
  };
  return (
    <form class="stack" onSubmit={run} onInput={() => setError(undefined)}>
      {children}
      {error !== undefined && <ErrorNotice error={error} />}
      <footer class="row">
        {onCancel && <Button onClick={onCancel}>{cancel}</Button>}
        <Button type="submit" kind={isDanger ? "danger" : "primary"} disabled={disabled || isBusy}>
          {submit}
        </Button>
      </footer>
    </form>
  );
}
