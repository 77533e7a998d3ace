//! What `COMMAND` and `ACL CAT` report of the commands of modules.

use std::pin::Pin;

use peer_ring::security::Rights;
use peer_ring_fronts::Replies;

use super::*;

type Served<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

/// A command of this name, with one key.
struct WithRow(&'static str);

impl RedisCommand for WithRow {
    fn name(&self) -> &'static str {
        self.0
    }

    fn spec(&self) -> CommandSpec {
        CommandSpec::new(self.0, 2).with_keys(KeyPositions::First).with_summary("Sells.")
    }

    fn serve<'a>(&'a self, _: &'a [Request], _: Replies<'a>) -> Served<'a> {
        Box::pin(async {})
    }
}

/// A command that has only a name and rights.
struct WithoutRow(&'static str, Rights);

impl RedisCommand for WithoutRow {
    fn name(&self) -> &'static str {
        self.0
    }

    fn rights(&self) -> Rights {
        self.1
    }

    fn serve<'a>(&'a self, _: &'a [Request], _: Replies<'a>) -> Served<'a> {
        Box::pin(async {})
    }
}

fn told(line: &str) -> String {
    let module: [Arc<dyn RedisCommand>; 4] = [
        Arc::new(WithRow("sell")),
        Arc::new(WithRow("get")),
        Arc::new(WithoutRow("restock", Rights::WRITE)),
        Arc::new(WithoutRow("stock", Rights::READ)),
    ];
    let mut world =
        World::with_module(roomy(), RedisConfig::default(), Settings::default(), &module);
    world.types(line).told().trim_end().to_owned()
}

#[test]
fn command_reports_the_rows_of_modules_after_those_of_the_store() {
    let count = crate::redis::command::ROWS.len() + 3;
    assert_eq!(told("COMMAND COUNT"), format!(":{count}"));
    assert!(told("COMMAND").starts_with(&format!("*{count} *10 ")));
    assert!(told("COMMAND LIST").ends_with(" $4 sell $7 restock $5 stock"));
    assert!(told("COMMAND INFO SELL").starts_with("*1 *10 $4 sell :2 *1 +write :1 :1 :1 "));
    assert_eq!(told("COMMAND DOCS sell"), "*2 $4 sell *4 $7 summary $6 Sells. $5 group $6 module");
    assert_eq!(told("COMMAND GETKEYS sell hat"), "*1 $3 hat");
}

#[test]
fn a_command_without_a_row_is_a_write_only_if_it_needs_that_right() {
    assert!(told("COMMAND INFO stock").starts_with("*1 *10 $5 stock :-1 *0 :0 :0 :0 *1 +@slow "));
    assert!(told("ACL CAT write").ends_with(" $4 sell $7 restock"));
}

#[test]
fn a_command_that_the_store_hides_is_not_reported() {
    assert_eq!(told("COMMAND LIST FILTERBY PATTERN get"), "*1 $3 get");
    assert!(told("COMMAND DOCS get").contains("Reads a value."));
}
