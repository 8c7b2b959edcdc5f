import { addPage, addSidebarEntry } from "../kit";
import { MirrorsPage } from "./MirrorsPage";
import { t } from "./texts";

addPage("/mirrors", MirrorsPage);
addSidebarEntry({
  title: t.mirrors,
  icon: "copy",
  path: "/mirrors",
  group: "pipelines",
  order: 32,
  needs: ["describe_configs"],
});
