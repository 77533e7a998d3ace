//! The blocks that the apps of a server add to its configuration, whatever their types.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::discovery::HIDDEN;
use super::problem::ConfigProblem;
use super::secret;
use super::section::{Problems, Section};
use super::yaml::{self, YamlError};

const LOSSY: &str = "has a value that is not read back as it is serialised, so a reload would change \
                     it: look for a skipped field, or a number that is not finite";

/// A value of each [`Section`] of a server. A value that has not changed keeps its allocation.
#[derive(Clone, Default)]
pub struct Sections(BTreeMap<&'static str, Arc<dyn ErasedSection>>);

trait ErasedSection: Any + Send + Sync {
    fn tree(&self) -> serde_json::Result<Value>;
    fn with_tree(&self, tree: Value) -> serde_json::Result<Arc<dyn ErasedSection>>;
    fn with_text(&self, file: &str) -> Result<Arc<dyn ErasedSection>, YamlError>;
    /// Whether its tree is read back as something else. Variables and reloads would then change it without a word.
    fn is_lossy(&self) -> bool;
    fn equals(&self, other: &dyn Any) -> bool;
    fn reloaded(&self) -> &'static [&'static str];
    fn secrets(&self) -> &'static [&'static str];
    fn report(&self, problems: &mut Problems);
}

impl<S: Section> ErasedSection for S {
    fn tree(&self) -> serde_json::Result<Value> {
        serde_json::to_value(self)
    }

    fn with_tree(&self, tree: Value) -> serde_json::Result<Arc<dyn ErasedSection>> {
        Ok(Arc::new(serde_json::from_value::<S>(tree)?))
    }

    fn with_text(&self, file: &str) -> Result<Arc<dyn ErasedSection>, YamlError> {
        let mut blocks: BTreeMap<String, S> = yaml::parse_blocks(file, &|it| it == S::NAME)?;
        Ok(Arc::new(blocks.remove(S::NAME).unwrap_or_default()))
    }

    fn is_lossy(&self) -> bool {
        self.tree().is_ok_and(|tree| serde_json::from_value::<S>(tree).ok().as_ref() != Some(self))
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }

    fn reloaded(&self) -> &'static [&'static str] {
        S::RELOADED
    }

    fn secrets(&self) -> &'static [&'static str] {
        S::SECRETS
    }

    fn report(&self, problems: &mut Problems) {
        self.check(problems);
    }
}

impl Sections {
    /// The block `S`, if the server has it.
    pub fn find<S: Section>(&self) -> Option<Arc<S>> {
        let any: Arc<dyn Any + Send + Sync> = self.0.get(S::NAME)?.clone();
        any.downcast().ok()
    }

    /// The block `S`, which the server must have.
    pub fn get<S: Section>(&self) -> Arc<S> {
        self.find().unwrap_or_else(|| panic!("{} was not added with Server::section", S::NAME))
    }

