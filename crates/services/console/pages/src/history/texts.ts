import { defineTexts } from "../kit";

export const t = defineTexts(
  {
    title: "Charts",
    hint: "The console takes a sample each minute, and keeps a week of them.",
    range: "Range",
    ranges: { "1h": "1 hour", "24h": "24 hours", "7d": "7 days" },
    notKept: "This console keeps no history",
    howToKeep: "History is switched off, or the console has no credentials of its own with which to take samples.",
    names: {
      records_per_second: "Records per second",
      bytes: "Size",
      lag: "Lag",
      processors: "CPU, in percent of one core",
      memory_bytes: "Memory",
      disk_used: "Disk use",
      brokers: "Online brokers",
      under_replicated_partitions: "Under-replicated partitions",
      offline_partitions: "Offline partitions",
    },
    noProcess: "This broker has reported no CPU and memory use in this time range. Apache Kafka does not report them.",
  },
  {
    title: "图表",
    hint: "控制台每分钟采样一次，并保留一周。",
    range: "时间范围",
    ranges: { "1h": "1 小时", "24h": "24 小时", "7d": "7 天" },
    notKept: "此控制台不保存历史数据",
    howToKeep: "历史记录已关闭，或控制台没有可用于采样的登录凭据。",
    names: {
      records_per_second: "每秒消息数",
      bytes: "大小",
      lag: "积压",
      processors: "CPU（占单核的百分比）",
      memory_bytes: "内存",
      disk_used: "磁盘使用率",
      brokers: "在线 Broker",
      under_replicated_partitions: "副本不足的分区",
      offline_partitions: "离线分区",
    },
    noProcess: "此 Broker 在该时间范围内未报告 CPU 和内存用量。Apache Kafka 不提供这些数据。",
  },
);
