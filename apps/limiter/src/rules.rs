//! Named limits in a file, in the form of Envoy's rate limit service: a YAML document for each domain.
//!
//! ```yaml
//! domain: shop
//! descriptors:
//!   - key: user                # a budget for each user
//!     rate_limit: {limit: 100, period: minute, algorithm: sliding-window}
//!     descriptors:
//!       - key: path
//!         value: /checkout*    # and one for each user at all paths that begin so
//!         share_threshold: true
//!         rate_limit: {limit: 3, period: 10s}
//! ```
//!
//! A **descriptor** is a list of keys with values. Each pair chooses one entry a level deeper: the one
//! with that value, else the first pattern that matches, else the one without a value. A longer prefix goes before a shorter
//! one. The last entry has the limit.

mod written;

use std::collections::{BTreeMap, BTreeSet};

use peer_ring_core::unseen::unseen;
use serde_json::{Map, Value};

use self::written::{WrittenDomain, WrittenEntry, WrittenLimit};
use crate::limit::{Limit, LimitBuilder};

/// All rules of a file.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    domains: BTreeMap<String, Level>,
    /// The domains in which each descriptor of Envoy's is an ordinary hit.
    independent: BTreeSet<String>,
    rules: Vec<Rule>,
    /// For each rule, a name that shows no value of the file.
    discreet_names: Vec<String>,
    /// The names of both kinds that are in use.
    taken: [BTreeSet<String>; 2],
}

/// A limit with a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Its name in metrics and headers. By default it is the domain and the entries, as in `shop.user`.
    pub name: String,
    /// Its limit.
    pub limit: Limit,
}

/// The entries of one level, by their key.
type Level = BTreeMap<String, Choice>;

#[derive(Clone, Debug, Default)]
struct Choice {
    values: BTreeMap<String, Entry>,
    /// The values with a `*`, in the order in which they are tried.
    patterns: Vec<(String, Entry)>,
    /// The entry without a value.
    other: Option<Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    terms: Terms,
    /// Whether all its values have one budget.
    is_shared: bool,
    /// Whether its value is in the detailed metric.
    shows_value: bool,
    below: Level,
}

/// What holds for a descriptor that ends at an entry.
#[derive(Clone, Debug, Default)]
#[cfg_attr(not(feature = "envoy"), expect(dead_code, reason = "only Envoy's front heeds the rest"))]
pub(crate) struct Terms {
    /// Its index in [`Rules::all`], unless it has no limit.
    pub rule: Option<usize>,
    /// Whether all values of the descriptor are in the detailed metric.
    is_detailed: bool,
    /// The name that the file gives it. Several rules may have one.
    pub name: Option<String>,
    /// The names of the rules that do not apply to a request with this descriptor.
    pub replaces: Vec<String>,
    /// Whether it refuses a request only together with all its other quotas.
    pub is_quota: bool,
    /// How many units its period has, if the file says so.
    pub multiplier: Option<u32>,
    /// What Envoy is told if it admits a request.
    pub metadata: Map<String, Value>,
}

/// A descriptor at its last entry.
pub(crate) struct Found<'a> {
    pub terms: &'a Terms,
    /// The key of its budget.
    pub key: Vec<u8>,
    /// A bit for each of its first 64 pairs whose value is in the detailed metric.
    pub shown: u64,
}

