import { addPage, addSidebarEntry } from "../kit";
import { AlertsPage } from "./AlertsPage";
import { t } from "./texts";

addSidebarEntry({
  title: t.title,
  icon: "alerts",
  path: "/alerts",
  group: "monitoring",
  order: 42,
  needs: ["describe"],
});
addPage("/alerts", AlertsPage);
