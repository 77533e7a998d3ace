use super::*;

/// Parses a file in which `{a}` and `{b}` stand for the hashes of the passwords `a` and `b`.
fn parse(text: &str) -> Result<Users, String> {
    let [a, b] = [b"a", b"b"].map(|password| PasswordHash::of(password).to_string());
    text.replace("{a}", &a).replace("{b}", &b).parse()
}

fn name(login: Option<Login>) -> Option<String> {
    login.map(|login| login.user.name.clone())
}

#[test]
fn a_hash_is_what_sha256sum_prints() {
    let printed = "sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";
    assert_eq!(PasswordHash::of(b"a").to_string(), printed);
    let (password, hash) = PasswordHash::generate();
    assert_eq!((password.len(), hash), (48, PasswordHash::of(password.as_bytes())));
    assert_ne!(password, PasswordHash::generate().0);
}

#[test]
fn a_password_opens_its_own_user_only() {
    let users = parse("ann {a}\nbob {b}\ncat read:*").unwrap();
    assert_eq!(name(users.log_in(b"ann", b"a")).as_deref(), Some("ann"));
    assert_eq!(name(users.log_in_by_token(b"b")).as_deref(), Some("bob"));
    for (user, password) in [("ann", "b"), ("ann", ""), ("cat", ""), ("default", "a"), ("x", "a")] {
        assert_eq!(name(users.log_in(user.as_bytes(), password.as_bytes())), None, "{user}");
    }
    assert_eq!(name(users.anonymous()), None, "a default user that is not listed is shut");
}

#[test]
fn the_open_default_user_takes_any_password_and_lends_that_to_nobody() {
    let users = parse("default nopass read:*\nann {a} operate:*").unwrap();
    assert_eq!(name(users.log_in(b"default", b"a")).as_deref(), Some("default"));
    assert_eq!(name(users.log_in(b"ann", b"b")), None);
    assert_eq!(name(users.log_in_by_token(b"b")), None);
}

#[test]
fn the_lines_of_a_user_add_up() {
    let users =
        parse("\u{feff}# users\r\nann read:* {a} # old\r\n\nann write,operate:carts {b}").unwrap();
    let ann = users.log_in(b"ann", b"b").unwrap().user;
    assert!(users.log_in(b"ann", b"a").is_some());
    assert_eq!(ann.rights_in("carts"), Rights::ALL);
    assert_eq!(ann.rights_in("cart"), Rights::READ);
    assert_eq!(ann.rights_in(EVERY_NAMESPACE), Rights::READ);
}

#[test]
fn a_login_outlasts_its_password_but_not_its_user() {
    let before = parse("default nopass\nann {a} read,write:*").unwrap();
    let (ann, anybody) = (before.log_in(b"ann", b"a").unwrap(), before.anonymous().unwrap());
    let renewed = parse("ann {b} read:*").unwrap().renew(&ann).unwrap();
    assert_eq!(renewed.user.rights_in("carts"), Rights::READ);
    for after in ["bob {a}", "ann read:*"] {
        assert_eq!(name(parse(after).unwrap().renew(&ann)), None, "{after}");
    }
    assert_eq!(name(parse("default {a}").unwrap().renew(&anybody)), None);
}

#[test]
fn a_login_does_not_pass_to_a_later_user_of_its_name() {
    let mut history = UserHistory::default();
    let mut read = |name: &str, password: &[u8]| {
        Users::parse(&format!("{name} {}", PasswordHash::of(password)), &mut history).unwrap()
    };
    let login = read("ann", b"a").log_in(b"ann", b"a").unwrap();
    assert!(read("ann", b"b").renew(&login).is_some());
    read("bob", b"a");
    assert!(read("ann", b"b").renew(&login).is_none());
}

#[test]
fn a_mistake_is_placed_and_not_quoted() {
    for (text, says) in [
        ("ann hunter2", "line 1, word 2: expected sha256:HASH"),
        ("\nann {a} hunter2:*", "line 2, word 3: the rights are"),
        ("ann read:hunter2!", "the name of a namespace"),
        ("ann :carts", "the rights are"),
        ("ann sha256:hunter2", "64 hex digits"),
        ("ann {a}0", "64 hex digits"),
        ("ann:hunter2", "line 1, word 1: a user's name"),
        ("ann nopass", "only the user default"),
        ("ann {a}\nbob {a}", "line 2, word 2: another user has the same password"),
        ("# nobody", "it lists no user"),
    ] {
        let problem = parse(text).unwrap_err();
        assert!(problem.contains(says) && !problem.contains("hunter2"), "{text}: {problem}");
    }
}
