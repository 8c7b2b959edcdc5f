//! The steps of `cargo xtask full` and `cargo xtask long`.

/// The name of a step, which begins with its group, and its arguments for xtask.
/// `SEED` stands for six digits from the commit hash and the step. Seeds with seven digits have a schema registry.
pub type Step = (&'static str, &'static str);

pub struct Plan {
    /// The subcommand of xtask.
    pub name: &'static str,
    /// These only compute, so they run in the background of `waiting`.
    pub computing: &'static [Step],
    /// These mostly wait for other programs.
    pub waiting: &'static [Step],
    /// These have timeouts that a compiler beside them would break, or need the result of a step in `computing`.
    pub last: &'static [Step],
}

impl Plan {
    pub fn steps(&self) -> impl Iterator<Item = Step> {
        self.waiting.iter().chain(self.computing).chain(self.last).copied()
    }
}

/// Every kind of check that CI lacks. It must end within six hours on two cores.
pub const FULL: Plan = Plan {
    name: "full",
    computing: &[
        ("sim-more-seeds", "ci --stage more-seeds"),
        ("features", "ci --stage features"),
        ("planted-1-node", "sim --planted"),
        ("planted-3-nodes", "sim --nodes 3 --planted"),
        ("planted-model", "sim model --planted"),
        ("planted-streams", "sim --streams --planted"),
        ("planted-mirror", "sim --mirror --planted"),
        ("fuzz", "fuzz --first 1001 --seeds 50"),
        ("package-crates", "crates"),
        ("package-make", "package"),
    ],
    waiting: &[
        ("interop-installed", "interop installed"),
        ("upgrade-0.1", "interop upgrade --from 6e75d88"),
        ("upgrade-0.2", "interop upgrade --from f0c99d5"),
        ("upgrade-0.3", "interop upgrade --from 5e389cb"),
        ("upgrade-0.4", "interop upgrade --from d27bb27"),
        ("upgrade-0.5", "interop upgrade --from 10a55cd1"),
        ("migrate-4.3", "interop upgrade --from-kafka"),
        ("migrate-3.9", "interop upgrade --from-kafka 3.9"),
        ("migrate-static", "interop upgrade --from-kafka 3.9 --static-quorum"),
        ("migrate-4.4", "interop upgrade --from-kafka 4.4"),
        ("interop-quorum", "interop quorum"),
        ("interop-group", "interop group"),
        ("interop-mirror", "interop mirror"),
        ("interop-acl", "interop acl"),
        ("interop-tls", "interop tls"),
        ("interop-object-stores", "interop object-stores"),
        ("interop-testing", "interop testing"),
        ("interop-recipes", "interop recipes"),
        ("interop-dsl", "interop dsl"),
        ("interop-connect", "interop connect"),
        ("interop-console", "interop console"),
        ("interop-schema-registry", "interop schema-registry"),
        ("interop-schema-registry-kafka", "interop schema-registry --broker kafka"),
        ("interop-connect-cluster", "interop connect-cluster"),
        ("interop-tiering", "interop tiering"),
        ("interop-cluster-mirror", "interop cluster-mirror"),
        ("interop-monitoring", "interop monitoring"),
        ("interop-pages", "ci --stage console"),
        ("interop-pages-kafka", "interop pages --kafka"),
        ("interop-kerberos", "interop kerberos"),
        ("interop-oidc", "interop oidc"),
        ("interop-clients", "interop clients --all"),
        ("interop-clients-secure", "interop clients --secure --all"),
        ("interop-old-clients", "interop old-clients"),
        ("interop-library", "interop library"),
        ("interop-library-streams-state", "interop library --streams-state"),
        ("interop-connectors", "interop connectors test"),
        ("kafka-suite", "interop kafka-suite --short"),
    ],
    last: &[
        ("package-install", "package --test tarball service image chart static"),
        ("package-containers", "package --test docker testcontainers kubernetes"),
        ("package-dockerfile", "package --test dockerfile"),
        ("package-arm64", "package --test arm64"),
        ("interop-quotas", "interop quotas"),
        ("chaos-queues", "chaos queues --tasks 300000 --kills 4"),
        ("chaos-torture", "chaos torture --seconds 30 --frames 200000"),
        ("chaos-services", "chaos services"),
        ("chaos-sick", "chaos sick --role leader"),
        ("chaos-empty-disk", "chaos empty-disk --nodes 1"),
        ("chaos-restore", "chaos restore --seconds 45"),
        ("chaos-restore-transactions", "chaos restore --transactions"),
        ("chaos-operator-fixed", "ci --stage operator"),
        ("chaos-operator-1-node", "chaos operator -- --first SEED --seeds 2"),
        ("chaos-operator-3-nodes", "chaos operator -- --first 1SEED --seeds 1 --nodes 3"),
        ("chaos-connect", "chaos connect --minutes 2"),
        ("chaos-connectors", "chaos connectors -- --minutes 2"),
        ("chaos-brokers", "chaos --minutes 3"),
        ("chaos-tiered", "chaos --tiered --minutes 3"),
        ("chaos-overload", "chaos sick --overload 2"),
        ("exactly-once-java", "chaos exactly-once streams streams-group connect mirror flink"),
        ("exactly-once-rust", "chaos exactly-once copy rust-streams mixed-streams smoke-test --minutes 1"),
        ("exactly-once-rust-classic", "chaos exactly-once rust-streams --minutes 1 --protocol classic"),
        ("bench-balancing", "bench balancing"),
    ],
};

