// The texts of transactions.

import { defineTexts } from "../kit";

export const t = defineTexts(
  {
    transactions: "Transactions",
    hint: "Consumers with read_committed cannot read past a transaction while it is open.",
    open: "Open",
    all: "All",
    hanging: "Hanging",
    id: "Transactional id",
    producer: "Producer id",
    coordinator: "Coordinator",
    openFor: "Open for",
    timeout: "Timeout",
    noneOpen: "No transaction is open",
    none: "No producer uses transactions",
    abort: "Abort",
    abortTransaction: "Abort transaction",
    abortWarning:
      "Consumers with read_committed will never see the records of this transaction. Its producer fails and has to start again.",
    aborted: "The transaction is aborted",
    hangingHint:
      "A transaction hangs if it is open in a partition, but no coordinator will ever end it. The search asks every partition.",
    allTopics: "All topics",
    minutes: "Older than (minutes)",
    find: "Find hanging transactions",
    noneHanging: "No transaction hangs",
    startOffset: "Start offset",
    lastWrite: "Last write",
    abortHangingWarning: (topic: string, partition: number, offset: number) =>
      `Consumers with read_committed will never see the records of the transaction that starts at offset ${offset} in partition ${partition} of ${topic}.`,
  },
  {
    transactions: "事务",
    hint: "事务未结束时，使用 read_committed 的消费者无法读取它之后的消息。",
    open: "进行中",
    all: "全部",
    hanging: "悬挂",
    id: "事务 ID",
    producer: "生产者 ID",
    coordinator: "协调器",
    openFor: "已持续",
    timeout: "超时时间",
    noneOpen: "没有进行中的事务",
    none: "没有生产者使用事务",
    abort: "中止",
    abortTransaction: "中止事务",
    abortWarning: "使用 read_committed 的消费者将永远看不到此事务的消息。它的生产者会报错，需要重新启动。",
    aborted: "已中止事务",
    hangingHint: "悬挂事务在分区中仍未结束，但不会再有协调器来结束它。查找时会询问每个分区。",
    allTopics: "所有主题",
    minutes: "持续超过（分钟）",
    find: "查找悬挂事务",
    noneHanging: "没有悬挂事务",
    startOffset: "起始偏移量",
    lastWrite: "最后写入",
    abortHangingWarning: (topic, partition, offset) =>
      `使用 read_committed 的消费者将永远看不到 ${topic} 分区 ${partition} 中从偏移量 ${offset} 开始的事务的消息。`,
  },
);
