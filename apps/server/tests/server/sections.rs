//! An app's block of the configuration.

use std::collections::{BTreeMap, HashSet};

use peer_ring_server::{Problems, Section};
use peer_ring_testkit::PATIENCE;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::shop::{Place, Settings, Shop, server};

#[test]
fn an_app_is_made_of_its_block_whose_text_stays_text() {
    let place = Place::new();
    let node =
        place.start(server(), "shop: {step: 5, cart_ttl_ms: 2m, greeting: 'Hi {{name}}, $USER'}");
    let shop = node.handle::<Shop>();
    assert_eq!(place.runtime.block_on(shop.ask("a".into())), Ok(5));
    let settings = shop.settings::<Settings>();
    assert_eq!((settings.cart_ttl_ms, &settings.greeting[..]), (120_000, "Hi {{name}}, $USER"));
}

#[test]
fn a_variable_overrides_one_field_of_the_block() {
    let place = Place::new();
    let variables = [("PEER_RING_SHOP_CART_TTL_MS", "3s"), ("PEER_RING_SHOP_PRICES_TEA", "4")];
    let node =
        place.start_with(server().variables(&variables), "shop: {step: 5, prices: {tea: 2}}");
    let settings = node.handle::<Shop>().settings::<Settings>();
    assert_eq!((settings.step, settings.cart_ttl_ms, settings.prices["tea"]), (5, 3_000, 4));
}

#[test]
fn a_wrong_block_is_refused_by_its_field_and_line() {
    let place = Place::new();
    for (block, expected) in [
        ("shop:\n  stpe: 1", "line 6: shop.stpe: unknown field `stpe`"),
        ("shop: {step: many}", "line 5: shop.step: \"many\" is not a whole number"),
        ("shop: {step: 2, step_max: 1}", "shop.step: is above step_max"),
        ("shop: {token: (hidden)}", "shop.token: is a placeholder"),
        ("shop: {}\nshop: {}", "duplicate key"),
        ("namespaces: {}", "unknown field `namespaces`, expected one of `cluster`, `shop`, "),
    ] {
        let (code, said) = place.refusal(server(), block);
        assert!(code == 78 && said.contains(expected), "{block}: {said}");
    }
}

#[test]
fn a_reload_applies_what_the_block_lists_and_nothing_else() {
    let place = Place::new();
    let node = place.start(server(), "shop: {step: 1, prices: {tea: 2}}");
    let shop = node.handle::<Shop>();
    let before = shop.settings::<Settings>();
    node.reload().unwrap();
    assert!(std::sync::Arc::ptr_eq(&before, &shop.settings()));
    place.write("shop: {step: 7, prices: {milk: 3}}");
    node.reload().unwrap();
    let after = place
        .runtime
        .block_on(async { timeout(PATIENCE, shop.settings_after(&before)).await.unwrap() });
    assert_eq!((after.step, &after.prices), (1, &[("milk".to_owned(), 3)].into()));
    let shown = place.client().get("/v1/config").unwrap().json();
    assert_eq!(shown["pending"][0]["field"], "shop.step");
    assert_eq!(shown["fields"]["shop.prices.milk"]["origin"], "file");
}

#[test]
fn a_reload_that_does_not_go_with_the_values_in_force_changes_nothing() {
    let place = Place::new();
    let node = place.start(server(), "shop: {step: 9}");
    place.write("shop: {step: 1, step_max: 5}");
    let said = node.reload().unwrap_err().to_string();
    assert!(said.ends_with("only a restart changes: shop.step: is above step_max"), "{said}");
    assert_eq!(node.handle::<Shop>().settings::<Settings>().step_max, None);
}

#[test]
fn a_secret_is_shown_nowhere() {
    let place = Place::new();
    let (_, said) = place.refusal(server(), "shop:\n  token: first-secret\n  stpe: 1");
    assert!(said.contains("stpe") && !said.contains("-secret"), "{said}");
    let node = place.start(server(), "shop: {token: first-secret}");
    place.write("shop: {token: other-secret}");
    let mut client = place.client();
    for answer in [client.post("/v1/config/reload", ""), client.get("/v1/config")] {
        let body = answer.unwrap().body;
        assert!(body.contains("shop.token") && !body.contains("-secret"), "{body}");
    }
    assert_eq!(node.handle::<Shop>().settings::<Settings>().token.as_deref(), Some("other-secret"));
}

#[test]
fn a_block_cannot_take_the_name_of_another() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    struct Ring {}
    impl Section for Ring {
        const NAME: &'static str = "ring";
    }
    let (code, said) = Place::new().refusal(server().section::<Ring>(), "");
    assert!(code == 70 && said.ends_with("the configuration has a block ring already"), "{said}");
}

#[test]
fn a_secret_that_is_no_field_is_a_mistake() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    struct Mail {
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<String>,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["key", "kye"];
    }
    let (code, said) = Place::new().refusal(server().section::<Mail>(), "");
    assert!(code == 70 && said.ends_with("is wrong: the block mail has no field kye"), "{said}");
}

