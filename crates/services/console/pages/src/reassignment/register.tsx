import { addPage, addSidebarEntry } from "../kit";
import { Reassignment } from "./Reassignment";
import { t } from "./texts";

addPage("/reassignment", Reassignment);
addSidebarEntry({
  title: t.reassignment,
  icon: "reassignment",
  path: "/reassignment",
  tabOf: "/balancing",
  order: 52,
  needs: ["describe"],
});