impl Rules {
    /// Parses a file.
    ///
    /// # Errors
    /// What is wrong, and where.
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::of(text).map_err(|problem| match unseen(text) {
            Some(cause) => format!("{cause}; {problem}"),
            None => problem,
        })
    }

    fn of(text: &str) -> Result<Self, String> {
        let options = serde_saphyr::options! { coerce_quoted_scalars: true };
        let written: Vec<WrittenDomain> =
            serde_saphyr::from_multiple_with_options(text, options).map_err(|it| it.to_string())?;
        // An editor may have emptied the file in order to write it.
        if written.is_empty() {
            return Err("it has no domain".to_owned());
        }
        let mut rules = Self::default();
        for WrittenDomain { domain, independent, descriptors } in written {
            let domain = domain.unwrap_or_default();
            if domain.is_empty() || rules.has_domain(&domain) {
                return Err(format!("the domain {domain:?} is empty, or is given twice"));
            }
            let descriptors = descriptors
                .ok_or_else(|| format!("{domain} has no descriptors; write [] if that is meant"))?;
            let level = rules.level((&domain, &domain), descriptors)?;
            let is_independent = independent.get("independent")?.unwrap_or_default();
            rules.independent.extend(is_independent.then(|| domain.clone()));
            rules.domains.insert(domain, level);
        }
        Ok(rules)
    }

    /// All rules, in the order of the file.
    #[must_use]
    pub fn all(&self) -> &[Rule] {
        &self.rules
    }

    /// Whether the file has this domain.
    #[must_use]
    pub fn has_domain(&self, domain: &str) -> bool {
        self.domains.contains_key(domain)
    }

    #[cfg(feature = "envoy")]
    pub(crate) fn is_independent(&self, domain: &str) -> bool {
        self.independent.contains(domain)
    }

    /// The names of all rules. A value may be a secret, so a user without the right to read rules is shown none.
    pub(crate) fn names(&self, shows_values: bool) -> impl Iterator<Item = &str> {
        let both = self.rules.iter().zip(&self.discreet_names);
        both.map(move |(rule, discreet)| if shows_values { &*rule.name } else { discreet })
    }

    /// The index in [`Rules::all`] of a descriptor's rule, and the key of its budget.
    pub fn find<'a>(
        &self,
        domain: &str,
        descriptor: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Option<(usize, Vec<u8>)> {
        let Found { terms, key, .. } = self.follow(domain, descriptor)?;
        Some((terms.rule?, key))
    }

    pub(crate) fn follow<'a>(
        &self,
        domain: &str,
        descriptor: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Option<Found<'_>> {
        let (mut level, mut terms) = (self.domains.get(domain)?, None);
        let (mut budget, mut shown) = (key_of(domain, []), 0);
        for ((key, value), depth) in descriptor.into_iter().zip(0..) {
            let (pattern, entry) = level.get(key)?.choose(value)?;
            let shared = pattern.filter(|_| entry.is_shared).map(|it| prefix_of(it).unwrap_or(it));
            append(&mut budget, [key, shared.unwrap_or(value)]);
            // A prefix is not the value that reads the same.
            budget.extend(shared.map(|_| 0xfe));
            shown |= u64::from(entry.shows_value).unbounded_shl(depth);
            (level, terms) = (&entry.below, Some(&entry.terms));
        }
        let terms = terms?;
        Some(Found { terms, key: budget, shown: if terms.is_detailed { u64::MAX } else { shown } })
    }

    /// `above` is the path to these entries, and `keys` the same without its values.
    fn level(
        &mut self,
        (above, keys): (&str, &str),
        written: Vec<WrittenEntry>,
    ) -> Result<Level, String> {
        let mut level = Level::new();
        for mut written in written {
            let key = written.key.take();
            let key = key.ok_or_else(|| format!("{above}: one of its entries has no key"))?;
            let value = written.value.clone().get("value").map_err(|problem| {
                format!("{above}.{key}: {problem}; leave it out to match every value")
            })?;
            let (value, keys) = (value.unwrap_or_default(), format!("{keys}.{key}"));
            let path = format!("{above}.{key}{}{value}", if value.is_empty() { "" } else { "_" });
            let below = written.descriptors.take().unwrap_or_default();
            let entry = self.entry((&path, &keys), written);
            let mut entry = entry.map_err(|problem| format!("{path}: {problem}"))?;
            entry.below = self.level((&path, &keys), below)?;
            if !level.entry(key).or_default().add(value, entry) {
                return Err(format!("{path} is given twice"));
            }
        }
        Ok(level)
    }

    /// An entry, as yet with nothing below it.
    fn entry(&mut self, place: (&str, &str), written: WrittenEntry) -> Result<Entry, String> {
        let is = |flag: written::Field<bool>, name| flag.get(name).map(Option::unwrap_or_default);
        let mut terms = Terms {
            is_detailed: is(written.detailed_metric, "detailed_metric")?,
            is_quota: is(written.quota_mode, "quota_mode")?,
            metadata: written.metadata.unwrap_or_default(),
            ..Terms::default()
        };
        let is_shadow = is(written.shadow_mode, "shadow_mode")?;
        if let Some(WrittenLimit { mut settings, replaces }) =
            written.rate_limit.get("rate_limit")?
        {
            terms.name = settings.remove("name");
            if replaces.iter().any(|it| it.is_empty() || Some(it) == terms.name.as_ref()) {
                return Err("replaces: give the name of another rule".to_owned());
            }
            terms.replaces = replaces;
            terms.multiplier = settings.get("unit_multiplier").and_then(|it| it.parse().ok());
            if let Some(limit) = limit_of(settings, is_shadow)? {
                terms.rule = Some(self.add(place, terms.name.as_deref(), limit)?);
            }
        }
        Ok(Entry {
            terms,
            is_shared: is(written.share_threshold, "share_threshold")?,
            shows_value: is(written.value_to_metric, "value_to_metric")?,
            below: Level::new(),
        })
    }

    /// Adds a rule. A name that is taken gets the rule's number.
    fn add(
        &mut self,
        (path, keys): (&str, &str),
        given: Option<&str>,
        limit: Limit,
    ) -> Result<usize, String> {
        if given == Some("") {
            return Err("name: it is empty".to_owned());
        }
        let (at, name) = (self.rules.len(), given.unwrap_or(path));
        let discreet = match given.is_none() && path != keys {
            true => format!("{keys}#{}", at + 1),
            false => name.to_owned(),
        };
        let unique = |mut name: String, taken: &mut BTreeSet<String>| {
            while !taken.insert(name.clone()) {
                name += &format!("#{}", at + 1);
            }
            name
        };
        self.rules.push(Rule { name: unique(name.to_owned(), &mut self.taken[0]), limit });
        self.discreet_names.push(unique(discreet, &mut self.taken[1]));
        Ok(at)
    }
}