#[test]
fn so_is_one_in_the_entries_of_a_map() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Mail {
        accounts: BTreeMap<String, Account>,
        variables: BTreeMap<String, String>,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["variables.KEY", "accounts.pin", "accounts.pim"];
    }
    let (_, said) = Place::new().refusal(server().section::<Mail>(), "");
    assert!(said.ends_with("is wrong: the block mail has no field accounts.pim"), "{said}");
}

#[test]
fn a_secret_in_a_list_or_of_the_wrong_type_is_not_shown() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Bank {
        pin: u32,
        branches: Vec<Bank>,
    }
    impl Section for Bank {
        const NAME: &'static str = "bank";
        const SECRETS: &'static [&'static str] = &["pin", "branches.pin"];
    }
    let (place, server) = (Place::new(), server().section::<Bank>());
    for block in ["bank: {pin: a-secret}", "bank: {branches: [{pin: a-secret}]}"] {
        let (_, said) = place.refusal(server.clone(), block);
        assert!(said.contains("pin: is wrong") && !said.contains("-secret"), "{said}");
    }
    let _node = place.start(server, "bank: {branches: [{pin: 987654321}]}");
    let shown = place.client().get("/v1/config").unwrap().body;
    assert!(shown.contains("bank.branches") && !shown.contains("987654321"), "{shown}");
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Account {
    user: String,
    pin: Option<u32>,
    pin_tries: u32,
}

#[test]
fn a_secret_is_hidden_in_each_entry_of_a_map_and_nothing_else_is() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Mail {
        accounts: BTreeMap<String, Account>,
        main: Account,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["accounts.pin"];
    }
    let (place, server) = (Place::new(), server().section::<Mail>());
    let (_, said) = place.refusal(server.clone(), "mail: {accounts: {ann: {pin: a-secret}}}");
    assert!(said.contains("pin: is wrong") && !said.contains("-secret"), "{said}");
    let (_, said) = place.refusal(server.clone(), "mail: {accounts: {ann: {pin_tries: many}}}");
    assert!(said.contains("\"many\" is not a whole number"), "{said}");
    let block = "mail: {accounts: {ann: {user: a, pin: 987654321}, bo: {}}, main: {pin: 7}}";
    let _node = place.start(server, block);
    let shown = place.client().get("/v1/config").unwrap().json();
    let fields = ["accounts.ann.user", "accounts.ann.pin", "accounts.bo.pin", "main.pin"];
    let values = fields.map(|it| shown["fields"][format!("mail.{it}")]["value"].to_string());
    assert_eq!(values, ["\"a\"", "\"(hidden)\"", "null", "7"]);
}

#[test]
fn a_secret_in_a_flattened_field_is_not_shown() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    struct Mail {
        #[serde(flatten)]
        teams: BTreeMap<String, Vec<Account>>,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["pin"];
    }
    let (place, server) = (Place::new(), server().section::<Mail>());
    let (_, said) = place.refusal(server.clone(), "mail: {sales: [{pin: a-secret}]}");
    assert!(said.contains("is wrong") && !said.contains("-secret"), "{said}");
    let _node = place.start(server, "mail: {sales: [{user: ann, pin: 987654321}]}");
    let shown = place.client().get("/v1/config").unwrap().body;
    assert!(shown.contains("\"ann\"") && !shown.contains("987654321"), "{shown}");
}

#[test]
fn a_field_that_a_reload_would_reset_is_refused() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Mail {
        host: String,
        #[serde(skip_serializing)]
        key: String,
        #[serde(skip_serializing)]
        pin: u32,
        relays: Vec<Mail>,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["key"];
    }
    let (place, server) = (Place::new(), server().section::<Mail>());
    for block in ["mail: {key: a-secret}", "mail: {pin: 7}", "mail: {relays: [{pin: 7}]}"] {
        let (_, said) = place.refusal(server.clone(), block);
        assert!(said.contains("mail: has a value that") && !said.contains("-secret"), "{said}");
    }
    let node = place.start(server, "mail: {host: a}");
    place.write("mail: {host: a, pin: 7}");
    assert!(format!("{:#}", node.reload().unwrap_err()).contains("mail: has a value that"));
}

#[test]
fn a_default_that_a_reload_would_reset_is_a_mistake() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    struct Mail {
        #[serde(skip_serializing)]
        key: String,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
    }
    let (code, said) = Place::new().refusal(server().section::<Mail>(), "");
    assert!(code == 70 && said.contains("the default of the block mail has a value"), "{said}");
}

#[test]
fn a_reload_adds_and_removes_a_field_that_is_serialised_only_if_set() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    struct Mail {
        #[serde(skip_serializing_if = "Option::is_none")]
        host: Option<String>,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const RELOADED: &'static [&'static str] = &["host"];
    }
    let place = Place::new();
    let node = place.start(server().section::<Mail>(), "");
    for (block, host) in [("mail: {host: a}", Some("a")), ("", None)] {
        place.write(block);
        node.reload().unwrap();
        let shown = place.client().get("/v1/config").unwrap().json();
        assert_eq!(shown["fields"]["mail.host"]["value"].as_str(), host);
    }
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Bank {
    keys: Vec<String>,
    is_broke: bool,
}

