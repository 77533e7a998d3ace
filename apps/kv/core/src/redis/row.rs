//! A command's row: all that the store knows of it, with its handler.
//!
//! Rows stand in the file of their family, written with [`rows!`]. A new command should travel as its words
//! ([`Handler::Run`] or [`Handler::RunOnKeys`]): then its row and its handler are all that it needs.

use std::fmt;

use bytes::Bytes;
use peer_ring_core::failure::Failure;
use peer_ring_fronts::class::Class;
use peer_ring_fronts::resp::arguments::Arguments;
use peer_ring_fronts::resp::flags::Flags;
use peer_ring_fronts::resp::spec::{CommandGroup, Need};
use peer_ring_fronts::{CommandSpec, KeyPositions, Limits, Request};

use crate::head::Kind;
use crate::keyspace::Keyspace;
use crate::record::Expiry;
use crate::redis::call::Call;
use crate::redis::parse::Input;
use crate::redis::{CommandError, Op, Value};

/// Writes the rows of one group of commands:
///
/// ```text
/// "name" arity Class KeyPositions Need "since" [FLAGS]
///     "summary"
///     => Handler(arguments), option(arguments), …;
/// ```
///
/// The options are the methods of [`Row`] that return one.
macro_rules! rows {
    ($group:ident; $(
        $name:literal $arity:literal $class:ident $keys:ident $need:ident $since:literal [$($flag:ident)*]
        $summary:literal => $handler:ident($($argument:expr),*) $(, $option:ident($($value:expr)?))*;
    )*) => {{
        use ::peer_ring_fronts::{class, resp};
        &[$($crate::redis::row::Row::new(
            resp::spec::CommandSpec::new($name, $arity)
                .built_in(class::Class::$class, resp::spec::CommandGroup::$group, $since, &[$(resp::flags::Flags::$flag),*])
                .with_keys(resp::spec::KeyPositions::$keys)
                .with_summary($summary),
            resp::spec::Need::$need,
            $crate::redis::row::Handler::$handler($($argument),*),
        )$(.$option($($value)?))*),*]
    }};
}
pub(crate) use rows;

/// A command.
#[derive(Clone, Copy)]
pub struct Row {
    /// What `COMMAND` reports.
    pub spec: CommandSpec,
    pub handler: Handler,
    /// Its place in the table, and so in the metrics.
    pub index: usize,
    /// Whether a consumer needs it to empty a collection, so that it must work when memory is short.
    pub is_draining: bool,
    /// Whether it opens one collection and commits it, so that the next command may go on with that.
    pub may_run_together: bool,
    /// Whether it may wait, or can run on its keys one by one.
    pub takes_attempts: bool,
    /// Whether it runs at once, even in a transaction.
    pub is_never_queued: bool,
    /// Whether a transaction may have it although it is not about keys.
    pub is_queued_without_keys: bool,
    /// Whether it changes or shows the session, and so waits for all earlier requests.
    pub is_barrier: bool,
    need: Need,
    need_by: Option<fn(&Request) -> Need>,
    values: ValuePositions,
}