impl Choice {
    /// The entry for a value, with its pattern unless it has this very value.
    fn choose(&self, value: &str) -> Option<(Option<&str>, &Entry)> {
        let by_pattern = || {
            let found = self.patterns.iter().find(|(pattern, _)| matches(pattern, value));
            found.map(|(pattern, entry)| (Some(&**pattern), entry))
        };
        let by_value = self.values.get(value).map(|entry| (None, entry));
        by_value.or_else(by_pattern).or_else(|| Some((Some(""), self.other.as_ref()?)))
    }

    /// Returns whether the value is new.
    fn add(&mut self, value: String, entry: Entry) -> bool {
        if value.is_empty() {
            return self.other.replace(entry).is_none();
        }
        if !value.contains('*') {
            return self.values.insert(value, entry).is_none();
        }
        let is_new = self.patterns.iter().all(|(pattern, _)| *pattern != value);
        let would_hide = |(pattern, _): &(String, Entry)| {
            prefix_of(&value).zip(prefix_of(pattern)).is_some_and(|(new, old)| new.starts_with(old))
        };
        let at = self.patterns.iter().position(would_hide).unwrap_or(self.patterns.len());
        self.patterns.insert(at, (value, entry));
        is_new
    }
}

/// What a pattern begins with, if its only `*` is at the end.
fn prefix_of(pattern: &str) -> Option<&str> {
    pattern.strip_suffix('*').filter(|it| !it.contains('*'))
}

/// Each `*` stands for any text.
fn matches(pattern: &str, value: &str) -> bool {
    let mut parts = pattern.split('*');
    let (first, last) = (parts.next().unwrap_or_default(), parts.next_back().unwrap_or_default());
    let inner = value.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    let skip = |inner| parts.try_fold(inner, |rest: &str, part| Some(rest.split_once(part)?.1));
    inner.and_then(skip).is_some()
}

