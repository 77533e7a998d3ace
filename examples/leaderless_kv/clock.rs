//! The `Clock` service: a storage node's clock, which never goes back, even across restarts.

use std::fs::File;
use std::io::{Read, Seek, Write};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::Context;
use tonic::{Request, Response, Status};

use crate::api::{
    ClockGetRequest, ClockGetResponse, ClockSetRequest, ClockSetResponse, ClockValue, clock_server,
};

/// The locked epoch file, and the time.
pub struct Clock(Mutex<(File, ClockValue)>);

impl Clock {
    /// Begins the epoch after the one in the file.
    pub fn open(path: &Path) -> anyhow::Result<Self> {
        let mut file =
            File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        file.try_lock().context("another process has it")?;
        let mut text = String::new();
        file.read_to_string(&mut text)?;
        let last: u64 = if text.is_empty() { 0 } else { text.trim().parse()? };
        let epoch = last.checked_add(1).context("it has the last epoch")?;
        persist(&mut file, epoch)?;
        Ok(Self(Mutex::new((file, ClockValue { epoch, clock: 1 }))))
    }
}

/// Epochs only grow, so the new digits cover the old ones.
fn persist(file: &mut File, epoch: u64) -> std::io::Result<()> {
    file.rewind()?;
    file.write_all(format!("{epoch}\n").as_bytes())?;
    file.sync_all()
}

#[tonic::async_trait]
impl clock_server::Clock for Clock {
    async fn get(&self, _: Request<ClockGetRequest>) -> Result<Response<ClockGetResponse>, Status> {
        Ok(ClockGetResponse {
            value: Some(self.0.lock().unwrap_or_else(PoisonError::into_inner).1),
        }
        .into())
    }

    async fn set(
        &self,
        request: Request<ClockSetRequest>,
    ) -> Result<Response<ClockSetResponse>, Status> {
        // A restart needs room for later epochs.
        let value = request.into_inner().value.filter(|value| value.epoch < 1 << 63);
        let value = value.ok_or_else(|| {
            Status::invalid_argument("the value is missing, or its epoch is too high")
        })?;
        let (file, now) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if value.epoch > now.epoch {
            persist(file, value.epoch)
                .map_err(|why| Status::internal(format!("cannot persist the epoch: {why}")))?;
        }
        if (value.epoch, value.clock) > (now.epoch, now.clock) {
            *now = value;
        }
        Ok(ClockSetResponse {}.into())
    }
}
