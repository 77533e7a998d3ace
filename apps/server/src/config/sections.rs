//! The blocks that the apps of a server add to its configuration, whatever their types.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::discovery::HIDDEN;
use super::problem::ConfigProblem;
use super::section::{Problems, Section};
use super::yaml::{self, YamlError};

/// A value of each [`Section`] of a server. A value that has not changed keeps its allocation.
#[derive(Clone, Default)]
pub struct Sections(BTreeMap<&'static str, Arc<dyn ErasedSection>>);

trait ErasedSection: Any + Send + Sync {
    fn tree(&self) -> serde_json::Result<Value>;
    fn with_tree(&self, tree: Value) -> serde_json::Result<Arc<dyn ErasedSection>>;
    fn with_text(&self, file: &str) -> Result<Arc<dyn ErasedSection>, YamlError>;
    fn reloaded(&self) -> Vec<&'static str>;
    fn secrets(&self) -> Vec<&'static str>;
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

    fn reloaded(&self) -> Vec<&'static str> {
        S::RELOADED.to_vec()
    }

    /// Each path ends at the first list, map or other value whose inner names are not fixed.
    fn secrets(&self) -> Vec<&'static str> {
        let hidden = |path: &'static str| {
            let mut outer = path.match_indices('.').map(|(at, _)| &path[..at]);
            outer.find(|it| !is_unknown_field::<S>(&format!("{it}.?"))).unwrap_or(path)
        };
        S::SECRETS.iter().copied().map(hidden).collect()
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
        self.paths(ErasedSection::reloaded)
    }

    /// Replaces each secret that is set, in the tree of a whole configuration.
    pub fn hide_secrets(&self, whole: &mut Value) {
        for path in self.paths(ErasedSection::secrets) {
            if let Some(secret) = whole.pointer_mut(&pointer(&path)).filter(|it| !it.is_null()) {
                *secret = HIDDEN.into();
            }
        }
    }

    /// Whether `field`, a dotted path that may have indices, is a secret or lies within one.
    pub fn is_secret(&self, field: &str) -> bool {
        let field = format!("{}.", field.replace('[', "."));
        self.paths(ErasedSection::secrets).any(|path| field.starts_with(&format!("{path}.")))
    }

    /// The paths in `RELOADED` and `SECRETS` of `S` that are no field of it.
    pub fn unknown_paths<S: Section>() -> impl Iterator<Item = &'static str> {
        S::RELOADED.iter().chain(S::SECRETS).copied().filter(|path| is_unknown_field::<S>(path))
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
        let whole = Value::Object(self.tree());
        let is_hidden =
            |path: &String| whole.pointer(&pointer(path)).is_some_and(|it| it == HIDDEN);
        let advice = "is a placeholder: add --with-secrets to --print-config to show secrets";
        let hidden = self.paths(ErasedSection::secrets).filter(is_hidden);
        found.extend(hidden.map(|path| ConfigProblem::new(path, advice)));
        found
    }

    fn paths(
        &self,
        of: fn(&dyn ErasedSection) -> Vec<&'static str>,
    ) -> impl Iterator<Item = String> {
        let each = self.0.iter();
        each.flat_map(move |(name, it)| {
            of(&**it).into_iter().map(move |path| format!("{name}.{path}"))
        })
    }
}

/// Whether a struct in `S` refuses the dotted `path`. The default of `S` does not show all fields, but the parser knows them.
fn is_unknown_field<S: Section>(path: &str) -> bool {
    let nest = |inner: Value, name: &str| Value::from_iter([(name, inner)]);
    let file = nest(path.rsplit('.').fold(Value::Null, nest), S::NAME).to_string();
    S::default().with_text(&file).is_err_and(|it| it.problem.contains("unknown field"))
}

/// A dotted path as a JSON pointer.
pub fn pointer(path: &str) -> String {
    format!("/{}", path.replace('.', "/"))
}

impl PartialEq for Sections {
    fn eq(&self, other: &Self) -> bool {
        self.tree() == other.tree()
    }
}

impl fmt::Debug for Sections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut whole = Value::Object(self.tree());
        self.hide_secrets(&mut whole);
        whole.fmt(f)
    }
}
