//! `peer-ring namespace`: shows, creates, alters and drops namespaces.

mod settings;

use std::time::{Duration, Instant};

use anyhow::anyhow;
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use peer_ring::admin::api::{ConsistencyOrder, OrderDecided, RingHistory, RingReport};
use peer_ring_kv::namespace::{Consistency, NamespaceList, NamespaceReport, Patch};

use crate::exit::{CommandFailure, Exit, OrExit, complain, say};
use crate::http;
use crate::table::{Alignment, TextTable};
use crate::whom::{NodeQueryArgs, read, runtime};
use settings::SettingsArgs;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// After this long, a command says what it waits for.
const PATIENCE: Duration = Duration::from_secs(3);

/// Shows, creates, alters or drops namespaces, while the cluster serves.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring namespace list
  peer-ring namespace create sessions --ttl 30m --memory 512MiB --cache
  peer-ring namespace set default --consistency agreed
  peer-ring namespace set sessions -n 5
  peer-ring namespace set default --history 10m
  peer-ring namespace drop sessions --yes")]
pub struct NamespaceArgs {
    #[command(subcommand)]
    command: NamespaceCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum NamespaceCommand {
    /// Shows the namespaces with their settings.
    List(NodeQueryArgs),
    /// Creates a namespace. It succeeds too if the namespace exists with these settings.
    #[command(after_help = "\
It has the n of the namespace `default`. It is agreed, unless it is sloppy or has an r or a w.")]
    Create {
        #[command(flatten)]
        order: OrderArgs,
        #[command(flatten)]
        settings: SettingsArgs,
    },
    /// Changes the given settings of a namespace.
    #[command(after_help = "\
Other replica counts or quorums take effect once the owners have copied what they lack, and so do
causal and siblings. That needs all members. `peer-ring ring cancel` gives it up.

A namespace that becomes agreed is linearizable once its owners have compared their records. The command
waits three seconds for that, and then warns. `peer-ring wait --replicated` waits to the end.

A namespace that is causal or has siblings stays so.

Every member must speak wire version 5, and no older node can join afterwards. Only a change between
agreed and quorum needs no more than version 4. Set all to quorum before a rollback below that. A history needs
version 6, and keeps older nodes out until it is `none`.")]
    Set {
        #[command(flatten)]
        order: OrderArgs,
        #[command(flatten)]
        settings: SettingsArgs,
    },
    /// Deletes a namespace with all its keys.
    Drop {
        #[command(flatten)]
        order: OrderArgs,
        /// Confirms that the keys are to be deleted.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Clone, Debug, Args)]
struct OrderArgs {
    /// The namespace.
    name: String,
    /// Return when the order is decided, even if it has not taken effect yet.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    whom: NodeQueryArgs,
}

/// Runs the subcommand.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub fn namespace(NamespaceArgs { command }: &NamespaceArgs) -> Result<Exit, CommandFailure> {
    let runtime = runtime()?;
    match command {
        NamespaceCommand::List(NodeQueryArgs { whom, json }) => {
            let body = runtime.block_on(whom.get("/v1/namespaces"))?;
            let list: NamespaceList = read(&body)?;
            say(if *json { body } else { table(&list.namespaces) });
        }
        NamespaceCommand::Create { order, settings } => {
            runtime.block_on(order.give("PUT", settings.patch()))?;
        }
        NamespaceCommand::Set { order, settings } => {
            let patch = settings.patch();
            runtime.block_on(order.set(patch))?;
            if patch.consistency == Some(Consistency::Agreed) && !order.no_wait {
                runtime.block_on(order.await_comparison());
            }
        }
        NamespaceCommand::Drop { order, yes: true } => {
            runtime.block_on(order.give("DELETE", Patch::default()))?;
        }
        NamespaceCommand::Drop { order, yes: false } => {
            let cause = anyhow!("this deletes all keys of {}: pass --yes to confirm", order.name);
            return Err(cause).or_exit(Exit::Usage);
        }
    }
    Ok(Exit::Ok)
}

impl OrderArgs {
    async fn set(&self, patch: Patch) -> Result<(), CommandFailure> {
        if patch == Patch::default() {
            return Err(anyhow!("no setting is given; see --help")).or_exit(Exit::Usage);
        }
        let is_plain = |it: &Consistency| matches!(it, Consistency::Agreed | Consistency::Quorum);
        let is_alone = Patch { consistency: None, ..patch } == Patch::default();
        let Some(consistency) = patch.consistency.filter(|it| is_alone && is_plain(it)) else {
            return self.give("PATCH", patch).await;
        };
        if self.look().await?.is_some_and(|it| !is_plain(&it.consistency)) {
            return self.give("PATCH", patch).await;
        }
        // Nodes of any app take this order, and so do those of the release before.
        let (name, consistency) = (&self.name, consistency.as_str());
        let order =
            ConsistencyOrder { namespace: name.clone(), consistency: consistency.to_owned() };
        let NodeQueryArgs { whom, json } = &self.whom;
        let body = whom.post("/v1/ring/consistency", &serde_json::json!(order).to_string()).await?;
        let OrderDecided { epoch, .. } = read(&body)?;
        // It may have been quorum-clock before it was agreed.
        if self.look().await?.is_some_and(|it| !is_plain(&it.consistency)) {
            return self.give("PATCH", patch).await;
        }
        say(if *json {
            body
        } else {
            format!("ring {epoch}: the consistency of {name} is {consistency}")
        });
        Ok(())
    }

    /// Waits briefly until the owners of a namespace that has become agreed have compared their records, or else warns.
    async fn await_comparison(&self) {
        let (name, whom, began) = (&self.name, &self.whom.whom, Instant::now());
        loop {
            // The node may decide a ring a moment before it serves under it.
            if self.ring().await.is_ok_and(|ring| ring.agreed.contains(name))
                && whom.get("/v1/replicated").await.is_ok()
            {
                return;
            }
            if began.elapsed() > PATIENCE {
                return complain(format_args!(
                    "warning: if {name} was not agreed before, it is linearizable only once `peer-ring wait --replicated` \
                     returns: an owner may hold a failed write that the others lack"
                ));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Gives an order, waits for its effect, and shows the namespace.
    async fn give(&self, method: &str, patch: Patch) -> Result<(), CommandFailure> {
        let (name, began) = (&self.name, Instant::now());
        let body = self
            .whom
            .whom
            .order(method, &self.path(), &serde_json::json!(patch).to_string())
            .await?;
        let mut report: Option<NamespaceReport> =
            (!body.is_empty()).then(|| read(&body)).transpose()?;
        let (mut is_told, was_changing) = (false, report.as_ref().is_some_and(|it| it.is_changing));
        let since = match was_changing && !self.no_wait {
            true => Some(self.ring().await?.epoch),
            false => None,
        };
        // The last steps of a change come after its effect, and would hold up the next order.
        while !self.no_wait
            && (report.as_ref().is_some_and(|it| it.is_changing || it.is_dropped)
                || was_changing && self.ring().await?.goal.is_some())
        {
            if began.elapsed() > PATIENCE && !std::mem::replace(&mut is_told, true) {
                complain(
                    "waiting: this needs all members, and goes on without this command; `peer-ring ring` lists them",
                );
            }
            tokio::time::sleep(LOOK_EVERY).await;
            report = self.look().await?;
        }
        // A cancel may have ended another change, which came first.
        if let Some(epoch) = since
            && !report.as_ref().is_some_and(|it| is_met(patch, it))
            && self.is_cancelled_since(epoch).await?
        {
            return Err(anyhow!("the change of {name} was given up")).or_exit(Exit::Failed);
        }
        say(match report {
            report if self.whom.json => serde_json::json!(report).to_string(),
            Some(report) => table(&[report]),
            None => format!("{name} is dropped"),
        });
        Ok(())
    }

    async fn ring(&self) -> Result<RingReport, CommandFailure> {
        Ok(read(&self.whom.whom.get("/v1/ring").await?)?)
    }

    /// Whether the ring of `epoch`, or a later one, has cancelled a change.
    async fn is_cancelled_since(&self, epoch: u64) -> Result<bool, CommandFailure> {
        let RingHistory { history } = read(&self.whom.whom.get("/v1/ring/history").await?)?;
        Ok(history.iter().any(|ring| ring.epoch >= epoch && ring.reason == "cancelled"))
    }

    /// The namespace; `None` if the node shows none.
    async fn look(&self) -> Result<Option<NamespaceReport>, CommandFailure> {
        let answer = self.whom.whom.client().get(&self.path()).await;
        match answer {
            Ok(answer) if answer.status == 404 => Ok(None),
            answer => Ok(Some(read(&self.whom.whom.body(&self.path(), answer)?)?)),
        }
    }

    fn path(&self) -> String {
        format!("/v1/namespaces/{}", http::segment(&self.name))
    }
}

/// Whether `patch` gives settings, and the namespace of `report` has them all.
fn is_met(patch: Patch, report: &NamespaceReport) -> bool {
    let (given, shown) = (serde_json::json!(patch), serde_json::json!(report));
    let mut given = given.as_object().into_iter().flatten();
    patch != Patch::default() && given.all(|(name, value)| shown[name] == *value)
}

fn table(namespaces: &[NamespaceReport]) -> String {
    let (left, right) = (Alignment::Left, Alignment::Right);
    let mut table = TextTable::new([
        ("NAME", left),
        ("CONSISTENCY", left),
        ("N", right),
        ("R", right),
        ("W", right),
        ("TTL", right),
        ("ALSO", left),
    ]);
    for it in namespaces {
        let ttl = it.ttl_ms.map_or("-".to_owned(), |ms| format!("{:?}", Duration::from_millis(ms)));
        let memory = it.memory_bytes_max.map(|bytes| format!("at most {}", ByteSize(bytes)));
        let history = it.history_ms.map(|ms| format!("{:?} of history", Duration::from_millis(ms)));
        let also = [
            it.sloppy.then_some("sloppy"),
            it.cache.then_some("cache"),
            it.merge.map(|it| it.as_str()),
            memory.as_deref(),
            history.as_deref(),
            it.is_changing.then_some("changing"),
            it.is_dropped.then_some("being dropped"),
        ];
        let also = Vec::from_iter(also.into_iter().flatten()).join(", ");
        let [n, r, w] = [it.n, it.r, it.w].map(|count| count.to_string());
        table.row([it.name.clone(), it.consistency.as_str().to_owned(), n, r, w, ttl, also]);
    }
    table.to_string().trim_end().to_owned()
}
