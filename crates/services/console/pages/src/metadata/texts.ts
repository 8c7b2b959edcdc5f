// The texts of the page Metadata.

import { defineTexts } from "../kit";

export const t = defineTexts(
  {
    metadata: "Metadata",
    hint: "What the cluster knows about itself, as a tree. You see what your permissions allow.",
    path: "Path",
    root: "cluster",
    value: "Value",
    empty: "This directory is empty",
  },
  {
    metadata: "元数据",
    hint: "以树形展示集群的元数据。你只能看到有权限查看的内容。",
    path: "路径",
    root: "集群",
    value: "值",
    empty: "此目录为空",
  },
);
