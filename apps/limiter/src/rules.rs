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
//! with that value, else the longest prefix, else the one without a value. The last one has the limit.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer};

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
    /// An entry without a value has the empty prefix.
    prefixes: BTreeMap<String, Entry>,
}

#[derive(Clone, Debug)]
struct Entry {
    rule: Option<usize>,
    /// Whether all its values have one budget.
    is_shared: bool,
    below: Level,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenDomain {
    domain: String,
    #[serde(default)]
    independent: bool,
    descriptors: Option<Vec<WrittenEntry>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenEntry {
    key: String,
    #[serde(default)]
    value: String,
    #[serde(default, deserialize_with = "given")]
    rate_limit: Option<BTreeMap<String, String>>,
    #[serde(default)]
    shadow_mode: bool,
    #[serde(default)]
    share_threshold: bool,
    descriptors: Option<Vec<WrittenEntry>>,
}

/// A field without a value is no missing field: its file may be cut short.
fn given<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    field: D,
) -> Result<Option<T>, D::Error> {
    Ok(Some(Option::deserialize(field)?.unwrap_or_default()))
}

impl Rules {
    /// Parses a file.
    ///
    /// # Errors
    /// What is wrong, and where.
    pub fn parse(text: &str) -> Result<Self, String> {
        let options = serde_saphyr::options! { coerce_quoted_scalars: true };
        let written: Vec<WrittenDomain> =
            serde_saphyr::from_multiple_with_options(text, options).map_err(|it| it.to_string())?;
        // An editor may have emptied the file in order to write it.
        if written.is_empty() {
            return Err("it has no domain".to_owned());
        }
        let mut rules = Self::default();
        for WrittenDomain { domain, independent, descriptors } in written {
            if domain.is_empty() || rules.has_domain(&domain) {
                return Err(format!("the domain {domain:?} is empty, or is given twice"));
            }
            let descriptors = descriptors.unwrap_or_default();
            if descriptors.is_empty() {
                return Err(format!("{domain} has no descriptors"));
            }
            let level = rules.level((&domain, &domain), descriptors)?;
            rules.independent.extend(independent.then(|| domain.clone()));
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
        let (mut level, mut rule, mut budget) =
            (self.domains.get(domain)?, None, key_of(domain, []));
        for (key, value) in descriptor {
            let Choice { values, prefixes } = level.get(key)?;
            let by_prefix = || prefixes.iter().rfind(|(prefix, _)| value.starts_with(*prefix));
            let (matched, entry) = values.get_key_value(value).or_else(by_prefix)?;
            append(&mut budget, [key, if entry.is_shared { matched } else { value }]);
            // A prefix is not the value that reads the same.
            budget.extend((entry.is_shared && !values.contains_key(value)).then_some(0xfe));
            (level, rule) = (&entry.below, entry.rule);
        }
        Some((rule?, budget))
    }

    /// `above` is the path to these entries, and `keys` the same without its values.
    fn level(
        &mut self,
        (above, keys): (&str, &str),
        written: Vec<WrittenEntry>,
    ) -> Result<Level, String> {
        let mut level = Level::new();
        for WrittenEntry { key, value, rate_limit, shadow_mode, share_threshold, descriptors } in
            written
        {
            let path = if value.is_empty() {
                format!("{above}.{key}")
            } else {
                format!("{above}.{key}_{value}")
            };
            let keys = format!("{keys}.{key}");
            let rule = rate_limit
                .map(|settings| self.add((&path, &keys), settings, shadow_mode))
                .transpose();
            let rule = rule.map_err(|problem| format!("{path}: {problem}"))?.flatten();
            let entry = Entry {
                rule,
                is_shared: share_threshold,
                below: self.level((&path, &keys), descriptors.unwrap_or_default())?,
            };
            let choice = level.entry(key).or_default();
            let replaced = match value.strip_suffix('*') {
                _ if value.trim_end_matches('*').contains('*') || value.ends_with("**") => {
                    return Err(format!("{path}: only the end of a value may be a *"));
                }
                None if !value.is_empty() => choice.values.insert(value, entry),
                prefix => choice.prefixes.insert(prefix.unwrap_or_default().to_owned(), entry),
            };
            if replaced.is_some() {
                return Err(format!("{path} is given twice"));
            }
        }
        Ok(level)
    }

    fn add(
        &mut self,
        (path, keys): (&str, &str),
        mut settings: BTreeMap<String, String>,
        is_shadow: bool,
    ) -> Result<Option<usize>, String> {
        let given = settings.remove("name");
        let has_values = given.is_none() && path != keys;
        let name = given.unwrap_or_else(|| path.to_owned());
        match settings.remove("unlimited").as_deref() {
            Some("true") if settings.is_empty() => return Ok(None),
            None | Some("false") => {}
            Some(_) => return Err("unlimited: give true, and no other setting".to_owned()),
        }
        if name.is_empty() || self.rules.iter().any(|rule| rule.name == name) {
            return Err(format!("name: {name:?} is empty, or that of another rule"));
        }
        let settings = settings.iter().map(|(name, text)| (name.as_str(), text.as_str()));
        let limit = LimitBuilder::parse(settings.chain(is_shadow.then_some(("shadow", "true"))));
        let number = self.rules.len() + 1;
        self.discreet_names.push(if has_values {
            format!("{keys}#{number}")
        } else {
            name.clone()
        });
        self.rules.push(Rule { name, limit: limit.map_err(|it| it.to_string())? });
        Ok(Some(self.rules.len() - 1))
    }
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
    fn a_mistake_is_named_with_its_place() {
        for (old, new, told) in [
            ("limit: 1,", "limit: many,", "shop.user.path_/a*: limit: give a whole number"),
            ("/ab*", "/a*", "shop.user.path_/a* is given twice"),
            ("/ab*", "/*b", "only the end of a value"),
            ("longer", "shop.user", "another rule"),
            ("true}}", "true, limit: 1}}", "no other setting"),
            ("mail", "shop", "is given twice"),
            ("shadow_mode", "shadow", "unknown field"),
            ("[{key: to}]", "", "mail has no descriptors"),
            ("{key: to}", "{key: to, rate_limit: }", "mail.to: limit: it is missing"),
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
