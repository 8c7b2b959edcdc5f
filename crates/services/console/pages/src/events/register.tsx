import { addPage, addSidebarEntry } from "../kit";
import { EventsPage } from "./EventsPage";
import { t } from "./texts";

addSidebarEntry({
  title: t.title,
  icon: "events",
  path: "/events",
  group: "monitoring",
  order: 41,
  needs: ["describe"],
});
addPage("/events", EventsPage);
