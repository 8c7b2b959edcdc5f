// Writes a connector's config, in a form made from its plugin's definitions or as JSON. Connect checks both.

import { useState } from "preact/hooks";
import {
  Button,
  Card,
  ErrorNotice,
  Field,
  Form,
  messageOf,
  Notice,
  Segments,
  Select,
  Spinner,
  TextArea,
  Visible,
  visibleText,
} from "../kit";
import type { Config } from "./api";
import { type Entry, entryOf } from "./catalog";
import { ProposalNotice, useConverters } from "./converters";
import {
  type Check,
  type Draft,
  draftText,
  HIDDEN,
  parseDraft,
  type Test,
  typedSecrets,
  useCheck,
  withKeysOf,
} from "./draft";
import { usePlugins } from "./Gallery";
import { Keys } from "./Keys";
import { Texts } from "./parts";
import { t } from "./texts";

const MISSING = /^(Missing required|Must configure one of)/;

interface Props {
  /** The connector that exists already. */
  connector?: string;
  initial: Config;
  onPlugin?: (plugin: string) => void;
  submit: string;
  onSubmit: (draft: Draft) => Promise<unknown>;
  onCancel: () => void;
}

export function ConfigForm({ connector, initial, onPlugin, onSubmit, ...form }: Props) {
  const [draft, setDraft] = useState<Draft>({ config: initial });
  const [json, setJson] = useState<{ text: string; fault?: string } | undefined>(
    initial["connector.class"] ? undefined : { text: "" },
  );
  // The JSON has HIDDEN in place of these values.
  const [secrets, setSecrets] = useState<Config>({});
  const [test, setTest] = useState<Test>();
  const [wasSubmitted, setSubmitted] = useState(false);
  const { config } = draft;
  const check = useCheck(config, connector, test);
  const plugin = config["connector.class"] ?? "";
  const entry = entryOf(plugin);
  const isSink = check.keys.some(({ definition }) => definition?.name === "topics.regex");
  // A config that exists or is pasted stays as it is.
  const [isPasted, setPasted] = useState(false);
  const isProposing = isSink && connector === undefined && !isPasted;
  const proposal = useConverters(isProposing ? (config.topics ?? "") : "", entry, (update) =>
    setDraft((old) => ({ ...old, config: update(old.config) })),
  );
  const isUntouched = connector === undefined && Object.keys(config).every((key) => Object.hasOwn(initial, key));
  const isBlank = (key: string, errors: string[]) =>
    !wasSubmitted && !Object.hasOwn(config, key) && errors.some((error) => isUntouched || MISSING.test(error));
  const submit = () => {
    setSubmitted(true);
    return onSubmit(draft);
  };
  const change = (key: string, value: string) =>
    setDraft(({ config: { [key]: _, ...others }, config, ...rest }) => ({
      ...rest,
      config: value === "" ? others : { ...config, [key]: value },
    }));
  const type = (text: string) => {
    setPasted(true);
    try {
      const parsed = parseDraft(text);
      if (connector !== undefined && parsed.initial_state !== undefined)
        throw new Error(t.outsideConfig("initial_state"));
      const kept = Object.keys(secrets).filter((key) => parsed.config[key] === HIDDEN);
      const config = withKeysOf(parsed.config, secrets, kept);
      setDraft(connector === undefined ? { ...parsed, config } : { config: { name: connector, ...config } });
      setJson({ text });
    } catch (error) {
      setJson({ text, fault: messageOf(error) });
    }
  };
  const show = (view: string) => {
    if (view !== "json") return setJson(undefined);
    if (json) return;
    const typed = typedSecrets(config, initial, check.keys);
    const masks = Object.fromEntries(Object.keys(typed).map((key) => [key, HIDDEN]));
    setSecrets(typed);
    setJson({ text: draftText({ ...draft, config: { ...config, ...masks } }) });
  };
  const isSampling = isProposing && /[^\s,]/.test(config.topics ?? "") && proposal === undefined;
  const views = [
    ["form", t.form],
    ["json", "JSON"],
  ] as const;
  return (
    <Form {...form} disabled={plugin === "" || json?.fault !== undefined || isSampling} onSubmit={submit}>
      <div class="toolbar">
        <Segments label={t.view} value={json ? "json" : "form"} options={views} onChange={show} />
        {(connector !== undefined || Object.keys(secrets).length > 0) && <span class="muted">{t.hiddenHint}</span>}
      </div>
      <Card>
        {json ? (
          <Field label={t.json} hint={t.jsonHint}>
            <TextArea rows={16} value={json.text} onChange={type} />
          </Field>
        ) : (
          <>
            {check.keys.length > 0 && (
              <Keys
                keys={check.keys}
                config={config}
                hasName={connector !== undefined}
                isBlank={isBlank}
                onChange={change}
              >
                {proposal !== undefined && <ProposalNotice proposal={proposal} entry={entry} />}
                {(entry === undefined || entry.connects) && (
                  <div class="row">
                    <Button
                      disabled={!check.isCurrent}
                      onClick={() => setTest({ config, round: (test?.round ?? 0) + 1 })}
                    >
                      {t.test}
                    </Button>
                  </div>
                )}
                {check.isTest && entry?.connects !== "always" && <TestOutcome check={check} />}
              </Keys>
            )}
            {onPlugin && <MakerChoice plugin={plugin} onChange={onPlugin} />}
          </>
        )}
      </Card>
      {json?.fault !== undefined ? (
        <Notice tone="bad" title={t.badJson}>
          <Visible text={json.fault} />
        </Notice>
      ) : (
        plugin !== "" && <Outcome check={check} isBlank={isBlank} entry={entry} />
      )}
    </Form>
  );
}

