//! An app with a Redis command of its own, on a node without the key-value store.
//!
//! `redis_command [HOST:PORT]` serves until it is stopped. Then try `redis-cli counter.add hits 5`.

use std::pin::Pin;
use std::sync::Arc;

use peer_ring::{App, Config, Handle, Key, Node, Plan, Records};
use peer_ring_fronts::{
    CommandSpec, FrontConfig, FrontSecurity, KeyPositions, Module, RedisCommand, RedisConfig,
    Replies, Request, serve,
};
use serde::{Deserialize, Serialize};

#[derive(Clone)]
struct Counters;

#[derive(Clone, Serialize, Deserialize)]
struct Add {
    name: String,
    by: i32,
}

impl App for Counters {
    const NAME: &'static str = "counters";
    type Command = Add;
    type Reply = i64;

    fn key(command: &Add) -> Key {
        Key::from(&command.name)
    }

    fn plan(&self, _: &Add) -> Plan {
        Plan::primary(3, 2)
    }

    fn handle(&mut self, records: &mut Records<'_>, Add { name, by }: Add) -> i64 {
        let total = records.get_as::<i64>(&name).unwrap_or(0).saturating_add(by.into());
        records.put_as(&name, &total);
        total
    }
}

/// `COUNTER.ADD name by`.
struct AddCommand(Handle<Counters>);

impl RedisCommand for AddCommand {
    fn name(&self) -> &'static str {
        "counter.add"
    }

    fn spec(&self) -> CommandSpec {
        CommandSpec::new(self.name(), 3)
            .with_keys(KeyPositions::First)
            .with_summary("Adds to a counter.")
    }

    fn serve<'a>(
        &'a self,
        requests: &'a [Request],
        mut replies: Replies<'a>,
    ) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
        Box::pin(async move {
            for request in requests {
                let Some(add) = parse(request) else {
                    replies.refuse("give a name in UTF-8, and an integer of 32 bits");
                    continue;
                };
                match self.0.ask(add).await {
                    Ok(total) => replies.succeed(|writer| writer.integer(total)),
                    Err(failure) => replies.fail(&failure),
                }
            }
        })
    }
}

fn parse(request: &Request) -> Option<Add> {
    let text = |at| str::from_utf8(request.get(at)?).ok();
    Some(Add { name: text(1)?.to_owned(), by: text(2)?.parse().ok()? })
}

#[actix_rt::main]
async fn main() -> anyhow::Result<()> {
    let mut config = Config::new("n1")?; // a cluster by itself
    config.listen = "127.0.0.1:0".parse()?;
    let node = Node::builder().config(config).app(Counters).start().await?;
    node.ready().await;

    let mut module = Module::new(Counters::NAME);
    module.redis.push(Arc::new(AddCommand(node.handle())));
    let mut redis = RedisConfig::default();
    redis.listen = std::env::args().nth(1).unwrap_or(redis.listen);
    let fronts = FrontConfig { redis: Some(redis), ..FrontConfig::default() };
    let serving = serve(node.handle(), fronts, FrontSecurity::default(), vec![module]).await?;
    println!("{}", serving.redis().expect("a Redis front is configured"));

    tokio::signal::ctrl_c().await?;
    serving.stop().await;
    node.stop().await;
    Ok(())
}
