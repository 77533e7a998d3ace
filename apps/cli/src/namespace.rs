//! `peer-ring namespace`: shows the namespaces, and changes their consistency.

use clap::{Args, Subcommand};
use peer_ring::admin::api::{ConsistencyOrder, OrderDecided};
use peer_ring_kv::namespace::{Consistency, NamespaceList, NamespaceReport};

use crate::exit::{CommandFailure, Exit, say};
use crate::table::{Alignment, TextTable};
use crate::whom::{NodeQueryArgs, read, runtime};

/// Shows the namespaces, or changes the consistency of one.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  peer-ring namespace list
  peer-ring namespace set default --consistency agreed")]
pub struct NamespaceArgs {
    #[command(subcommand)]
    command: NamespaceCommand,
}

#[derive(Clone, Debug, Subcommand)]
enum NamespaceCommand {
    /// Shows a node's namespaces with their settings.
    List(NodeQueryArgs),
    /// Changes the consistency of a namespace in the whole cluster, while it serves.
    #[command(after_help = "\
In an agreed namespace all commands on a key are linearizable. In a quorum namespace plain writes are
cheaper, and the last one wins. The nodes' configuration chooses quorum-clock, causal and siblings.

Before a namespace becomes agreed, every member must be up and speak wire version 4. While one is
agreed, no node of an older release can join. So set all to quorum before a rollback.")]
    Set {
        /// The namespace.
        name: String,
        /// Its new consistency.
        #[arg(long, value_parser = ["agreed", "quorum"])]
        consistency: String,
        #[command(flatten)]
        whom: NodeQueryArgs,
    },
}

/// Runs the subcommand.
///
/// # Errors
/// The node does not respond, or rejects the request.
pub fn namespace(NamespaceArgs { command }: &NamespaceArgs) -> Result<Exit, CommandFailure> {
    match command {
        NamespaceCommand::List(NodeQueryArgs { whom, json }) => {
            let body = runtime()?.block_on(whom.get("/v1/namespaces"))?;
            let list = read(&body)?;
            say(if *json { body } else { table(&list).to_string().trim_end().to_owned() });
        }
        NamespaceCommand::Set { name, consistency, whom: NodeQueryArgs { whom, json } } => {
            let order =
                ConsistencyOrder { namespace: name.clone(), consistency: consistency.clone() };
            let order = serde_json::json!(order).to_string();
            let body = runtime()?.block_on(whom.post("/v1/ring/consistency", &order))?;
            let OrderDecided { epoch, .. } = read(&body)?;
            // A node of an app other than the store has no such list.
            let list = runtime()?.block_on(whom.get("/v1/namespaces")).ok();
            let configured = list.and_then(|body| configured(&read(&body).ok()?, name));
            let consistency = configured.filter(|_| consistency == "quorum").unwrap_or(consistency);
            say(if *json {
                body
            } else {
                format!("ring {epoch}: the consistency of {name} is {consistency}")
            });
        }
    }
    Ok(Exit::Ok)
}

/// The consistency that a namespace has from the configuration, and keeps when it is set to `quorum`.
fn configured<'a>(list: &NamespaceList, name: &str) -> Option<&'a str> {
    let listed = list.namespaces.iter().find(|it| it.name == name)?.consistency;
    (!matches!(listed, Consistency::Agreed | Consistency::Quorum)).then(|| listed.as_str())
}

fn table(list: &NamespaceList) -> TextTable<7> {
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
    for NamespaceReport { name, consistency, n, r, w, ttl_ms, sloppy, cache, merge } in
        &list.namespaces
    {
        let ttl = ttl_ms.map_or("-".to_owned(), |ms| format!("{ms}ms"));
        let also =
            [sloppy.then_some("sloppy"), cache.then_some("cache"), merge.map(|it| it.as_str())];
        let also = also.into_iter().flatten();
        let ([n, r, w], also) = ([n, r, w].map(u8::to_string), Vec::from_iter(also).join(", "));
        table.row([name.clone(), consistency.as_str().to_owned(), n, r, w, ttl, also]);
    }
    table
}
