//! Feeds changed files of alerts to their parser.

use super::Alerts;
use testkit::fuzzing::{each_seed, mutate_text};

const FILE: &str = "language=zh\ninterval.ms=500\nreceiver.m.type=email\nreceiver.m.server=[::1]:465\n\
    receiver.m.from=Ops <a@example.com>\nreceiver.m.to=b@example.com\nreceiver.w.type=feishu\n\
    receiver.w.url=https://example.com/a?b=c\nreceiver.w.body={\"a\": [\"${text}\"]}\nrule.r.type=lag\n\
    rule.r.records=5\nrule.r.minutes=527040\nrule.r.to=m,w\n";

#[test]
fn a_file_is_refused_or_names_only_its_own_receivers() {
    each_seed(2000, |random| {
        let strange = ["${", "}", ".", ",", "*", "\\", "\n", "@", "9223372036854775807", "-1", "é"];
        let Ok(alerts) = Alerts::parse(&mutate_text(FILE, &strange, random)) else { return };
        for name in alerts.rules.iter().flat_map(|rule| &rule.to) {
            assert!(alerts.receivers.iter().any(|receiver| receiver.name == *name));
        }
    });
}
