//! The key file, which is read at startup and polled while the node runs.
//!
//! Polling is used instead of a signal, because whatever updates a mounted secret rarely knows
//! which process to notify. The content is compared, not the modification time, which a copy may
//! preserve. New content takes effect after two consecutive polls have read it, because the first
//! may have seen a partial write.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};

use peer_ring_discovery_core::swim::GossipKeys;

use crate::BadSetting;

/// How often the file is polled.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// The largest file that is read.
const BYTES_MAX: u64 = 64 * 1024;

/// A file whose keys are in use.
pub(super) struct KeysFile {
    path: PathBuf,
    looks: PollHistory,
}

impl KeysFile {
    /// Reads the keys at the start.
    pub(super) fn read(path: PathBuf) -> Result<(GossipKeys, Self), BadSetting> {
        let look = look(&path);
        let keys = keys_of(&path, &look).map_err(|problem| {
            BadSetting::new("keys_file", format!("{problem}; it needs one key on each line"))
        })?;
        Ok((keys, Self { path, looks: PollHistory::since(look) }))
    }

    /// Sends the keys whenever they change, until the receiver is dropped.
    pub(super) fn follow(self) -> mpsc::Receiver<GossipKeys> {
        let (tell, told) = mpsc::channel(1);
        tokio::spawn(self.tell_for_ever(tell));
        told
    }

    async fn tell_for_ever(self, tell: mpsc::Sender<GossipKeys>) {
        let Self { path, mut looks } = self;
        let mut ticks = interval(LOOK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                () = tell.closed() => return,
                _ = ticks.tick() => {}
            }
            let looked = path.clone();
            let Ok(look) = spawn_blocking(move || look(&looked)).await else { return };
            let Some(news) = looks.news(look) else { continue };
            match keys_of(&path, news) {
                Ok(keys) => {
                    tracing::info!(file = %path.display(), "swim reloaded its keys");
                    // Sending fails only if the receiver is gone, which ends the loop.
                    let _ = tell.send(keys).await;
                }
                Err(problem) => tracing::warn!(
                    "swim keeps the keys that it has, since keys_file cannot be used: {problem}"
                ),
            }
        }
    }
}

/// The result of a poll: the file's text, or the read error.
type PollResult = Result<String, String>;

fn look(path: &Path) -> PollResult {
    let read = || -> io::Result<String> {
        let mut text = String::new();
        File::open(path)?.take(BYTES_MAX + 1).read_to_string(&mut text)?;
        Ok(text)
    };
    read().map_err(|error| error.to_string())
}

fn keys_of(path: &Path, look: &PollResult) -> Result<GossipKeys, String> {
    let path = path.display();
    match look {
        Err(error) => Err(format!("cannot read {path}: {error}")),
        Ok(text) if text.len() as u64 > BYTES_MAX => {
            Err(format!("{path} is larger than {BYTES_MAX} bytes"))
        }
        Ok(text) => GossipKeys::of_lines(text).map_err(|bad| format!("{path} {bad}")),
    }
}

/// The results of earlier polls.
struct PollHistory {
    /// The last reported result.
    told: PollResult,
    last: PollResult,
}

impl PollHistory {
    fn since(first: PollResult) -> Self {
        Self { told: first.clone(), last: first }
    }

    /// Records a poll and returns the change to report, if any.
    fn news(&mut self, look: PollResult) -> Option<&PollResult> {
        let is_steady = look == self.last;
        self.last = look;
        if !is_steady || self.last == self.told {
            return None;
        }
        self.told.clone_from(&self.last);
        Some(&self.told)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "the old key, which is long\n";
    const BOTH: &str = "the new key, which is long\nthe old key, which is long\n";

    fn text(text: &str) -> PollResult {
        Ok(text.to_owned())
    }

    #[test]
    fn what_only_one_look_saw_is_no_news() {
        let mut looks = PollHistory::since(text(OLD));
        assert!(looks.news(text(OLD)).is_none());
        // A partial write.
        assert!(looks.news(text("the new key, whi")).is_none());
        assert!(looks.news(text(BOTH)).is_none());
        assert_eq!(looks.news(text(BOTH)), Some(&text(BOTH)));
        assert!(looks.news(text(BOTH)).is_none());
    }

    #[test]
    fn a_file_that_is_gone_for_a_moment_is_no_news_and_one_that_stays_away_is_told_once() {
        let gone = || Err("gone".to_owned());
        let mut looks = PollHistory::since(text(OLD));
        assert!(looks.news(gone()).is_none());
        assert!(looks.news(text(OLD)).is_none());
        assert!(looks.news(text(OLD)).is_none());
        assert!(looks.news(gone()).is_none());
        assert_eq!(looks.news(gone()), Some(&gone()));
        assert!(looks.news(gone()).is_none());
    }

    #[test]
    fn a_file_that_has_no_usable_key_is_refused_by_the_name_of_its_field() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys");
        let refused = || KeysFile::read(path.clone()).map(drop).unwrap_err();
        assert!(refused().problem.starts_with("cannot read "), "{}", refused());
        for (text, says) in
            [("\n", "is empty"), ("short", "5 bytes"), (&"x".repeat(70_000), "larger")]
        {
            std::fs::write(&path, text).unwrap();
            let bad = refused();
            assert!(bad.field == "keys_file" && bad.problem.contains(says), "{bad}");
        }
        std::fs::write(&path, OLD).unwrap();
        assert!(KeysFile::read(path).is_ok());
    }
}
