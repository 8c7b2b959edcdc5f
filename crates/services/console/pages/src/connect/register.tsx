// The list of connectors, one connector, and the form for a new one.

import { addPage, addSidebarEntry } from "../kit";
import { ConnectorPage } from "./ConnectorPage";
import { ConnectorsPage } from "./ConnectorsPage";
import { t } from "./texts";
import "./connect.css";

addPage("/connectors", ConnectorsPage);
addPage("/connectors/:connector/:tab?", ConnectorPage);
addSidebarEntry({
  title: t.connectors,
  icon: "connectors",
  path: "/connectors",
  group: "pipelines",
  order: 30,
  needs: ["describe"],
});