/// `None` if the settings say `unlimited`.
fn limit_of(
    mut settings: BTreeMap<String, String>,
    is_shadow: bool,
) -> Result<Option<Limit>, String> {
    let unlimited = settings.remove("unlimited").map(|it| it.to_ascii_lowercase());
    match unlimited.as_deref() {
        // Envoy's service ignores that count too.
        Some("true" | "yes" | "on") if settings.keys().all(|it| it == "requests_per_unit") => {
            return Ok(None);
        }
        None | Some("false" | "no" | "off") => {}
        Some(_) => return Err("unlimited: give true, and no other setting".to_owned()),
    }
    let settings = settings.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    let limit = LimitBuilder::parse(settings.chain(is_shadow.then_some(("shadow", "true"))));
    limit.map(Some).map_err(|it| it.to_string())
}

/// The key of a descriptor's budget. No two descriptors have the same.
pub(crate) fn key_of<'a>(
    domain: &'a str,
    descriptor: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Vec<u8> {
    let mut key = Vec::with_capacity(64);
    append(&mut key, [domain]);
    append(&mut key, descriptor.into_iter().flat_map(<[&str; 2]>::from));
    key
}

fn append<'a>(key: &mut Vec<u8>, parts: impl IntoIterator<Item = &'a str>) {
    for part in parts {
        key.extend_from_slice(part.as_bytes());
        // No UTF-8 has this byte.
        key.push(0xff);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "
domain: shop
descriptors:
  - key: user
    rate_limit: {unit: MINUTE, requests_per_unit: 100}
    descriptors:
      - {key: path, value: /a*, share_threshold: true, rate_limit: {limit: 1, period: 1s}}
      - {key: path, value: /ab*, rate_limit: {limit: 2, period: 1s, name: longer}, shadow_mode: true}
      - {key: path, value: /a, rate_limit: {limit: 4, period: 1s}}
      - {key: path, value: /abc, rate_limit: {limit: 3, period: 1s}}
  - {key: user, value: 007, rate_limit: {unlimited: true}}
---
domain: mail
descriptors: [{key: to}]
";

    #[test]
    fn the_most_specific_entry_of_each_level_is_chosen() {
        let rules = Rules::parse(FILE).unwrap();
        let rule = |descriptor: &[(&str, &str)]| {
            rules.find("shop", descriptor.iter().copied()).map(|(at, _)| &rules.all()[at])
        };
        let of_path = |path| {
            rule(&[("user", "ann"), ("path", path)]).map(|it| (&*it.name, it.limit.is_shadow()))
        };
        assert_eq!(rule(&[("user", "ann")]).unwrap().limit.count(), 100);
        assert_eq!(of_path("/a1"), Some(("shop.user.path_/a*", false)));
        assert_eq!(of_path("/abcd"), Some(("longer", true)));
        assert_eq!(of_path("/abc"), Some(("shop.user.path_/abc", false)));
        assert_eq!(of_path("/b"), None);
        assert!(
            [&[("user", "007")][..], &[], &[("path", "/a")]]
                .into_iter()
                .all(|it| rule(it).is_none())
        );
        assert!(rules.has_domain("mail") && !rules.has_domain("post"));
    }

    #[test]
    fn a_discreet_name_has_the_rule_s_number_in_place_of_values() {
        let rules = Rules::parse(FILE).unwrap();
        assert_eq!(
            Vec::from_iter(rules.names(false)),
            ["shop.user", "shop.user.path#2", "longer", "shop.user.path#4", "shop.user.path#5"]
        );
        assert!(rules.names(true).eq(rules.all().iter().map(|it| &*it.name)));
    }

    #[test]
    fn a_list_may_be_blank_and_a_boolean_quoted() {
        let entry =
            "{key: to, shadow_mode: 'true', rate_limit: {limit: 1, period: 1s}, descriptors: }";
        let rules = Rules::parse(&format!("{{domain: mail, descriptors: [{entry}]}}"));
        assert_eq!(rules.unwrap().all().len(), 1);
    }

    #[test]
    fn patterns_are_tried_in_the_order_of_the_file_and_before_the_entry_without_a_value() {
        let entry =
            |value| format!("{{key: k, value: '{value}', rate_limit: {{limit: 1, period: 1s}}}}");
        let values = ["", "a*b*c", "*.png", "a*", "ab*", "x*x", "**z"];
        let file = format!("{{domain: d, descriptors: [{}]}}", values.map(entry).join(","));
        let rules = Rules::parse(&file).unwrap();
        let chosen = |value| values[rules.find("d", [("k", value)]).unwrap().0];
        assert_eq!(
            ["abc", "a1b2c", "acb", "ab.png", "abd", "x", "xx", "z", ""].map(chosen),
            ["a*b*c", "a*b*c", "a*", "*.png", "ab*", "", "x*x", "**z", ""]
        );
    }

    #[test]
    fn the_other_fields_of_envoy_s_service_load() {
        let rules = Rules::parse(
            "
domain: d
descriptors:
  - {key: a, rate_limit: {unlimited: True, requests_per_unit: 0, replaces: [{name: n}]}}
  - {key: b, rate_limit: {name: n, unit: second, requests_per_unit: 1, unit_multiplier: 10}}
  - key: c
    value_to_metric: true
    descriptors:
      - {key: d, rate_limit: {name: n, limit: 1, period: 1s}, metadata: {a: {b: [1]}}, quota_mode: true}
      - {key: e, rate_limit: {limit: 1, period: 1s}, detailed_metric: true}
---
domain: empty
descriptors: []
",
        )
        .unwrap();
        assert_eq!(Vec::from_iter(rules.names(true)), ["n", "n#2", "d.c.e"]);
        assert_eq!(rules.all()[0].limit.period().millis(), Some(10_000));
        let follow =
            |keys: &[&'static str]| rules.follow("d", keys.iter().map(|it| (*it, "v"))).unwrap();
        assert_eq!((follow(&["a"]).terms.rule, &*follow(&["a"]).terms.replaces[0]), (None, "n"));
        assert_eq!(
            [&["b"][..], &["c", "d"], &["c", "e"]].map(|it| follow(it).shown),
            [0, 1, u64::MAX]
        );
        assert_eq!(follow(&["c", "d"]).terms.metadata["a"]["b"][0], 1);
    }

    #[test]
    fn a_mistake_is_named_with_its_place() {
        for (old, new, told) in [
            ("limit: 1,", "limit: many,", "shop.user.path_/a*: limit: give a whole number"),
            ("/ab*", "/a*", "shop.user.path_/a* is given twice"),
            ("longer", "longer, replaces: [{name: longer}]", "the name of another rule"),
            ("longer", "longer, replaces: [{name: }]", "the name of another rule"),
            ("limit: 1,", "limit: 1, unit_multiplier: 0,", "unit_multiplier: it is at least 1"),
            ("limit: 1,", "limit: ,", "limit: it has no value"),
            ("007", "", "shop.user: value: it has no value; leave it out"),
            ("shadow_mode: true", "shadow_mode: ", "shadow_mode: it has no value"),
            ("key: to", "key: ", "mail: one of its entries has no key"),
            ("key: user", "key:\u{a0}user", "line 4 has a no-break space"),
            ("true}}", "true, limit: 1}}", "no other setting"),
            ("mail", "shop", "is given twice"),
            ("shadow_mode", "shadow", "unknown field"),
            ("[{key: to}]", "", "mail has no descriptors"),
            ("{key: to}", "{key: to, rate_limit: }", "mail.to: rate_limit: it has no value"),
            (FILE, "# nothing", "no domain"),
        ] {
            let error = Rules::parse(&FILE.replace(old, new)).unwrap_err();
            assert!(error.contains(told), "{error}");
        }
    }

    #[test]
    fn each_descriptor_has_a_budget_unless_its_entry_is_shared() {
        let rules = Rules::parse(FILE).unwrap();
        let key = |user, path| rules.find("shop", [("user", user), ("path", path)]).unwrap().1;
        assert_eq!(key("ann", "/a1"), key("ann", "/a2"));
        assert_ne!(key("ann", "/a1"), key("ann", "/a"));
        assert!(key("ann", "/a1") != key("bob", "/a1") && key("ann", "/ab1") != key("ann", "/ab2"));
        assert_ne!(key_of("a", [("b", "cd")]), key_of("a", [("bc", "d")]));
    }
}
