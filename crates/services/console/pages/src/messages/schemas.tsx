// Schemas in the tabs Messages and Produce: the schema that a message names, and the choice of one for a new message.

import { useEffect } from "preact/hooks";
import {
  api,
  Button,
  Field,
  type Listed,
  SchemaLink,
  Select,
  TextInput,
  ui,
  useLoad,
  Visible,
  withQuery,
} from "../kit";
import type { Subject, SubjectRow, Version } from "../schemas/api";
import type { SchemaChoice, SchemaOfContent } from "./api";
import { t } from "./texts";

export function SchemaOf({ schema }: { schema: SchemaOfContent }) {
  const { id, guid, subject, version, name, is_in_header, problem } = schema;
  const number = id == null ? (guid ?? t.chosenSchema) : t.schemaId(id);
  const details = [subject && number, name, is_in_header && t.inHeader].filter(Boolean).join(" · ");
  return (
    <div>
      {subject ? (
        <SchemaLink subject={subject} version={version}>
          <Visible text={version == null ? subject : t.schemaVersion(subject, version)} />
        </SchemaLink>
      ) : id == null || problem ? (
        number
      ) : (
        <a href={ui`/schema-ids/${id}`}>{number}</a>
      )}
      {details && (
        <span class="muted">
          {" "}
          · <Visible text={details} />
        </span>
      )}
      {problem && (
        <p class="warn">
          <Visible text={problem} multiline />
        </p>
      )}
    </div>
  );
}

interface ChoiceProps {
  part: "key" | "value";
  value: SchemaChoice;
  onChange: (choice: SchemaChoice) => void;
  /** Gets an example when the schema is known, and again when the user asks for it. */
  onExample?: (text: string, isAskedFor: boolean) => void;
}

export function SchemaFields({ part, value: choice, onChange, onExample }: ChoiceProps) {
  const { subject, version } = choice;
  const search = withQuery(api`/subjects`, { search: subject, page_size: 20 });
  const offered = useLoad<Listed<SubjectRow>>(search, { refreshMs: 10_000 });
  const isListed = offered.data?.items.some((row) => row.subject === subject);
  const versions = useLoad<Subject>(isListed ? api`/subjects/${subject}` : null).data?.versions ?? [];
  const number = version ?? versions.at(-1);
  const url = isListed && number !== undefined ? api`/subjects/${subject}/versions/${number}` : null;
  const chosen = useLoad<Version>(url, { refreshMs: 0 }).data;
  const exampleUrl = chosen && url ? withQuery(`${url}/example`, { message: choice.message }) : null;
  const loaded = useLoad<{ text: string | null }>(exampleUrl, { refreshMs: 0 });
  const example = loaded.isLoading ? undefined : loaded.data?.text;
  useEffect(() => {
    if (example) onExample?.(example, false);
  }, [example]);
  const options = versions.toReversed().map((one) => [String(one), String(one)] as const);
  const isUnknown = offered.data && !offered.isLoading && !isListed && offered.data.total <= offered.data.items.length;
  const hint = chosen ? (
    <SchemaLink subject={subject} version={number}>
      {t.showSchema}
    </SchemaLink>
  ) : (
    isUnknown && t.noSubject
  );
  return (
    <div class="fields">
      <Field label={t.subjectOf[part]} hint={hint}>
        <TextInput required list={`${part}-subjects`} value={subject} onChange={(subject) => onChange({ subject })} />
      </Field>
      <Field label={t.versionOf[part]}>
        <Select
          value={String(version ?? "")}
          options={[["", t.latest], ...options]}
          onChange={(text) => onChange({ ...choice, version: Number(text) || undefined })}
        />
      </Field>
      {chosen?.schema_type === "PROTOBUF" && (
        <Field label={t.protobufMessage}>
          <TextInput
            placeholder={t.firstMessage}
            value={choice.message ?? ""}
            onChange={(message) => onChange({ ...choice, message: message || undefined })}
          />
        </Field>
      )}
      {example && onExample && (
        <div class="example-button">
          <Button onClick={() => onExample(example, true)}>{t.useExample[part]}</Button>
        </div>
      )}
      <datalist id={`${part}-subjects`}>
        {offered.data?.items.map((row) => (
          <option key={row.subject} value={row.subject} />
        ))}
      </datalist>
    </div>
  );
}