/** Several makers have a connector for the same purpose, each with keys of its own. */
function MakerChoice({ plugin, onChange }: { plugin: string; onChange: (plugin: string) => void }) {
  const installed = usePlugins().data?.items ?? [];
  const classes = entryOf(plugin)?.classes.filter((name) => installed.some((it) => it.class === name)) ?? [];
  if (classes.length < 2) return null;
  return (
    <Field label={t.maker} hint={t.makerHint}>
      <Select value={plugin} onChange={onChange} options={classes.map((name) => [name, name])} />
    </Field>
  );
}

function TestOutcome({ check: { connection, keys, error, isCurrent } }: { check: Check }) {
  if (!isCurrent) return <Notice title={t.testing} />;
  if (error !== undefined) return null;
  if (connection === undefined)
    return <Notice>{keys.some(({ verdict }) => verdict?.errors.length) ? t.completeFirst : t.notTested}</Notice>;
  return (
    <Notice tone={connection.is_working ? "good" : "bad"} title={connection.is_working ? t.works : t.fails}>
      <Visible text={connection.message} />
    </Notice>
  );
}

interface OutcomeProps {
  check: Check;
  isBlank: (key: string, errors: string[]) => boolean;
  entry?: Entry;
}

function Outcome({
  check: { keys, warnings = [], connection, error, isCurrent, isTest },
  isBlank,
  entry,
}: OutcomeProps) {
  if (error !== undefined) return <ErrorNotice error={error} title={t.notChecked} />;
  if (keys.length === 0) return <Spinner />;
  const refused = keys.flatMap(({ verdict }) => (verdict?.errors.length ? [verdict] : []));
  const isMissing = ({ name, errors }: (typeof refused)[number]) => isBlank(name, errors);
  // A sink needs only one of the two.
  const missing = new Set(refused.filter(isMissing).map(({ name }) => (name === "topics.regex" ? "topics" : name)));
  const errors = new Set(
    refused.filter((key) => !isMissing(key)).flatMap(({ name, errors }) => errors.map((text) => `${name}: ${text}`)),
  );
  if (!isCurrent && refused.length === 0) return <Notice title={t.checking} />;
  return (
    <>
      {refused.length === 0 && connection?.is_working !== false && (
        <Notice tone="good" title={entry?.connects === "always" && warnings.length === 0 ? t.connected : t.valid}>
          {entry?.connects === "inTest" && !isTest && t.notYetTested}
        </Notice>
      )}
      {missing.size > 0 && <Notice>{visibleText(t.stillNeeded([...missing]))}</Notice>}
      {errors.size > 0 && (
        <Notice tone="warn" title={t.problems(errors.size)}>
          <Texts texts={[...errors]} />
        </Notice>
      )}
      {warnings.length > 0 && (
        <Notice tone="warn" title={t.warnings(warnings.length)}>
          <Texts texts={warnings} />
        </Notice>
      )}
    </>
  );
}
