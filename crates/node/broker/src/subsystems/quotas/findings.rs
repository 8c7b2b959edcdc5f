//! The finding about a quota that is too low for its clients to work.

use actor::findings::{Finding, Impact, Subject};

use super::Quotas;
use crate::subsystems::findings::{Check, Condition};

const QUOTA_TOO_LOW: &str = "quota_too_low";

impl Quotas {
    pub fn add_findings(&self, check: &mut Check) {
        let Some((account, pause_ms)) = self.accounts.ledger.most_starved(check.now_us) else { return };
        // A single burst is no finding.
        if check.seconds_of(Condition::ExhaustedQuota) == 0 {
            return;
        }
        // Findings need only Describe on the cluster, so the client and its rate are left to commands that need more.
        let finding = Finding {
            subject: Subject::Cluster,
            impact: Impact::Warning,
            summary: "a quota nearly stops a client".to_owned(),
            cause: format!("its {} is too low", account.kind.key()),
            evidence: format!("it is throttled most of the time, for {pause_ms} ms at once"),
            remedy:
                "unless that is intended, raise the quota with `barnabas configs --alter`. To find the client"
                    .to_owned(),
            command: "barnabas clients --sort throttled".to_owned(),
        };
        check.add(QUOTA_TOO_LOW, finding);
    }
}
