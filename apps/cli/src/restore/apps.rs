//! The restore of the apps besides the store: which are restored, and the gates around their records.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};

use anyhow::anyhow;
use futures::stream::{self, StreamExt, TryStreamExt};
use peer_ring::App;
use peer_ring::backup::{Contents, Found, RestoreStep};
use peer_ring_kv::backup::file::AppBlock;
use peer_ring_limiter::Budgets;

use super::RestoreArgs;
use super::contents::BackupSummary;
use crate::backup::remote::{RemoteNode, json};
use crate::exit::{CommandFailure, say};
use crate::http::segment;

/// The most partitions that do a step at once.
const STEPS_MAX: usize = 16;

/// The apps that are being restored.
pub struct AppRestore<'a> {
    remote: &'a RemoteNode,
    id: u64,
    /// The cluster's number of partitions.
    partitions: u32,
    /// Each app, and whether its records are deleted first.
    chosen: BTreeMap<String, bool>,
}

/// What becomes of an app of the backup.
enum Verdict {
    Restore {
        replaces: bool,
    },
    /// The backup has no record of it.
    Nothing,
    /// Its records are current, or cannot be written, for this reason.
    Unfit(String),
}

impl<'a> AppRestore<'a> {
    /// Chooses the apps, and says which are skipped. It writes nothing.
    pub async fn plan(
        options: &'a RestoreArgs,
        backup: &BackupSummary,
    ) -> Result<Self, CommandFailure> {
        let (remote, id) = (&options.remote, RandomState::new().hash_one(()));
        let mut this = Self { remote, id, partitions: 0, chosen: BTreeMap::new() };
        let mut names = backup.apps();
        names.retain(|name| !options.skip_app.contains(name));
        let cluster = if names.is_empty() { None } else { remote.contents_if_any().await? };
        this.partitions = cluster.as_ref().map_or(0, |it| it.partitions);
        for name in names {
            match this.judge(options, backup, cluster.as_ref(), &name).await? {
                Verdict::Restore { replaces } => _ = this.chosen.insert(name, replaces),
                Verdict::Nothing => {}
                // Budgets are not worth the failure of a restore.
                Verdict::Unfit(why)
                    if name == Budgets::NAME && !options.replace_app.contains(&name) =>
                {
                    say(format_args!("skipping app {name}: {why}"));
                }
                Verdict::Unfit(why) => {
                    return Err(
                        anyhow!("app {name}: {why}; --skip-app {name} leaves it out").into()
                    );
                }
            }
        }
        Ok(this)
    }

    async fn judge(
        &self,
        options: &RestoreArgs,
        backup: &BackupSummary,
        cluster: Option<&Contents>,
        name: &String,
    ) -> Result<Verdict, CommandFailure> {
        let (is_asked, has_records) =
            (options.replace_app.contains(name), backup.records_of(name) > 0);
        let app = cluster.and_then(|it| it.apps.iter().find(|app| app.name == *name));
        let why = match app {
            _ if backup.has_siblings(name) => {
                "it has siblings, which cannot be restored".to_owned()
            }
            None if cluster.is_none() => "the node's release cannot restore apps".to_owned(),
            None => "the node does not run it".to_owned(),
            Some(app) if !app.may_write => format!("this user lacks the right write:{name}"),
            Some(app)
                if !app.has_position && has_records && backup.partitions() != self.partitions =>
            {
                format!("it has no POSITION, and so needs {} partitions", backup.partitions())
            }
            Some(_) if !has_records && !is_asked => return Ok(Verdict::Nothing),
            Some(_) => {
                let found = self.each(name, RestoreStep::Survey).await?;
                match found {
                    Found { has_records: false, is_closed } => {
                        return Ok(Verdict::Restore { replaces: is_closed || is_asked });
                    }
                    Found { is_closed, .. } if is_closed || is_asked => {
                        return Ok(Verdict::Restore { replaces: true });
                    }
                    Found { .. } if options.only_missing => {
                        say(format_args!("skipping app {name}: it has records"));
                        return Ok(Verdict::Nothing);
                    }
                    Found { .. } => format!("it has records, which --replace-app {name} deletes"),
                }
            }
        };
        Ok(if has_records || is_asked { Verdict::Unfit(why) } else { Verdict::Nothing })
    }

    /// Closes all gates, and then deletes the records that are replaced.
    pub async fn close(&mut self) -> Result<(), CommandFailure> {
        for (name, replaces) in self.chosen.clone() {
            if replaces {
                self.each(&name, RestoreStep::Replace).await?;
                self.each(&name, RestoreStep::Clear).await?;
            } else if self.each(&name, RestoreStep::Close).await?.has_records {
                self.each(&name, RestoreStep::Open).await?;
                if name != Budgets::NAME {
                    return Err(anyhow!("app {name} has just got records").into());
                }
                say(format_args!("skipping app {name}: it has records"));
                self.chosen.remove(&name);
            }
        }
        Ok(())
    }

    /// Loads a block, if its app is restored.
    pub async fn load(
        &self,
        AppBlock { app, partition, records }: &AppBlock,
    ) -> Result<(), CommandFailure> {
        if self.chosen.contains_key(app) {
            self.step(app, (*partition).into(), RestoreStep::Load, records).await?;
        }
        Ok(())
    }

    /// Opens all gates.
    pub async fn open(&self) -> Result<(), CommandFailure> {
        for name in self.names() {
            self.each(name, RestoreStep::Open).await?;
        }
        Ok(())
    }

    /// The apps.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.chosen.keys()
    }

    /// Does a step in all partitions, and returns what any has found.
    async fn each(&self, app: &str, step: RestoreStep) -> Result<Found, CommandFailure> {
        let steps =
            stream::iter(0..self.partitions).map(|partition| self.step(app, partition, step, &[]));
        let add = async |sum: Found, it: Found| {
            Ok(Found {
                has_records: sum.has_records || it.has_records,
                is_closed: sum.is_closed || it.is_closed,
            })
        };
        steps.buffer_unordered(STEPS_MAX).try_fold(Found::default(), add).await
    }

    async fn step(
        &self,
        app: &str,
        partition: u32,
        step: RestoreStep,
        records: &[u8],
    ) -> Result<Found, CommandFailure> {
        let Self { id, partitions, .. } = self;
        let (name, step) = (segment(app), format!("{step:?}").to_lowercase());
        let path = format!("/v1/backup/restores/{id}/{partition}/{partitions}/{name}/{step}");
        self.remote
            .ask("POST", &path, records, json)
            .await
            .map_err(|it| it.context(format!("app {app}")))
    }
}