    pub fn set<S: Section>(&mut self, section: S) {
        self.0.insert(S::NAME, Arc::new(section));
    }

    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.0.keys().copied()
    }

    /// Replaces the block `name` by that of a whole file.
    pub fn read(&mut self, name: &str, file: &str) -> Result<(), YamlError> {
        if let Some(section) = self.0.get_mut(name) {
            *section = section.with_text(file)?;
            if section.is_lossy() {
                let (field, problem) = (name.to_owned(), LOSSY.to_owned());
                return Err(YamlError { field, line: None, problem, snippet: String::new() });
            }
        }
        Ok(())
    }

    /// The blocks as maps, lists and scalars. One that cannot be written is null, and a problem.
    pub fn tree(&self) -> Map<String, Value> {
        let each = self.0.iter();
        each.map(|(name, it)| ((*name).to_owned(), it.tree().unwrap_or_default())).collect()
    }

    /// Moves the blocks out of the tree of a whole configuration.
    pub fn taken_from(&self, whole: &mut Map<String, Value>) -> Result<Self, ConfigProblem> {
        let mut taken = self.clone();
        for (name, section) in &mut taken.0 {
            let tree = whole.remove(*name).unwrap_or_default();
            if section.tree().unwrap_or_default() != tree {
                *section = section.with_tree(tree).map_err(|it| ConfigProblem::new(*name, it))?;
            }
        }
        Ok(taken)
    }

    /// The dotted paths of all that a reload applies.
    pub fn reloaded(&self) -> impl Iterator<Item = String> {
        let each = self.0.iter();
        each.flat_map(|(name, it)| it.reloaded().iter().map(move |path| format!("{name}.{path}")))
    }

    /// Replaces each secret that is set, in the tree of a whole configuration.
    pub fn hide_secrets(&self, whole: &mut Value) {
        self.visit_secrets(whole, &mut |_, secret| *secret = HIDDEN.into());
    }

    fn visit_secrets(&self, whole: &mut Value, visit: &mut dyn FnMut(&str, &mut Value)) {
        for (name, section) in &self.0 {
            let Some(block) = whole.get_mut(name) else { continue };
            section.secrets().iter().for_each(|path| secret::visit(block, name, path, visit));
        }
    }

    /// If `error` may quote a secret, as much of its field as may be shown.
    pub fn secret_in<'e>(&self, error: &'e YamlError) -> Option<&'e str> {
        let (name, inner) = error.field.split_once('.').unwrap_or((&error.field, ""));
        let secrets = self.0.get(name)?.secrets();
        let shown = secrets.iter().find_map(|path| secret::within(path, inner));
        let shown = shown.map(|it| &error.field[..name.len() + 1 + it.len()]);
        // Within a flattened field or a tagged enum, serde names only the outer field.
        let quotes =
            ["invalid type", "invalid value"].iter().any(|it| error.problem.starts_with(it));
        // The secret may stand where the name of its variant should.
        let is_above = |path: &&str| path.split('.').any(|it| inner.rsplit('.').next() == Some(it));
        let is_variant =
            error.problem.starts_with("unknown variant") && secrets.iter().any(is_above);
        shown.or((is_variant || quotes && !secrets.is_empty()).then_some(&error.field))
    }

    /// What is wrong with the default of `S`, and with the paths in its `RELOADED` and `SECRETS`.
    pub fn mistakes_of<S: Section>() -> impl Iterator<Item = String> {
        // Its default does not show all fields, but the parser knows them.
        let with = |path: &str, value: Value| {
            let nest = |inner: Value, name: &str| Value::from_iter([(name, inner)]);
            S::default().with_text(&nest(path.rsplit('.').fold(value, nest), S::NAME).to_string())
        };
        let is_unknown = move |path: &&&str| {
            with(path, Value::Null).is_err_and(|it| it.problem.contains("unknown field"))
        };
        let is_unknown_in_entries = move |path: &&&str| {
            let Some((map, name)) = path.rsplit_once('.') else { return false };
            let unknown = format!("unknown field `{name}`");
            with(&format!("{map}.an-entry.{name}"), Value::Null)
                .is_err_and(|it| it.problem.contains(&unknown))
        };
        let secrets =
            S::SECRETS.iter().filter(move |it| is_unknown(it) || is_unknown_in_entries(it));
        let unknown = S::RELOADED.iter().filter(is_unknown).chain(secrets);
        let unknown = unknown.map(|path| format!("the block {} has no field {path}", S::NAME));
        let lossy = S::default().is_lossy();
        unknown.chain(lossy.then(|| format!("the default of the block {} {LOSSY}", S::NAME)))
    }

    /// Whether `text` names a block that has secrets.
    pub fn may_have_secrets(&self, text: &str) -> bool {
        self.0.iter().any(|(name, it)| !it.secrets().is_empty() && text.contains(name))
    }

    /// The problems of each block by itself.
    pub fn problems(&self) -> Vec<ConfigProblem> {
        let mut found = Vec::new();
        for (name, section) in &self.0 {
            let mut problems = Problems { section: name, found };
            section.report(&mut problems);
            found = problems.found;
            found.extend(section.tree().err().map(|error| ConfigProblem::new(*name, error)));
        }
        let advice = "is a placeholder: add --with-secrets to --print-config to show secrets";
        self.visit_secrets(&mut Value::Object(self.tree()), &mut |field, secret| {
            found.extend((secret == HIDDEN).then(|| ConfigProblem::new(field, advice)));
        });
        found
    }
}

/// A dotted path as a JSON pointer.
pub fn pointer(path: &str) -> String {
    format!("/{}", path.replace('.', "/"))
}

impl PartialEq for Sections {
    fn eq(&self, other: &Self) -> bool {
        let mut pairs = self.0.values().zip(other.0.values());
        self.0.len() == other.0.len() && pairs.all(|(one, other)| one.equals(other.as_ref()))
    }
}

impl fmt::Debug for Sections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut whole = Value::Object(self.tree());
        self.hide_secrets(&mut whole);
        whole.fmt(f)
    }
}
