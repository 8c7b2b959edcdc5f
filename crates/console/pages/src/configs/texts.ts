// The texts of the settings of topics and brokers.

import { defineTexts } from "../kit";

export const t = defineTexts(
  {
    setting: "Setting",
    value: "Value",
    default: "Default",
    source: "Source",
    sources: {
      topic: "This topic",
      broker: "This broker",
      cluster: "Cluster",
      file: "Broker's file",
      default: "Default",
      unknown: "Unknown",
    },
    secret: "(secret)",
    unlimited: "no limit",
    change: (name: string) => `Change ${name}`,
    changed: (name: string) => `${name} is changed`,
    useDefault: "Use the default",
  },
  {
    setting: "配置项",
    value: "值",
    default: "默认值",
    source: "来源",
    sources: {
      topic: "此主题",
      broker: "此 Broker",
      cluster: "集群",
      file: "配置文件",
      default: "默认",
      unknown: "未知",
    },
    secret: "（保密）",
    unlimited: "不限",
    change: (name) => `修改 ${name}`,
    changed: (name) => `已修改 ${name}`,
    useDefault: "使用默认值",
  },
);
