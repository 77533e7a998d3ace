//! From a file and the variables to what a member of the ring is launched from.

use std::path::{Path, PathBuf};

use tokio::sync::watch;

use crate::config::load::{self, ProcessEnvironment};
use crate::config::origin::Loaded;
use crate::config::problem::ConfigProblem;
use crate::config::{NodeConfig, machine, memory, reach, security};
use crate::descriptors;
use crate::exit::{CommandFailure, Exit, OrExit, ServerError};
use crate::live::Loader;
use crate::running::{Launch, RunningServer};
use crate::server::Server;

impl Server {
    /// Starts a node in this process, from the [file](Server::config) and the variables, as the command `node` does. It
    /// does not wait for a ring; see [`RunningServer::ready`].
    ///
    /// Any tokio runtime will do, since the node has threads of its own. It logs with `tracing`, and leaves the
    /// subscriber, and so `log.level` and `log.format`, to the program. It raises the process's limit on open files.
    ///
    /// # Errors
    /// The configuration is invalid, or an address or the data directory cannot be used.
    pub async fn start(&self) -> Result<RunningServer, ServerError> {
        let start = async {
            self.check().or_exit(Exit::NodeDied)?;
            let launch = Configured::load(self, None)?.fit()?.into_launch()?;
            RunningServer::launch(self, launch).await
        };
        start.await.map_err(ServerError)
    }

    /// The configuration file: the `given` one, that of the variable, or the program's own.
    pub(crate) fn file(&self, given: Option<&Path>) -> Option<PathBuf> {
        let named = match self.variables {
            Some(_) => given.map(Path::to_owned),
            None => load::file(given),
        };
        named.or_else(|| self.file.clone())
    }

    /// The host's name, and the variables that configure a node.
    pub(crate) fn environment(&self) -> anyhow::Result<ProcessEnvironment> {
        let process = ProcessEnvironment::of_this_process()?;
        let variables = self.variables.clone().unwrap_or(process.variables);
        Ok(ProcessEnvironment { variables, ..process })
    }
}

/// A valid configuration, and where it comes from.
#[derive(Clone)]
pub struct Configured {
    /// As the file and the variables give it.
    pub given: NodeConfig,
    defaults: NodeConfig,
    file: Option<PathBuf>,
    process: ProcessEnvironment,
}

/// A configuration whose limits fit this machine.
pub struct Fitted {
    pub loaded: Loaded,
    pub doubts: Vec<ConfigProblem>,
    /// Which limits were lowered, for the log.
    lowered: Option<String>,
    from: Configured,
}

impl Configured {
    pub fn load(server: &Server, file: Option<&Path>) -> Result<Self, CommandFailure> {
        let process = server.environment().or_exit(Exit::Config)?;
        let (defaults, file) = (server.defaults.clone(), server.file(file));
        let given = load::load(&defaults, file.as_deref(), &process).or_exit(Exit::Config)?;
        Ok(Self { given, defaults, file, process })
    }

    /// Checks the addresses and directories, and lowers the limits to what this machine has.
    pub fn fit(self) -> Result<Fitted, CommandFailure> {
        machine::check(&self.given).or_exit(Exit::System)?;
        let (loaded, files, lowered) = self.fitted(&self.given);
        let config = &loaded.config;
        let doubts = [files, memory::doubts(config, memory::limit()), reach::doubts(config)];
        let of_parts = config.parts.constraints.iter().map(|it| it.doubt(config));
        let doubts = doubts.into_iter().chain(of_parts).chain([security::doubts(config)]);
        Ok(Fitted { doubts: doubts.flatten().collect(), loaded, lowered, from: self })
    }

    /// `given` with lowered limits, a warning about open files, and a line for the log about memory.
    fn fitted(&self, given: &NodeConfig) -> (Loaded, Option<ConfigProblem>, Option<String>) {
        let (mut config, memory) = (given.clone(), memory::limit());
        let files = descriptors::fit(&mut config, descriptors::raise());
        let lowered = memory::fit(&mut config, memory);
        memory::limit_records(&mut config, memory.into_iter().chain(memory::of_machine()).min());
        let written = load::as_written(self.file.as_deref());
        (Loaded::new(config, &self.defaults, &written, &self.process).fitted(given), files, lowered)
    }

    fn load_again(&self) -> anyhow::Result<Loaded> {
        Ok(self.fitted(&load::load(&self.defaults, self.file.as_deref(), &self.process)?).0)
    }
}

impl Fitted {
    /// Logs what was lowered and what is doubtful.
    pub fn into_launch(self) -> Result<Launch, CommandFailure> {
        let Self { loaded, doubts, lowered, from } = self;
        lowered.inspect(|lowered| tracing::info!("{lowered}"));
        doubts.iter().for_each(|doubt| tracing::warn!("{doubt}"));
        let (members, listed) = watch::channel(loaded.config.members().or_exit(Exit::Config)?);
        let loader = from.file.is_some().then(|| -> Loader { Box::new(move || from.load_again()) });
        Ok(Launch { loader, members: Some(members), ..Launch::of_member(loaded, listed)? })
    }
}
