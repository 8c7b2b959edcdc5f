// The dialog in which a schema is written, checked against its subject's versions, and registered.

import { useState } from "preact/hooks";
import {
  ActionButton,
  api,
  Button,
  closeDialog,
  common,
  Dialog,
  Field,
  Form,
  isReadOnly,
  Notice,
  NumberInput,
  navigate,
  Select,
  send,
  TextArea,
  TextInput,
  toast,
  ui,
  Visible,
  withQuery,
} from "../kit";
import { type Reference, type SchemaType, TYPES, type Verdict, type Version } from "./api";
import { indented } from "./indent";
import { t } from "./texts";

const EXAMPLES: Record<SchemaType, string> = {
  AVRO: '{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}',
  PROTOBUF: 'syntax = "proto3";\nmessage Order {\n  int64 id = 1;\n}',
  JSON: '{"type": "object", "properties": {"id": {"type": "integer"}}, "additionalProperties": false}',
};

/** Starts from the `latest` version of a subject. Without one, it asks for the subject. A read-only console only checks. */
export function SchemaDialog({ latest }: { latest?: Version }) {
  const [name, setName] = useState(latest?.subject ?? "");
  const [type, setType] = useState(latest?.schema_type ?? "AVRO");
  const [schema, setSchema] = useState(indented(latest?.schema ?? ""));
  const [references, setReferences] = useState(latest?.references ?? []);
  const [checked, setChecked] = useState<{ draft: string; verdict: Verdict }>();
  const subject = latest?.subject ?? name.trim();
  const body = { schema_type: type, schema, references };
  const draft = JSON.stringify([subject, body]);
  const warnings = checked?.draft === draft ? checked.verdict.warnings : [];
  const check = async () => {
    const verdict = await send<Verdict>("POST", api`/subjects/${subject}/versions/preview`, body);
    setChecked({ draft, verdict });
    // A warning stops the registration until the user has seen it.
    return verdict.is_compatible && verdict.warnings.every((warning) => warnings.includes(warning));
  };
  const register = async () => {
    if (!(await check())) return;
    const { version, id } = await send<{ version: number; id: number }>(
      "POST",
      api`/subjects/${subject}/versions`,
      body,
    );
    toast(latest && version <= latest.version ? t.known(version) : t.wasRegistered(version, id));
    closeDialog();
    navigate(withQuery(ui`/schemas/${subject}`, { version }));
  };
  const types = Object.entries(TYPES) as [SchemaType, string][];
  const title = isReadOnly() ? t.check : latest ? t.newVersionOf(subject) : t.registerSchema;
  return (
    <Dialog title={title} isWide>
      <Form
        submit={isReadOnly() ? t.check : warnings.length > 0 ? t.registerAnyway : t.register}
        onSubmit={isReadOnly() ? check : register}
        onCancel={closeDialog}
      >
        <div class="fields">
          {!latest && (
            <Field label={t.subject} hint={t.subjectHint}>
              <TextInput required pattern=".*\S.*" value={name} onChange={setName} placeholder="orders-value" />
            </Field>
          )}
          <Field label={t.format}>
            <Select value={type} onChange={setType} options={types} />
          </Field>
        </div>
        <Field label={t.schema}>
          <TextArea required rows={12} value={schema} onChange={setSchema} placeholder={indented(EXAMPLES[type])} />
        </Field>
        <ReferenceRows references={references} onChange={setReferences} />
        <div class="toolbar">
          <Button
            kind="quiet"
            icon="plus"
            onClick={() => setReferences([...references, { name: "", subject: "", version: 1 }])}
          >
            {t.addReference}
          </Button>
          <span class="spacer" />
          <ActionButton writes disabled={subject === "" || schema === ""} action={check}>
            {t.check}
          </ActionButton>
        </div>
        {checked?.draft === draft && (
          <div class="stack tight" ref={reveal}>
            <VerdictNotice verdict={checked.verdict} />
            {warnings.length > 0 && (
              <Notice tone="warn" title={t.risky}>
                {warnings.map((warning) => (
                  <p key={warning}>
                    <Visible text={warning} multiline />
                  </p>
                ))}
              </Notice>
            )}
          </div>
        )}
      </Form>
    </Dialog>
  );
}

/** On a small screen the verdict appears below the dialog's edge. */
function reveal(element: HTMLElement | null) {
  element?.scrollIntoView({ block: "nearest" });
}

function ReferenceRows({ references, onChange }: { references: Reference[]; onChange: (all: Reference[]) => void }) {
  return (
    <>
      {references.map((reference, at) => {
        const change = (part: Partial<Reference>) => onChange(references.with(at, { ...reference, ...part }));
        return (
          <div class="row reference" key={at}>
            <TextInput
              required
              aria-label={t.referenceName}
              placeholder={t.referenceName}
              value={reference.name}
              onChange={(name) => change({ name })}
            />
            <TextInput
              required
              aria-label={t.referenceSubject}
              placeholder={t.referenceSubject}
              value={reference.subject}
              onChange={(subject) => change({ subject })}
            />
            <NumberInput
              required
              min={1}
              aria-label={t.version}
              value={reference.version || null}
              onChange={(version) => change({ version: version ?? 0 })}
            />
            <Button
              kind="quiet"
              icon="close"
              label={common.remove}
              onClick={() => onChange(references.toSpliced(at, 1))}
            />
          </div>
        );
      })}
    </>
  );
}

function VerdictNotice({ verdict: { is_compatible, version, reasons } }: { verdict: Verdict }) {
  if (is_compatible) return <Notice tone="good" title={t.compatible} />;
  return (
    <Notice tone="bad" title={version === null ? t.refused : t.incompatible(version)}>
      <ul class="steps">
        {reasons.map(({ kind, description }, at) => (
          <li key={at}>
            <Visible text={description} multiline />{" "}
            {kind && (
              <small class="muted">
                <Visible text={kind} />
              </small>
            )}
          </li>
        ))}
      </ul>
    </Notice>
  );
}
