// The choice of topics and brokers for a plan. The address holds it.

import { useId, useState } from "preact/hooks";
import type { BrokerRow, List, Plan, PlanRequest, TopicRow } from "../api/cluster";
import {
  api,
  Button,
  Card,
  Checkbox,
  common,
  Field,
  Form,
  Loaded,
  NumberInput,
  send,
  TextInput,
  useLoad,
  useQuery,
  withQuery,
} from "../kit";
import { PlanView } from "./PlanView";
import { t } from "./texts";

/** A list in the address. No topic name or broker id has a comma. */
function useListQuery(key: string): [string[], (values: string[]) => void] {
  const [text, setText] = useQuery(key);
  return [text.split(",").filter(Boolean), (values) => setText([...new Set(values)].join(","))];
}

export function Planner() {
  const brokers = useLoad<List<BrokerRow>>(api`/brokers?page_size=1000`);
  return <Loaded load={brokers}>{({ items }) => <Choice brokers={items} />}</Loaded>;
}

function Choice({ brokers }: { brokers: BrokerRow[] }) {
  const [topics, setTopics] = useListQuery("topics");
  const [without, setWithout] = useListQuery("without");
  const [factor, setFactor] = useQuery("factor");
  const [typed, setTyped] = useState("");
  const [last, setLast] = useState<{ asked: string; plan: Plan }>();
  const isChosen = (broker: BrokerRow) => broker.online && !without.includes(String(broker.id));
  // A name that is typed but not chosen yet counts too: leaving it out could mean all topics.
  const named = [...topics, typed.trim()].filter(Boolean);
  const request: PlanRequest = {
    topics: named.length > 0 ? named : undefined,
    brokers: brokers.filter(isChosen).map((broker) => broker.id),
    replication_factor: factor === "" ? undefined : Number(factor),
  };
  const asked = JSON.stringify(request);
  const makePlan = async () => setLast({ asked, plan: await send<Plan>("POST", api`/reassignments/plan`, request) });
  const choose = (id: string, isWanted: boolean) =>
    setWithout(isWanted ? without.filter((other) => other !== id) : [...without, id]);
  return (
    <>
      <Card title={t.newPlan}>
        <Form submit={t.makePlan} onSubmit={makePlan}>
          <TopicChoice topics={topics} onChange={setTopics} typed={typed} onType={setTyped} />
          <div class="field">
            <span>{t.brokers}</span>
            <div class="row">
              {brokers.map((broker) => (
                <Checkbox
                  key={broker.id}
                  label={brokerLabel(broker)}
                  value={isChosen(broker)}
                  disabled={!broker.online}
                  onChange={(isWanted) => choose(String(broker.id), isWanted)}
                />
              ))}
            </div>
          </div>
          <Field label={t.factor} hint={t.factorHint}>
            <NumberInput
              min={1}
              value={factor === "" ? null : Number(factor)}
              onChange={(value) => setFactor(String(value ?? ""))}
            />
          </Field>
        </Form>
      </Card>
      {last?.asked === asked && <PlanView plan={last.plan} onStarted={() => setLast(undefined)} />}
    </>
  );
}

function brokerLabel({ id, online, rack }: BrokerRow): string {
  const note = online ? rack : t.offline;
  return `${common.broker} ${id}${note ? ` (${note})` : ""}`;
}

interface TopicChoiceProps {
  topics: string[];
  onChange: (topics: string[]) => void;
  typed: string;
  onType: (text: string) => void;
}

function TopicChoice({ topics, onChange, typed, onType }: TopicChoiceProps) {
  const list = useId();
  const url = withQuery(api`/topics`, { search: typed, internal: true, page_size: 20 });
  const found = useLoad<List<TopicRow>>(url, { refreshMs: 0 }).data?.items ?? [];
  const add = () => {
    onChange([...topics, typed.trim()]);
    onType("");
  };
  return (
    <>
      <Field label={common.topics} hint={t.topicsHint}>
        <TextInput
          value={typed}
          onChange={onType}
          list={list}
          placeholder={topics.length > 0 ? t.addTopic : t.allTopics}
        />
      </Field>
      <datalist id={list}>
        {found.map(({ name }) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      {(topics.length > 0 || typed.trim() !== "") && (
        <div class="row">
          {topics.map((name) => (
            <Button
              key={name}
              icon="close"
              label={`${common.remove} ${name}`}
              onClick={() => onChange(topics.filter((other) => other !== name))}
            >
              {name}
            </Button>
          ))}
          {typed.trim() !== "" && (
            <Button kind="quiet" icon="plus" onClick={add}>
              {t.anotherTopic}
            </Button>
          )}
        </div>
      )}
    </>
  );
}