/// How a command is served.
#[derive(Clone, Copy)]
pub enum Handler {
    /// It travels as its words, and runs at the owner on the collections of its group.
    Run(fn(Call<'_>) -> Result<Value, CommandError>),
    /// The same on any keys.
    RunOnKeys(KeysHandler),
    /// The front parses it into an [`Op`], whose encoding earlier releases know.
    Parse(Parser),
    /// The same, unless its keys are better served one by one.
    Spread(Parser, Spread),
    Script(ScriptCommand),
    /// The front serves it with commands of its own choice. It is never part of a change.
    Plan(PlannedCommand),
    /// It is for a namespace that is causal or has siblings.
    Level(LevelCommand),
    /// The session answers it by itself.
    Session(SessionCommand),
}

/// Parses a command whose number of words is right.
pub type Parser = fn(&Input<'_>) -> Result<Op, CommandError>;

/// Runs a command's words. It is also given the expiry time of a new key for which they name none.
pub type KeysHandler =
    fn(&mut Keyspace<'_, '_>, &[Bytes], Option<Expiry>) -> Result<Value, CommandError>;

/// What a command does to each of several keys.
#[derive(Clone, Copy)]
pub enum Spread {
    Get,
    Put,
    Delete,
    Count,
}

#[derive(Clone, Copy)]
pub enum ScriptCommand {
    BySource,
    ByDigest,
    Manage,
}

#[derive(Clone, Copy)]
pub enum PlannedCommand {
    Dbsize,
    Flushall,
    Flushdb,
    Keys,
    Randomkey,
    Scan,
    Watch,
}

#[derive(Clone, Copy)]
pub enum LevelCommand {
    Resolve,
    Session,
    Siblings,
}

#[derive(Clone, Copy)]
pub enum SessionCommand {
    Acl,
    Auth,
    Client,
    Command,
    Config,
    Discard,
    Exec,
    Hello,
    Info,
    Multi,
    Quit,
    Reset,
    Select,
    Unwatch,
}

/// Which arguments must be no larger than a value.
#[derive(Clone, Copy)]
enum ValuePositions {
    None,
    At(usize),
    /// Each that follows a key.
    Pairs,
    /// All after the first.
    Rest,
}

impl Row {
    /// # Panics
    /// While compiling, if a command outside the groups of collections is to run on one.
    pub const fn new(spec: CommandSpec, need: Need, handler: Handler) -> Self {
        let mut row = Self {
            spec,
            handler,
            index: 0,
            is_draining: false,
            may_run_together: false,
            takes_attempts: spec.flags.has(Flags::BLOCKING),
            is_never_queued: false,
            is_queued_without_keys: false,
            is_barrier: false,
            need,
            need_by: None,
            values: ValuePositions::None,
        };
        assert!(row.kind().is_some() || !matches!(handler, Handler::Run(_)), "use RunOnKeys");
        if row.travels_as_words() {
            row.is_draining = row.kind().is_some() && !spec.flags.has(Flags::DENYOOM);
            row.values = ValuePositions::Rest;
        } else if matches!(spec.keys, KeyPositions::Pairs) {
            row.values = ValuePositions::Pairs;
        }
        row
    }

    /// Its rights depend on its arguments.
    pub const fn rights_by(self, need: fn(&Request) -> Need) -> Self {
        Self { need_by: Some(need), ..self }
    }

    /// This argument, if it is given, is a value.
    pub const fn value_at(self, index: usize) -> Self {
        Self { values: ValuePositions::At(index), ..self }
    }

    /// By default, a command on collections drains unless it has the flag `DENYOOM`.
    pub const fn drains(self, is_draining: bool) -> Self {
        Self { is_draining, ..self }
    }

    pub const fn runs_together(self) -> Self {
        Self { may_run_together: true, ..self }
    }

    pub const fn tries_keys_in_turn(self) -> Self {
        Self { takes_attempts: true, ..self }
    }

    pub const fn never_queued(self) -> Self {
        Self { is_never_queued: true, ..self }
    }

    pub const fn queued_without_keys(self) -> Self {
        Self { is_queued_without_keys: true, ..self }
    }

    pub const fn waits_for_all(self) -> Self {
        Self { is_barrier: true, ..self }
    }

    /// The rights that `request` needs.
    #[inline]
    pub fn need(&self, request: &Request) -> Need {
        self.need_by.map_or(self.need, |need| need(request))
    }

    /// Checks the sizes of the keys and values in `request`.
    #[inline]
    pub fn check_limits(&self, request: &Request, limits: &Limits) -> Result<(), Failure> {
        self.spec.keys.of(request).try_for_each(|at| limits.check_key(request.word(at)))?;
        let check = |value| limits.check_value(value);
        match self.values {
            ValuePositions::None => Ok(()),
            ValuePositions::At(index) => request.get(index).map_or(Ok(()), check),
            ValuePositions::Pairs => request.iter().skip(2).step_by(2).try_for_each(check),
            ValuePositions::Rest => request.iter().skip(2).try_for_each(check),
        }
    }

    #[inline]
    pub const fn travels_as_words(&self) -> bool {
        matches!(self.handler, Handler::Run(_) | Handler::RunOnKeys(_))
    }

    #[inline]
    pub fn writes(&self) -> bool {
        self.spec.class == Class::Write
    }

    /// Whether its reply may show what is stored, and so may be large.
    #[inline]
    pub fn shows_values(&self) -> bool {
        self.need != Need::Write
    }

    /// Whether it may wait.
    pub fn may_block(&self) -> bool {
        self.spec.flags.has(Flags::BLOCKING)
    }

    /// The kind of collection that it is for, if any.
    pub const fn kind(&self) -> Option<Kind> {
        match self.spec.group {
            CommandGroup::List => Some(Kind::List),
            CommandGroup::Hash => Some(Kind::Hash),
            CommandGroup::Set => Some(Kind::Set),
            CommandGroup::SortedSet => Some(Kind::SortedSet),
            CommandGroup::Stream => Some(Kind::Stream),
            CommandGroup::Bitmap
            | CommandGroup::Scripting
            | CommandGroup::Connection
            | CommandGroup::Generic
            | CommandGroup::Server
            | CommandGroup::String
            | CommandGroup::Transactions
            | CommandGroup::Module => None,
        }
    }
}

impl PartialEq for Row {
    fn eq(&self, other: &Self) -> bool {
        self.spec.name == other.spec.name
    }
}

impl Eq for Row {}

impl fmt::Debug for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.spec.name)
    }
}
