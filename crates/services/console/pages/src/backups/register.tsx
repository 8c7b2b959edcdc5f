import { addPage, addSidebarEntry } from "../kit";
import { BackupsPage } from "./BackupsPage";
import { t } from "./texts";

addPage("/backups", BackupsPage);
addSidebarEntry({
  title: t.backups,
  icon: "backups",
  path: "/backups",
  group: "cluster",
  order: 54,
  needs: ["describe"],
});
