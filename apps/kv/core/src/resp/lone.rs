//! One request, transaction or [run](super::run), served as a session serves it, but without a connection or a runtime. It is for the simulator.

use bytes::{Bytes, BytesMut};
use peer_ring_core::actor::Wall;
use peer_ring_core::failure::Failure;
use peer_ring_core::key::Partitions;
use peer_ring_fronts::resp::failure::fail;
use peer_ring_fronts::{Limits, Protocol, Request, Writer};

use super::exec::Exec;
use super::job::{Job, MultiCommandRequest, RequestPlan};
use super::node::{RequestContext, SessionNode};
use super::parse::{Obstacle, ParseContext, parse};
use super::reply_format::{ReplyFormat, write_reply};
use super::run;
use super::scripts::Scripts;
use super::tag::Tag;
use super::terms::NamespaceTerms;
use crate::app::{Action, Command, Reply};
use crate::namespace::{Namespace, Namespaces};
use crate::redis::command::find;
use crate::redis::row::Row;
use crate::redis::{Op, position};

/// Whether this build runs scripts.
pub const HAS_SCRIPTS: bool = cfg!(feature = "lua");

/// What the node knows at one moment.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct NodeState {
    wall: Wall,
    partitions: Option<(Partitions, u32)>,
}

impl NodeState {
    /// `partitions` has those of the node's ring, and their generation.
    #[must_use]
    pub fn new(wall: Wall, partitions: Option<(Partitions, u32)>) -> Self {
        Self { wall, partitions }
    }
}

/// A request in flight.
pub struct LoneRequest {
    asking: RequestContext<Node>,
    job: Job,
    /// The number of commands, if they are a run.
    run: Option<usize>,
}

struct Node {
    state: NodeState,
    asked: Vec<(u64, Command)>,
}

impl LoneRequest {
    /// Begins one command, or several as a transaction.
    ///
    /// # Panics
    /// If a command is unknown, or does not involve the store.
    #[must_use]
    pub fn begin(
        commands: &[Vec<Bytes>],
        terms: (&Namespace, &Namespaces),
        state: NodeState,
    ) -> Self {
        Self::planned(terms, state, |context| plan(commands, context))
    }

    /// Begins several commands with one hash tag as a run. Unless that fails as a whole, the reply is an array of theirs.
    ///
    /// # Panics
    /// As [`LoneRequest::begin`], and if a front would refuse one of them.
    #[must_use]
    pub fn begin_run(
        commands: &[Vec<Bytes>],
        terms: (&Namespace, &Namespaces),
        state: NodeState,
    ) -> Self {
        let request = Self::planned(terms, state, |context| {
            let ops = commands.iter().map(|it| read(it)).map(|it| context.queued_op(it.0, &it.1));
            let ops: Vec<_> = ops.collect::<Result<_, _>>().expect("a run has valid commands");
            let program =
                context.program(position(ops.iter().flat_map(Op::keys))?, ops, Vec::new())?;
            Ok(RequestPlan::Single(ReplyFormat::Ran, Action::Redis(run::sealed(program))))
        });
        Self { run: Some(commands.len()), ..request }
    }

    fn planned(
        (namespace, namespaces): (&Namespace, &Namespaces),
        state: NodeState,
        plan: impl FnOnce(&ParseContext<'_>) -> Result<RequestPlan, Obstacle>,
    ) -> Self {
        let (limits, scripts) = (Limits::default(), Scripts::default());
        let node = Node { state, asked: Vec::new() };
        let terms = NamespaceTerms::of(namespace, namespaces);
        let context = ParseContext {
            limits: &limits,
            scripts: &scripts,
            allows_flush: true,
            namespace: &terms,
            wall: &state.wall.into(),
            node: &node,
        };
        let plan = plan(&context);
        let mut asking = RequestContext::new(node, namespace.clone(), limits);
        asking.has_history = terms.has_history;
        let (mut requests, mut output) = (asking.for_request(0, 0), BytesMut::new());
        let writer = &mut Writer::new(&mut output, Protocol::default());
        let job = match plan {
            Ok(RequestPlan::Single(format, action)) => {
                requests.ask(0, action);
                Some(Job::Single(format, None))
            }
            Ok(RequestPlan::Many(mut many)) => {
                many.ask(&mut requests);
                Some(Job::Many(many))
            }
            Ok(RequestPlan::Known(reply)) => {
                write_reply(&reply, writer);
                None
            }
            Err(Obstacle::Failed(failure)) => {
                fail(&failure, writer);
                None
            }
            Err(Obstacle::Refused(refusal)) => {
                writer.error(refusal.code(), &refusal);
                None
            }
        };
        Self { asking, job: job.unwrap_or_else(|| Job::Answered(output.freeze())), run: None }
    }

    /// The commands that are to be sent now, each with its tag.
    pub fn take_commands(&mut self) -> Vec<(u64, Command)> {
        std::mem::take(&mut self.asking.node.asked)
    }

    /// Handles the answer to a command.
    pub fn answer(&mut self, tag: u64, answer: Result<Reply, Failure>, state: NodeState) {
        self.asking.node.state = state;
        self.asking.answered(Tag(tag), &answer);
        if let Some(count) = self.run.filter(|_| answer.is_ok()) {
            let mut output = BytesMut::new();
            let writer = &mut Writer::new(&mut output, Protocol::default());
            writer.array(count);
            run::share_out(answer, count, |it| {
                _ = ReplyFormat::Ran.write(&it, || state.wall, writer)
            });
            self.job = Job::Answered(output.freeze());
            return;
        }
        self.job.answer(Tag(tag).part(), answer, &mut self.asking.for_request(0, 0));
    }

    /// Takes the reply, in RESP2, once it is ready.
    pub fn take_reply(&mut self) -> Option<Bytes> {
        let job = self
            .job
            .is_done()
            .then(|| std::mem::replace(&mut self.job, Job::Answered(Bytes::new())))?;
        let mut output = BytesMut::new();
        job.write(|| self.asking.node.wall(), Protocol::default(), &mut output);
        Some(output.freeze())
    }
}

fn read(words: &[Bytes]) -> (&'static Row, Request) {
    let request = Request::of(words).expect("a command has a name");
    (find(request.name()).expect("the command is known"), request)
}

fn plan(commands: &[Vec<Bytes>], context: &ParseContext<'_>) -> Result<RequestPlan, Obstacle> {
    match &commands.iter().map(|it| read(it)).collect::<Vec<_>>()[..] {
        [(row, request)] => Ok(parse(row, request, context)?.expect("it involves the store")),
        several => {
            let ops = several.iter().map(|(row, request)| context.queued_op(row, request));
            let exec = Exec::new(ops.collect::<Result<_, _>>()?, Vec::new(), context)?;
            Ok(RequestPlan::Many(MultiCommandRequest::Exec(exec).into()))
        }
    }
}

impl SessionNode for Node {
    fn ask(&mut self, tag: Tag, command: &Command) {
        self.asked.push((tag.0, command.clone()));
    }

    fn wall(&self) -> Wall {
        self.state.wall
    }

    fn random(&self) -> u64 {
        self.state.wall.0
    }

    fn partitions(&self) -> Option<Partitions> {
        self.state.partitions.map(|(partitions, _)| partitions)
    }

    fn generation(&self) -> u32 {
        self.state.partitions.map_or(0, |(_, generation)| generation)
    }

    fn has_old_wire(&self) -> bool {
        false
    }
}
