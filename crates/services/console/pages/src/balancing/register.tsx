import { addPage, addSidebarEntry } from "../kit";
import { BalancingPage } from "./BalancingPage";
import { t } from "./texts";

addPage("/balancing", BalancingPage);
addSidebarEntry({
  title: t.balancing,
  icon: "balancing",
  path: "/balancing",
  group: "cluster",
  order: 51,
  needs: ["describe", "describe_configs"],
});
