// Buttons and menus.

import type { ComponentChildren } from "preact";
import { useId, useRef, useState } from "preact/hooks";
import { messageOf } from "./http";
import { Icon, type IconName } from "./Icon";
import { refreshAll } from "./load";
import { may, type Operation } from "./permissions";
import { isReadOnly } from "./session";
import { common } from "./texts";
import { toast } from "./toasts";

interface Conditions {
  /** The control changes the cluster, so a read-only console hides it. */
  writes?: boolean;
  /** The control is hidden from a user who lacks one of these operations on the cluster. */
  needs?: Operation[];
}

function isOffered({ writes, needs = [] }: Conditions): boolean {
  return !(writes && isReadOnly()) && may(...needs);
}

interface Look extends Conditions {
  kind?: "primary" | "danger" | "quiet";
  icon?: IconName;
  /** The name of a button that shows only an icon. */
  label?: string;
  children?: ComponentChildren;
}

type ButtonProps = Look & { onClick?: () => void; disabled?: boolean; type?: "button" | "submit" };

export function Button({ kind, icon, label, writes, needs, children, type = "button", ...rest }: ButtonProps) {
  if (!isOffered({ writes, needs })) return null;
  return (
    <button type={type} class={`button ${kind ?? ""}`} aria-label={label} title={label} {...rest}>
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function LinkButton({
  kind,
  icon,
  label,
  writes,
  needs,
  children,
  ...rest
}: Look & { href: string; download?: string }) {
  if (!isOffered({ writes, needs })) return null;
  return (
    <a class={`button ${kind ?? ""}`} title={label} {...rest}>
      {icon && <Icon name={icon} />}
      {children}
    </a>
  );
}

/** A button that waits for `action`, shows its failure as a toast, and refreshes the page's data. */
export function ActionButton({
  action,
  disabled,
  ...look
}: Look & { action: () => Promise<unknown>; disabled?: boolean }) {
  const [isBusy, setBusy] = useState(false);
  const run = async () => {
    setBusy(true);
    await action().then(refreshAll, (error: unknown) => toast(messageOf(error), "bad"));
    setBusy(false);
  };
  return <Button {...look} disabled={disabled || isBusy} onClick={run} />;
}

/** Browsers offer `navigator.clipboard` only over HTTPS and on localhost. */
async function copy(text: string) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const fill = (event: ClipboardEvent) => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", fill);
  const isCopied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  if (!isCopied) throw new Error(common.copyFailed);
}

export function copyText(text: string) {
  copy(text).then(
    () => toast(common.copied),
    () => toast(common.copyFailed, "bad"),
  );
}

export function CopyButton({ text, children }: { text: string; children?: ComponentChildren }) {
  return (
    <Button
      kind={children ? undefined : "quiet"}
      icon="copy"
      label={children ? undefined : common.copy}
      onClick={() => copyText(text)}
    >
      {children}
    </Button>
  );
}

export interface MenuItem extends Conditions {
  title: string;
  onSelect: () => void;
  isDanger?: boolean;
}

/** A button that opens a list of actions. Without a `title` it shows three dots. */
export function Menu({ title, items }: { title?: string; items: MenuItem[] }) {
  const id = useId();
  const list = useRef<HTMLDivElement>(null);
  const offered = items.filter(isOffered);
  if (offered.length === 0) return null;
  const place = (button: HTMLElement) => {
    const box = button.getBoundingClientRect();
    const fitsBelow = box.bottom + offered.length * 36 + 16 < innerHeight;
    const [top, bottom] = fitsBelow ? [`${box.bottom + 4}px`, "auto"] : ["auto", `${innerHeight - box.top + 4}px`];
    const right = Math.min(document.documentElement.clientWidth - box.right, innerWidth - 208);
    if (list.current) list.current.style.inset = `${top} ${right}px ${bottom} auto`;
  };
  const select = (item: MenuItem) => {
    list.current?.hidePopover();
    item.onSelect();
  };
  return (
    <>
      <button
        type="button"
        class={title ? "button" : "button quiet"}
        aria-label={title ?? common.actions}
        popovertarget={id}
        onClick={(event) => place(event.currentTarget)}
      >
        {title}
        <Icon name={title ? "down" : "more"} />
      </button>
      <div id={id} ref={list} class="menu" popover="auto">
        {offered.map((item) => (
          <button key={item.title} type="button" class={item.isDanger ? "bad" : ""} onClick={() => select(item)}>
            {item.title}
          </button>
        ))}
      </div>
    </>
  );
}
