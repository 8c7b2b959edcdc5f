// All topics.

import type { TopicRow } from "../api/cluster";
import {
  api,
  Button,
  Checkbox,
  type Column,
  common,
  Empty,
  HiddenNotice,
  List,
  Menu,
  may,
  mayMissTopics,
  Page,
  showDialog,
  useLoad,
  useQuery,
  withQuery,
} from "../kit";
import { topicActions } from "./actions";
import { CreateTopic, CreateTopicButton } from "./CreateTopic";
import { topicColumns } from "./columns";
import { t } from "./texts";

const columns: Column<TopicRow>[] = [
  ...Object.values(topicColumns),
  { title: "", isNumber: true, cell: (topic) => <Menu items={topicActions(topic)} /> },
];

export function TopicsPage() {
  const [internal, setInternal] = useQuery("internal");
  const showsInternal = internal === "true";
  const own = useLoad<{ may_create: boolean }>(may("create") ? null : api`/topics?page_size=1`, { refreshMs: 30_000 });
  const mayCreate = may("create") || own.data?.may_create;
  // No response tells of an ACL for names that no topic has yet.
  const attempt = mayCreate === false && (
    <Button kind="quiet" writes onClick={() => showDialog(<CreateTopic />)}>
      {t.tryToCreate}
    </Button>
  );
  return (
    <Page title={common.topics} hint={t.hint} actions={mayCreate && <CreateTopicButton />}>
      {mayMissTopics() && <HiddenNotice title={common.hiddenTopics} action={attempt} />}
      <List
        url={withQuery(api`/topics`, { internal: showsInternal || null, services: showsInternal })}
        isCached
        columns={columns}
        rowKey={(topic) => topic.name}
        defaultSort="name"
        searchHint={t.searchTopics}
        filters={
          <Checkbox label={t.showInternal} value={showsInternal} onChange={(on) => setInternal(on ? "true" : "")} />
        }
        empty={
          mayMissTopics() ? (
            <Empty title={common.noneVisible} icon="topics" />
          ) : (
            <Empty title={t.none} icon="topics">
              {t.noneHint}
            </Empty>
          )
        }
      />
    </Page>
  );
}
