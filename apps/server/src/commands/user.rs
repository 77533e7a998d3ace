//! `peer-ring user`: adds a user, a password or rights to the file of users.

use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use peer_ring::Wall;
use peer_ring::security::{Grant, PasswordHash, SlowHash, User, Users};

use crate::exit::{CommandFailure, Exit, OrExit, say};
use crate::utc::Utc;

/// Adds a user, or gives one more rights or another password.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Appends to the file, which it creates if need be. It prints a new random password, unless it only adds
rights to a user that has one. The file gets only the hash. Earlier passwords stay valid until you
delete their lines. Every node needs a copy of the file.

Examples:
  peer-ring user shop read,write:carts read:pages --file users
  peer-ring user admin 'read,write,operate:*' --file users > admin.password
  peer-ring user shop --file users    # a second password, to replace the first
  peer-ring user mailer 'write:jobs/mail-*' --file users --password-file chosen.password")]
pub struct UserArgs {
    /// The user's name.
    #[arg(value_parser = name)]
    name: String,
    /// Some of read, write and operate, then a namespace or * for all. With /PREFIX* after it, only for the keys, queues
    /// or topics that begin so.
    #[arg(value_name = "RIGHTS:NAMESPACE")]
    grants: Vec<Grant>,
    /// The file that `users.file` names.
    #[arg(long)]
    file: PathBuf,
    /// Adds the password in this file instead of a random one. It is hashed with Argon2, and is no bearer token.
    #[arg(long, value_name = "FILE", value_parser = chosen)]
    password_file: Option<SlowHash>,
}

/// Appends the user's lines.
///
/// # Errors
/// The file cannot be written, or is not a file of users.
pub fn user(options: &UserArgs) -> Result<Exit, CommandFailure> {
    let UserArgs { name, grants, file: path, password_file: chosen } = options;
    let place = || path.display().to_string();
    let mut before = String::new();
    let opened = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path);
    let mut file = opened.with_context(place)?;
    file.read_to_string(&mut before).with_context(place)?;
    let mut lines =
        String::from(if before.is_empty() || before.ends_with('\n') { "" } else { "\n" });
    if !grants.is_empty() {
        let grants: Vec<_> = grants.iter().map(Grant::to_string).collect();
        lines += &format!("{name} {}\n", grants.join(" "));
    }
    let known = before.parse::<Users>().ok();
    let has_one =
        known.as_ref().and_then(|it| it.find(name.as_bytes())).is_some_and(User::has_password);
    let password =
        (chosen.is_none() && (grants.is_empty() || !has_one)).then(PasswordHash::generate);
    let hash = password.as_ref().map(|(_, hash)| hash.to_string());
    if let Some(hash) = hash.or(chosen.as_ref().map(SlowHash::to_string)) {
        let now = Wall(SystemTime::UNIX_EPOCH.elapsed()?.as_millis().try_into()?);
        lines += &format!("{name} {hash} # {}\n", Utc(now));
    }
    let whole = (before + &lines).parse::<Users>();
    whole.map_err(|problem| anyhow!("{}: {problem}", place())).or_exit(Exit::Data)?;
    file.write_all(lines.as_bytes()).and_then(|()| file.sync_all()).with_context(place)?;
    if let Some((password, _)) = password {
        say(password);
    }
    Ok(Exit::Ok)
}

fn chosen(file: &str) -> anyhow::Result<SlowHash> {
    let text = std::fs::read_to_string(file)?;
    let password = text.trim_end_matches(['\r', '\n']);
    ensure!(
        !password.is_empty() && !password.contains('\n'),
        "it must have one line, the password"
    );
    Ok(SlowHash::of(password.as_bytes()))
}

fn name(text: &str) -> Result<String, &'static str> {
    User::check_name(text).map(|()| text.to_owned())
}
