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
    unit: "Unit",
    units: {
      milliseconds: "milliseconds",
      seconds: "seconds",
      minutes: "minutes",
      hours: "hours",
      days: "days",
    } as Record<string, string>,
    notWhole: (unit: string) => `The value is no whole number of ${unit}.`,
    minusOne: "-1 means no limit.",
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
    unit: "单位",
    units: { milliseconds: "毫秒", seconds: "秒", minutes: "分钟", hours: "小时", days: "天" },
    notWhole: (unit) => `换算为${unit}后不是整数。`,
    minusOne: "-1 表示不限。",
  },
);
