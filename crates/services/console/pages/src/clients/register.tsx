import { addPage, addSidebarEntry } from "../kit";
import { ClientsPage } from "./ClientsPage";
import { t } from "./texts";

addPage("/clients", ClientsPage);
addSidebarEntry({
  title: t.clients,
  icon: "clients",
  path: "/clients",
  group: "monitoring",
  order: 43,
  needs: ["describe", "describe_configs"],
});
