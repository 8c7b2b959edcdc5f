// All topics.

import type { TopicRow } from "../api/cluster";
import { api, Checkbox, type Column, common, Empty, List, Menu, Page, useQuery, withQuery } from "../kit";
import { topicActions } from "./actions";
import { CreateTopicButton } from "./CreateTopic";
import { topicColumns } from "./columns";
import { t } from "./texts";

const columns: Column<TopicRow>[] = [
  ...Object.values(topicColumns),
  { title: "", isNumber: true, cell: (topic) => <Menu items={topicActions(topic)} /> },
];

export function TopicsPage() {
  const [internal, setInternal] = useQuery("internal");
  const showsInternal = internal === "true";
  return (
    <Page title={common.topics} hint={t.hint} actions={<CreateTopicButton />}>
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
          <Empty title={t.none} icon="topics">
            {t.noneHint}
          </Empty>
        }
      />
    </Page>
  );
}