/// The long runs of seeds, fuzzers and faults.
pub const LONG: Plan = Plan {
    name: "long",
    computing: &[],
    waiting: &[],
    last: &[
        ("fuzz", "fuzz"),
        // In parts, so that an interruption loses less.
        ("sim-3-nodes-a", "sim --nodes 3 --first SEED --seeds 3000 --keep-going"),
        ("sim-3-nodes-b", "sim --nodes 3 --first SEED --seeds 3000 --keep-going"),
        ("sim-3-nodes-c", "sim --nodes 3 --first SEED --seeds 3000 --keep-going"),
        ("sim-3-nodes-d", "sim --nodes 3 --first SEED --seeds 3000 --keep-going"),
        ("sim-3-nodes-e", "sim --nodes 3 --first SEED --seeds 3000 --keep-going"),
        ("sim-5-nodes", "sim --nodes 5 --first SEED --seeds 2000 --keep-going"),
        ("sim-7-nodes", "sim --nodes 7 --first SEED --seeds 300 --keep-going"),
        ("sim-1-node", "sim --first SEED --seeds 10000 --keep-going"),
        ("sim-streams", "sim --streams --nodes 3 --first SEED --seeds 1000 --keep-going"),
        ("sim-mirror", "sim --mirror --first SEED --seeds 3000 --keep-going"),
        ("sim-registry", "sim --nodes 3 --first 1SEED --seeds 1000 --keep-going"),
        ("chaos-queues", "chaos queues"),
        ("chaos-torture", "chaos torture"),
        ("chaos-sick", "chaos sick"),
        ("chaos-empty-disk", "chaos empty-disk"),
        ("chaos-restore", "chaos restore"),
        ("chaos-operator-1-node", "chaos operator -- --first SEED --seeds 20"),
        ("chaos-operator-3-nodes", "chaos operator -- --first 1SEED --seeds 5 --nodes 3"),
        ("chaos-connect", "chaos connect"),
        ("chaos-connectors", "chaos connectors"),
        ("chaos-brokers", "chaos"),
        ("chaos-tiered", "chaos --tiered"),
        ("chaos-overload", "chaos sick --overload 60"),
        ("exactly-once-copy", "chaos exactly-once copy"),
        ("exactly-once-rust", "chaos exactly-once rust-streams mixed-streams --minutes 10"),
        (
            "exactly-once-rust-classic",
            "chaos exactly-once rust-streams mixed-streams smoke-test --minutes 10 --protocol classic",
        ),
        ("exactly-once-kafka", "chaos exactly-once rust-streams --minutes 1 --subject kafka"),
        ("kafka-suite", "interop kafka-suite"),
        ("package-cargo", "package --test cargo"),
        ("interop-library-macos", "interop library --macos"),
        ("bench-soak", "bench soak"),
        // These fail if a response time or the memory is over its limit.
        ("bench-console", "bench console"),
        ("bench-services", "bench services"),
    ],
};

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::support::release;

    #[test]
    fn the_names_are_unique() {
        for plan in [FULL, LONG] {
            assert_eq!(BTreeSet::from_iter(plan.steps().map(|(name, _)| name)).len(), plan.steps().count());
        }
    }

    #[test]
    fn each_release_is_upgraded() {
        for commit in release::ALL {
            let upgrade = format!("interop upgrade --from {commit}");
            assert!(FULL.steps().any(|(_, arguments)| arguments == upgrade), "no step runs {upgrade}");
        }
    }
}
