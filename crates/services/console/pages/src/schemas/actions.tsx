// The dialogs that change a compatibility level, and that delete a version or a subject.

import { useState } from "preact/hooks";
import {
  api,
  Checkbox,
  ConfirmDialog,
  common,
  Field,
  FormDialog,
  navigate,
  Select,
  send,
  toast,
  ui,
  withQuery,
} from "../kit";
import type { Subject } from "./api";
import { t } from "./texts";

/** Without a subject, it changes the level of the whole registry. */
export function LevelDialog({ subject, level }: { subject?: Subject; level: string }) {
  const [chosen, setChosen] = useState(subject?.has_own_compatibility === false ? "" : level);
  const levels: Record<string, string> = t.levels;
  const options = Object.keys(levels).map((name) => [name, name] as const);
  const save = async () => {
    const url = subject ? api`/subjects/${subject.subject}/compatibility` : api`/schema-registry/compatibility`;
    await send("PUT", url, { level: chosen || null });
    toast(t.levelSaved);
  };
  return (
    <FormDialog title={subject ? t.changeLevel : t.changeGlobalLevel} submit={common.save} onSubmit={save}>
      <Field label={t.compatibility} hint={levels[chosen]}>
        <Select
          value={chosen}
          onChange={setChosen}
          options={subject ? [["", t.inheritedLevel], ...options] : options}
        />
      </Field>
    </FormDialog>
  );
}

/** Without a version, it deletes the whole subject. */
export function DeleteDialog({ subject: { subject, versions }, version }: { subject: Subject; version?: number }) {
  const [permanent, setPermanent] = useState(false);
  const remove = async () => {
    const url = version === undefined ? api`/subjects/${subject}` : api`/subjects/${subject}/versions/${version}`;
    await send("DELETE", withQuery(url, { permanent }));
    toast(version === undefined ? t.subjectDeleted(subject) : t.versionDeleted(version));
    if (version === undefined || versions.length === 1) navigate(ui`/schemas`);
  };
  const title = version === undefined ? t.deleteSubject : t.deleteVersion(version);
  return (
    <ConfirmDialog title={title} name={subject} submit={title} onSubmit={remove}>
      <div class="stack tight">
        <p>{permanent ? t.permanentWarning : t.deleteWarning}</p>
        <Checkbox label={t.permanently} value={permanent} onChange={setPermanent} />
      </div>
    </ConfirmDialog>
  );
}
