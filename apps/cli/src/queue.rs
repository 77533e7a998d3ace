//! `peer-ring queue`: shows queues, and puts dead messages back.

use anyhow::anyhow;
use bytes::Bytes;
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use peer_ring::Wall;
use peer_ring_kv::queue::{BATCH_MAX, DEFAULT_GROUP, Stats};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::http::{NodeAnswer, segment};
use crate::table::{Alignment, TextTable, thousands};
use crate::utc::Utc;
use crate::whom::{NodeQueryArgs, read, runtime};

/// So much of a body or a key is shown in a table.
const SHOWN_CHARS_MAX: usize = 60;

/// Lists queues, shows their messages, and puts dead ones back.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Programs create queues, over HTTP or in Rust.

Examples:
  peer-ring queue list
  peer-ring queue peek mails --dead
  peer-ring queue redrive mails --count 100
  peer-ring queue discard mails --group audit --yes")]
pub struct QueueArgs {
    #[command(subcommand)]
    command: QueueCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum QueueCommand {
    /// Shows how many messages each group of each queue has.
    List(InNamespace),
    /// Shows the oldest messages of a group, and delivers none.
    Peek {
        #[command(flatten)]
        group: GroupArgs,
        /// Show only the dead-letter queue.
        #[arg(long)]
        dead: bool,
        /// At most so many.
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=i64::from(BATCH_MAX)))]
        count: u32,
    },
    /// Puts messages from a group's dead-letter queue back, those that died first.
    Redrive(DeadArgs),
    /// Drops messages from a group's dead-letter queue, those that died first.
    Discard {
        #[command(flatten)]
        dead: DeadArgs,
        /// Confirms that the messages are to be lost.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Clone, Debug, Args)]
struct InNamespace {
    /// The namespace.
    #[arg(long, value_name = "NAME", default_value = "default")]
    namespace: String,
    #[command(flatten)]
    node: NodeQueryArgs,
}

#[derive(Clone, Debug, Args)]
struct GroupArgs {
    /// The queue.
    queue: String,
    /// The group.
    #[arg(long, value_name = "NAME", default_value = DEFAULT_GROUP)]
    group: String,
    #[command(flatten)]
    at: InNamespace,
}

#[derive(Clone, Debug, Args)]
struct DeadArgs {
    #[command(flatten)]
    group: GroupArgs,
    /// At most so many. By default, all.
    #[arg(long)]
    count: Option<u64>,
}

#[derive(Deserialize)]
struct Listed {
    queues: Vec<String>,
}

#[derive(Deserialize)]
struct Peeked {
    messages: Vec<Value>,
}

#[derive(Deserialize)]
struct Counted {
    count: u64,
}

/// Runs the subcommand.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub fn queue(QueueArgs { command }: &QueueArgs) -> Result<Exit, CommandFailure> {
    runtime()?.block_on(async {
        match command {
            QueueCommand::List(at) => at.list().await,
            QueueCommand::Peek { group, dead, count } => group.peek(*dead, *count).await,
            QueueCommand::Redrive(dead) => dead.take(false).await,
            QueueCommand::Discard { dead, yes: true } => dead.take(true).await,
            QueueCommand::Discard { yes: false, .. } => {
                Err(anyhow!("this drops dead messages for good: pass --yes to confirm"))
                    .or_exit(Exit::Usage)
            }
        }
    })
}

impl InNamespace {
    fn path(&self) -> String {
        format!("/v1/queues/{}", segment(&self.namespace))
    }

