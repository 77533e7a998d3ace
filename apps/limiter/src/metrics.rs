//! The rules and the decisions, as metrics.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use peer_ring::Failure;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::MetricType;

use crate::decision::Decision;
use crate::limit::Limit;
use crate::limiter::{Shared, lock};
use crate::rules::Rules;

const OUTCOMES: [&str; 4] = ["admitted", "refused", "shadowed", "failed"];
const DECIDERS: [&str; 2] = ["owners", "node"];
/// The most descriptors in the detailed metric. Clients choose their values.
const DETAILS_MAX: usize = 1_000;

/// The hits of one rule, by who decided and how.
#[derive(Debug, Default)]
pub(crate) struct Counts([[AtomicU64; 4]; 2]);

impl Counts {
    pub fn add(&self, decided: &Result<Decision, Failure>, is_local: bool) {
        let outcome = match decided {
            Ok(decision) => usize::from(decision.is_over) << usize::from(decision.is_shadow),
            Err(Failure::TooLarge { .. }) => 1,
            Err(_) => 3,
        };
        self.0[usize::from(is_local)][outcome].fetch_add(1, Ordering::Relaxed);
    }
}

/// The counts of the descriptors whose rules ask for them.
#[derive(Debug, Default)]
pub(crate) struct Details(Mutex<BTreeMap<String, Arc<Counts>>>);

impl Details {
    /// `shown` has a bit for each pair whose value tells descriptors apart.
    pub fn of<'a>(
        &self,
        domain: &str,
        pairs: impl Iterator<Item = (&'a str, &'a str)>,
        shown: u64,
    ) -> Option<Arc<Counts>> {
        let mut name = domain.to_owned();
        for ((key, value), depth) in pairs.zip(0..) {
            let is_shown = shown.unbounded_shr(depth) & 1 == 1;
            name.extend([".", key, "_", value].into_iter().take(if is_shown { 4 } else { 2 }));
        }
        let mut all = lock(&self.0);
        (all.len() < DETAILS_MAX || all.contains_key(&name))
            .then(|| Arc::clone(all.entry(name).or_default()))
    }
}

/// Rules, each with its counts.
#[derive(Clone, Debug, Default)]
pub(crate) struct CountedRules {
    pub rules: Arc<Rules>,
    pub counts: Vec<Arc<Counts>>,
}

impl CountedRules {
    /// Replaces the rules. One that keeps its name keeps its counts.
    pub fn replace(&mut self, rules: Rules) {
        let names = self.rules.all().iter().map(|rule| &rule.name);
        let mut earlier: BTreeMap<_, _> = names.zip(self.counts.drain(..)).collect();
        self.counts =
            rules.all().iter().map(|rule| earlier.remove(&rule.name).unwrap_or_default()).collect();
        self.rules = Arc::new(rules);
    }
}

#[derive(Debug)]
pub(crate) struct Metrics {
    pub shared: Weak<Shared>,
    /// Whether the names of rules have their values.
    pub shows_values: bool,
}

type Setting = fn(&Limit) -> u64;

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(shared) = self.shared.upgrade() else { return Ok(()) };
        let CountedRules { rules, counts } = &*shared.rules.current();
        let help = "Hits, by rule, by who decided, and by outcome.";
        let mut hits =
            encoder.encode_descriptor("limiter_hits", help, None, MetricType::Counter)?;
        let named = rules.names(self.shows_values).zip(counts);
        for (rule, counts) in [("", &shared.unnamed)].into_iter().chain(named) {
            for (by, counts) in DECIDERS.into_iter().zip(&counts.0) {
                for (outcome, count) in OUTCOMES.into_iter().zip(counts) {
                    let labels = [("rule", rule), ("by", by), ("outcome", outcome)];
                    hits.encode_family(&labels)?.encode_counter::<[(&str, &str); 0], _, u64>(
                        &count.load(Ordering::Relaxed),
                        None,
                    )?;
                }
            }
        }
        let help = "Hits of the rules that ask for details, by descriptor and by outcome.";
        let mut hits =
            encoder.encode_descriptor("limiter_detailed_hits", help, None, MetricType::Counter)?;
        for (name, counts) in lock(&shared.details.0).iter().filter(|_| self.shows_values) {
            for (at, outcome) in OUTCOMES.into_iter().enumerate() {
                let count: u64 = counts.0.iter().map(|it| it[at].load(Ordering::Relaxed)).sum();
                hits.encode_family(&[("descriptor", &**name), ("outcome", outcome)])?
                    .encode_counter::<[(&str, &str); 0], _, u64>(&count, None)?;
            }
        }
        let help = "Envoy's requests that were admitted because the rules lack their domain.";
        encoder
            .encode_descriptor("limiter_unknown_domains", help, None, MetricType::Counter)?
            .encode_counter::<[(&str, &str); 0], _, u64>(
            &shared.astray.load(Ordering::Relaxed),
            None,
        )?;
        let of_rules: [(_, _, Setting); 3] = [
            ("limiter_limit", "What a rule allows a key in a period.", Limit::count),
            (
                "limiter_overshoot_max",
                "How much more it may admit in a period.",
                Limit::overshoot_max,
            ),
            (
                "limiter_undershoot_max",
                "How much may lie unused while it refuses.",
                Limit::undershoot_max,
            ),
        ];
        for (name, help, value) in of_rules {
            let mut gauge = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (name, rule) in rules.names(self.shows_values).zip(rules.all()) {
                gauge
                    .encode_family(&[("rule", name)])?
                    .encode_gauge(&(value(&rule.limit) as i64))?;
            }
        }
        let (keys, unused) = shared.held();
        for (name, help, value) in [
            ("limiter_keys", "The keys for which this node may have a share.", keys),
            ("limiter_unused", "What this node's shares may still admit.", unused),
            (
                "limiter_rules_stale",
                "1 while the file of rules is invalid.",
                shared.rules.is_stale().into(),
            ),
        ] {
            encoder
                .encode_descriptor(name, help, None, MetricType::Gauge)?
                .encode_gauge(&(value as i64))?;
        }
        Ok(())
    }
}