impl Section for Bank {
    const NAME: &'static str = "bank";
    const SECRETS: &'static [&'static str] = &["keys"];

    fn check(&self, problems: &mut Problems) {
        if self.is_broke {
            problems.add("is_broke", "is set");
        }
    }
}

#[test]
fn a_secret_that_is_a_list_is_hidden_too() {
    let place = Place::new();
    let _node = place.start(server().section::<Bank>(), "bank: {keys: [first-secret]}");
    let body = place.client().get("/v1/config").unwrap().body;
    assert!(body.contains("bank.keys") && !body.contains("-secret"), "{body}");
}

#[test]
fn a_secret_that_has_run_into_its_name_is_not_shown() {
    let (place, server) = (Place::new(), server().section::<Bank>());
    for (block, hint) in [
        ("bank: {keys:a-secret}", "begins with `keys`: is a colon"),
        ("bank: {keys:a-secret?}", "begins with `keys`: is a colon"),
        ("bank: {keys=a-secret}", "begins with `keys`: is a colon"),
        ("bank: {keys a-secret}", "begins with `keys`: is a colon"),
        ("bank: {kyes: [a-secret]}", "unknown field `kyes`"),
    ] {
        let (_, said) = place.refusal(server.clone(), block);
        assert!(said.contains(hint) && !said.contains("-secret"), "{said}");
    }
}

#[test]
fn what_follows_a_comma_in_a_secret_is_not_shown() {
    #[derive(Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Mail {
        key: String,
        port: u16,
        variables: BTreeMap<String, String>,
    }
    impl Section for Mail {
        const NAME: &'static str = "mail";
        const SECRETS: &'static [&'static str] = &["key", "variables.KEY"];
    }
    let (place, server) = (Place::new(), server().section::<Mail>());
    for rest in ["rest", " rest ", "rest,rest2", "rest:rest", "rest rest", "rest.rest", "rest`rest"]
    {
        for block in ["{key: a,REST}", "{key: a,REST, port: 1}", "{variables: {KEY: a,REST}}"] {
            let (_, said) =
                place.refusal(server.clone(), &format!("mail: {}", block.replace("REST", rest)));
            assert!(said.contains("a comma in quotes") && !said.contains("rest"), "{said}");
        }
    }
    let (_, said) = place.refusal(server.clone(), "mail: {key: a,rest: rest}");
    assert!(said.contains("a comma in quotes") && !said.contains("rest"), "{said}");
    for (block, hint) in [("{key: a, prot: 1}", "`prot`"), ("{key: a,port: x}", "mail.port: ")] {
        let (_, said) = place.refusal(server.clone(), &format!("mail: {block}"));
        assert!(said.contains(hint), "{said}");
    }
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Gate {
    users_by_token: BTreeMap<String, String>,
    auth: Option<Auth>,
    hosts: HashSet<String>,
    ports: Vec<u16>,
}

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Auth {
    Token(String),
}

impl Section for Gate {
    const NAME: &'static str = "gate";
    const RELOADED: &'static [&'static str] = &["users_by_token"];
    const SECRETS: &'static [&'static str] = &["users_by_token", "auth.token"];
}

#[test]
fn no_name_within_a_secret_is_shown() {
    let (place, server) = (Place::new(), server().section::<Gate>());
    for block in [
        "gate: {auth: a-secret}",
        "gate: {auth: {token:a-secret}}",
        "gate: {auth: {token: !a-secret }}",
        "gate: {users_by_token: {a:a-secret}}",
        "gate: {users_by_token: {a-secret: [ann]}}",
    ] {
        let (_, said) = place.refusal(server.clone(), block);
        assert!(!said.contains("-secret"), "{said}");
    }
    let _node = place.start(server, "gate: {users_by_token: {a-secret: ann}}");
    place.write("gate: {users_by_token: {b-secret: bo}}");
    let reloaded = place.client().post("/v1/config/reload", "").unwrap();
    assert!(!reloaded.body.contains("-secret"), "{}", reloaded.body);
    assert_eq!(reloaded.json()["changes"][0]["field"], "gate.users_by_token");
    assert!(reloaded.json()["changes"][1].is_null());
}

#[test]
fn another_order_is_a_change_of_a_list_and_none_of_a_set() {
    let place = Place::new();
    let block = |ports| format!("gate: {{hosts: [a, b, c, d, e, f, g, h], ports: {ports}}}");
    let _node = place.start(server().section::<Gate>(), &block("[1, 2]"));
    place.write(&block("[2, 1]"));
    let changes = &place.client().post("/v1/config/reload", "").unwrap().json()["changes"];
    assert!(changes[0]["field"] == "gate.ports" && changes[1].is_null(), "{changes}");
}

#[test]
fn the_problems_of_all_blocks_are_said() {
    let blocks = "bank: {is_broke: true}\nshop: {step: 2, step_max: 1}";
    let (_, said) = Place::new().refusal(server().section::<Bank>(), blocks);
    assert!(said.contains("bank.is_broke: ") && said.contains("shop.step: "), "{said}");
}
