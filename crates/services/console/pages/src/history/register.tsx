import { addPage, addSidebarEntry, addTopicTab, Page } from "../kit";
import { HistoryChart } from "./HistoryChart";
import { t } from "./texts";

addSidebarEntry({
  title: t.title,
  icon: "charts",
  path: "/charts",
  group: "monitoring",
  order: 40,
  needs: ["describe"],
});
addPage("/charts", () => (
  <Page title={t.title} hint={t.hint}>
    <HistoryChart kind="cluster" isWhole />
  </Page>
));
addTopicTab({
  id: "charts",
  title: t.title,
  order: 60,
  component: ({ topic }) => <HistoryChart kind="topic" name={topic} />,
});
