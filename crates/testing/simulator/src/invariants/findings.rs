//! After the faults, when every client makes progress, no node claims that clients fail. Such a finding would make the
//! health check of a healthy cluster fail. Warnings may remain, because they also describe the settings of a run.

use actor::findings::{Impact, Report};

use crate::world::{MachineIndex, World};

impl World {
    pub fn check_findings(&mut self, machine: MachineIndex) {
        let reports = self.machines[machine].node.iter().flat_map(|node| node.findings.all());
        let may_be_damaged = self.may_have_lasting_damage(machine);
        let is_failure = |report: &Report| {
            report.finding.impact != Impact::Warning && !(may_be_damaged && report.kind == "log_damaged")
        };
        let failures: Vec<_> = reports.filter(is_failure).collect();
        if let Some(report) = failures.first() {
            self.model.violation(format!("node {machine} still has a finding at the end: {report:?}"));
        }
    }
}
