//! The texts of alerts, in English and Chinese.

use super::ledger::{Entry, State};
use super::rules::{Finding, tiered_topic};

/// Chat services refuse long messages: WeChat Work takes 2,048 bytes.
const LINES_BYTES_MAX: usize = 1600;
const LINE_CHARACTERS_MAX: usize = 300;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    English,
    Chinese,
}

impl Language {
    fn choose(self, english: String, chinese: String) -> String {
        if self == Language::English { english } else { chinese }
    }
}

/// What one receiver is told at one time.
pub struct Message {
    pub cluster: String,
    /// `firing`, `resolved` or `test`.
    pub state: &'static str,
    pub title: String,
    /// The title, a line for each alert, and the console's address.
    pub text: String,
    pub url: String,
}

impl Message {
    /// `advice` gives the cause and the remedy of an alert. The message has them as far as all alerts leave space.
    pub fn of(
        entries: &[&Entry],
        advice: &dyn Fn(&Entry) -> Option<String>,
        language: Language,
        cluster: &str,
        url: &str,
    ) -> Message {
        let firing = entries.iter().filter(|entry| entry.state == State::Firing).count();
        let over = entries.len() - firing;
        let title = language.choose(
            format!("Barnabas alerts for {cluster}: {firing} firing, {over} resolved"),
            format!("Barnabas 告警（{cluster}）：{firing} 个触发，{over} 个恢复"),
        );
        let line_of = |entry: &&Entry| {
            let mark = match entry.state {
                State::Over => language.choose("Resolved".into(), "已恢复".into()),
                _ => language.choose("Firing".into(), "触发".into()),
            };
            format!("[{mark}] {}: {}\n", entry.rule, sentence(entry, language))
        };
        let all: Vec<String> = entries.iter().map(line_of).collect();
        let mut spare_bytes = LINES_BYTES_MAX.saturating_sub(all.iter().map(String::len).sum());
        let mut lines = String::new();
        for (index, (entry, line)) in entries.iter().zip(all).enumerate() {
            if lines.len() + line.len() > LINES_BYTES_MAX {
                let rest = entries.len() - index;
                lines += &language.choose(format!("and {rest} more\n"), format!("另有 {rest} 个\n"));
                break;
            }
            lines += &line;
            if entry.state == State::Firing
                && let Some(advice) = advice(entry).map(|advice| format!("  {advice}\n"))
                && let Some(left) = spare_bytes.checked_sub(advice.len())
            {
                spare_bytes = left;
                lines += &advice;
            }
        }
        Message::new(if firing > 0 { "firing" } else { "resolved" }, title, &lines, cluster, url)
    }

    pub fn test(language: Language, cluster: &str, url: &str) -> Message {
        let title = language
            .choose(format!("Barnabas test alert for {cluster}"), format!("Barnabas 测试告警（{cluster}）"));
        Message::new("test", title, "", cluster, url)
    }

    fn new(state: &'static str, title: String, lines: &str, cluster: &str, url: &str) -> Message {
        let text = format!("{title}\n{lines}{url}");
        Message { cluster: cluster.to_owned(), state, title, text, url: url.to_owned() }
    }
}

/// One line. The names in it come from clients, so their control characters are escaped.
pub fn sentence(Entry { subject, finding, .. }: &Entry, language: Language) -> String {
    let topic = tiered_topic(subject);
    let (english, chinese) = match finding {
        Finding::Lag(lag) => {
            (format!("group {subject} lags by {lag} records"), format!("消费组 {subject} 积压 {lag} 条消息"))
        }
        Finding::NoAnswer(why) => {
            (format!("the cluster does not respond: {why}"), format!("集群没有响应：{why}"))
        }
        Finding::OfflineBroker => (format!("{subject} is offline"), format!("{subject} 已离线")),
        Finding::OfflineInMaintenance => (
            format!("{subject} is in maintenance, and still offline"),
            format!("{subject} 处于维护模式，且仍然离线"),
        ),
        Finding::UnderReplicatedInMaintenance(count) => (
            format!("partitions that still wait for a broker in maintenance: {count}"),
            format!("{count} 个分区仍在等待处于维护模式的 broker"),
        ),
        Finding::OfflineDisk => {
            (format!("log directory {subject} has failed"), format!("日志目录 {subject} 发生故障"))
        }
        Finding::OfflinePartitions(count) => {
            (format!("partitions without a leader: {count}"), format!("{count} 个分区没有 leader"))
        }
        Finding::UnderReplicated(count) => {
            (format!("under-replicated partitions: {count}"), format!("{count} 个分区副本不足"))
        }
        Finding::Disk { percent } => (
            format!("the disk of {subject} is {percent} % full"),
            format!("{subject} 的磁盘已使用 {percent}%"),
        ),
        Finding::Certificate { days: ..0 } => {
            (format!("certificate {subject} has expired"), format!("证书 {subject} 已过期"))
        }
        Finding::Certificate { days } => (
            format!("certificate {subject} ends in {days} days"),
            format!("证书 {subject} 将在 {days} 天后过期"),
        ),
        Finding::FailedConnector { failed_tasks: 0, .. } => {
            (format!("{subject} has failed"), format!("{subject} 已失败"))
        }
        Finding::FailedConnector { failed_tasks, tasks } => (
            format!("{subject} has failed in {failed_tasks} of {tasks} tasks"),
            format!("{subject} 的 {tasks} 个任务中有 {failed_tasks} 个失败"),
        ),
        Finding::PermanentlyFailedConnector => (
            format!("{subject} has failed, and its worker does not restart it"),
            format!("{subject} 已失败，Worker 不会自动重启"),
        ),
        Finding::RetryingConnector { since } => (
            format!("{subject} has been retrying since {since}"),
            format!("{subject} 自 {since} 起一直在重试"),
        ),
        Finding::ConnectorWithoutTasks => (format!("{subject} has no tasks"), format!("{subject} 没有任务")),
        Finding::ConnectorWarnings(count) => {
            (format!("warnings of {subject}: {count}"), format!("{subject} 有 {count} 条警告"))
        }
        Finding::NoConnect(why) => {
            (format!("the connectors cannot be checked: {why}"), format!("无法检查连接器：{why}"))
        }
        Finding::RemoteFailure(why) => (
            format!("tiered storage of topic {topic} fails: {why}"),
            format!("主题 {topic} 的分层存储出错：{why}"),
        ),
        Finding::RemoteLoading => (
            format!("topic {topic} cannot load its list of remote segments from __remote_log_metadata"),
            format!("主题 {topic} 无法从 __remote_log_metadata 加载远程日志段列表"),
        ),
        Finding::UploadLag { segments } => (
            format!("{segments} segments of topic {topic} wait for their upload"),
            format!("主题 {topic} 有 {segments} 个日志段等待上传"),
        ),
        Finding::Other(summary) => (summary.clone(), summary.clone()),
        Finding::Silent => (format!("topic {subject} gets no records"), format!("主题 {subject} 没有新消息")),
    };
    let visible =
        |one: char| if one.is_control() { one.escape_default().to_string() } else { one.to_string() };
    language.choose(english, chinese).chars().take(LINE_CHARACTERS_MAX).map(visible).collect()
}
