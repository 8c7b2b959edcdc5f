// The list of topics, one topic, and the tabs of a topic that have no folder of their own.

import { Configs } from "../configs/Configs";
import { addPage, addSidebarEntry, addTopicTab, common } from "../kit";
import { TopicPage } from "./TopicPage";
import { TopicsPage } from "./TopicsPage";
import { AccessTab, GroupsTab, PartitionsTab } from "./tabs";
import { t } from "./texts";

addPage("/topics", TopicsPage);
addPage("/topics/:topic/:tab?", TopicPage);
addSidebarEntry({ title: common.topics, icon: "topics", path: "/topics", group: "data", order: 20 });
addTopicTab({ id: "partitions", title: common.partitions, order: 30, component: PartitionsTab });
addTopicTab({ id: "groups", title: t.groups, order: 40, component: GroupsTab });
addTopicTab({
  id: "configs",
  title: t.configs,
  order: 50,
  component: ({ topic, operations }) => (
    <Configs kind="topic" name={topic} mayChange={operations.includes("alter_configs")} />
  ),
});
addTopicTab({ id: "access", title: t.access, order: 70, component: AccessTab });