    /// A queue that cannot be read is shown with its error, and makes the command fail.
    async fn list(&self) -> Result<Exit, CommandFailure> {
        use Alignment::{Left, Right};
        let heading = [
            "QUEUE", "SHARDS", "BYTES", "DROPPED", "GROUP", "READY", "LEASED", "DELAYED", "BEHIND",
            "DEAD",
        ];
        let mut table = TextTable::new(
            heading.map(|it| (it, if matches!(it, "QUEUE" | "GROUP") { Left } else { Right })),
        );
        let (Listed { queues }, mut all, mut exit) =
            (read(&self.node.whom.get(&self.path()).await?)?, json!({}), Exit::Ok);
        for name in &queues {
            let stats: Stats =
                match self.node.whom.get(&format!("{}/{}", self.path(), segment(name))).await {
                    Ok(body) => read(&body)?,
                    Err(failure) => {
                        complain(format_args!("{name}: {:#}", failure.cause));
                        exit = failure.exit;
                        continue;
                    }
                };
            for it in &stats.groups {
                table.row([
                    name.clone(),
                    stats.settings.shards.to_string(),
                    ByteSize(stats.bytes).to_string(),
                    thousands(stats.dropped),
                    it.name.clone(),
                    thousands(it.ready),
                    thousands(it.leased),
                    thousands(it.delayed),
                    thousands(it.behind),
                    thousands(it.dead),
                ]);
            }
            all[name] = json!(stats);
        }
        match (self.node.json, queues.is_empty()) {
            (true, _) => say(all),
            (false, true) => say(format_args!("the namespace {} has no queues", self.namespace)),
            (false, false) => say(table.to_string().trim_end()),
        }
        Ok(exit)
    }
}

impl GroupArgs {
    fn path(&self, last: &str) -> String {
        format!("{}/{}/{last}", self.at.path(), segment(&self.queue))
    }

    async fn peek(&self, dead: bool, count: u32) -> Result<Exit, CommandFailure> {
        use Alignment::{Left, Right};
        let path = self
            .path(&format!("messages?group={}&dead={dead}&count={count}", segment(&self.group)));
        let body = self.at.node.whom.get(&path).await?;
        let Peeked { messages } = read(&body)?;
        let mut table = TextTable::new([
            ("ID", Left),
            ("PUBLISHED", Left),
            ("STATE", Left),
            ("DELIVERIES", Right),
            ("KEY", Left),
            ("BODY", Left),
        ]);
        for it in &messages {
            let published = Utc(Wall(it["published_at_ms"].as_u64().unwrap_or(0))).to_string();
            let [id, state, key, body] =
                ["id", "state", "key", "body"].map(|field| shown(it, field));
            table.row([id, published, state, it["deliveries"].to_string(), key, body]);
        }
        match (self.at.node.json, messages.is_empty()) {
            (true, _) => say(body),
            (false, true) => say(if dead { "no dead messages" } else { "no messages" }),
            (false, false) => say(table.to_string().trim_end()),
        }
        Ok(Exit::Ok)
    }
}

impl DeadArgs {
    async fn take(&self, discards: bool) -> Result<Exit, CommandFailure> {
        let (path, NodeQueryArgs { whom, json }) =
            (self.group.path("redrive"), &self.group.at.node);
        let order = json!({ "group": self.group.group, "count": self.count, "discard": discards })
            .to_string();
        // A long dead-letter queue takes more than the usual time.
        let answer = whom.client().binary("POST", &path, order.as_bytes()).await;
        let text = |it: NodeAnswer<Bytes>| NodeAnswer {
            status: it.status,
            body: String::from_utf8_lossy(&it.body).into(),
        };
        let body = whom.body(&path, answer.map(text))?;
        let Counted { count } = read(&body)?;
        let done = if discards { "dropped" } else { "put back" };
        say(if *json { body } else { format!("dead messages {done}: {}", thousands(count)) });
        Ok(Exit::Ok)
    }
}

/// The beginning of a text field, with nothing in it that a terminal would obey.
fn shown(message: &Value, field: &str) -> String {
    let Some(text) = message[field].as_str() else { return "(binary)".to_owned() };
    let mut chars = text
        .chars()
        .flat_map(|it| if it.is_control() { it.escape_default().collect() } else { vec![it] });
    let start: String = chars.by_ref().take(SHOWN_CHARS_MAX).collect();
    if chars.next().is_some() { start + "..." } else { start }
}
