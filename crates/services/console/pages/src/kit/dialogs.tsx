// Modal dialogs. `showDialog(<CreateTopic />)` opens one; Escape, its buttons or another page close it.

import { type ComponentChildren, Fragment, type VNode } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button } from "./controls";
import { Field, Form, type FormProps, TextInput } from "./forms";
import { Store, useStore } from "./store";
import { common } from "./texts";
import { Visible, visibleText } from "./Visible";

const shown = new Store<{ id: number; dialog: VNode } | undefined>(undefined);
let lastId = 0;

/** Opens a component that draws a `Dialog`, `FormDialog` or `ConfirmDialog`, in place of the open one. */
export function showDialog(dialog: VNode) {
  shown.set({ id: ++lastId, dialog });
}

export function closeDialog() {
  shown.set(undefined);
}

export function DialogHost() {
  const current = useStore(shown);
  return current ? <Fragment key={current.id}>{current.dialog}</Fragment> : null;
}

interface DialogProps {
  title: string;
  isWide?: boolean;
  children?: ComponentChildren;
}

export function Dialog({ title, isWide, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog?.showModal();
    dialog?.querySelector<HTMLElement>("input, select, textarea")?.focus();
    // Closing returns the focus to the button that opened the dialog.
    return () => dialog?.close();
  }, []);
  return (
    <dialog ref={element} class={isWide ? "wide" : ""} aria-labelledby={titleId} onCancel={closeDialog}>
      <div class="stack">
        <header class="card-head">
          <h2 id={titleId}>
            <Visible text={title} />
          </h2>
          <Button kind="quiet" icon="close" label={common.close} onClick={closeDialog} />
        </header>
        {children}
      </div>
    </dialog>
  );
}

/** A dialog that closes when `onSubmit` succeeds, unless that opened another dialog. */
export function FormDialog({ title, isWide, onSubmit, ...form }: DialogProps & FormProps) {
  const submitAndClose = async () => {
    const own = shown.value;
    await onSubmit();
    if (shown.value === own) closeDialog();
  };
  return (
    <Dialog title={title} isWide={isWide}>
      <Form {...form} onSubmit={submitAndClose} onCancel={closeDialog} />
    </Dialog>
  );
}

/** Asks before something that cannot be undone. With `name`, the user must type that name. */
export function ConfirmDialog({ name, children, ...form }: DialogProps & FormProps & { name?: string }) {
  const [typed, setTyped] = useState("");
  const isConfirmed = name === undefined || typed === name || typed === visibleText(name);
  const label = (
    <>
      {common.typeToConfirm} <code>{visibleText(name ?? "")}</code>
    </>
  );
  return (
    <FormDialog isDanger {...form} disabled={form.disabled || !isConfirmed}>
      <div>{children}</div>
      {name !== undefined && (
        <Field label={label}>
          <TextInput value={typed} onChange={setTyped} />
        </Field>
      )}
    </FormDialog>
  );
}
