//! Logging to standard error. Logging never blocks the caller. If the log cannot be written, lines
//! are dropped and nothing else is affected.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{IsTerminal, Write, stderr};
use std::panic::PanicHookInfo;
use std::sync::OnceLock;

use anyhow::{Context, anyhow};
use serde_json::json;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::{EnvFilter, reload};

use crate::config::log::{self, LogFormat, LogSection, VARIABLE};
use crate::output::Output;

/// Silences the discovery client libraries, which log every failed attempt. The source itself logs
/// an outage at its start, periodically, and at its end. A filter that names a library enables it
/// again.
const REPEATED: &str = "kube_client=off,zookeeper_client=off";

/// Where the log goes, once logging has been started.
static LOG: OnceLock<Output> = OnceLock::new();

static SET_FILTER: OnceLock<Box<dyn Fn(EnvFilter) + Send + Sync>> = OnceLock::new();

/// Initialises logging for the whole process. Call it once.
///
/// # Errors
/// The filter is invalid, or logging is already initialised.
pub fn start(log: &LogSection) -> anyhow::Result<()> {
    let filter = EnvFilter::try_new(format!("{REPEATED},{}", filter(log)?))?;
    let format = log.format;
    let output = Output::beside(&stderr(), move |lost| notice(format, lost));
    let output = output.context("the standard error")?;
    let lines = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(LogWriter(output.clone()))
        .with_ansi(stderr().is_terminal());
    let started = match format {
        LogFormat::Text => {
            let lines = lines.with_filter_reloading();
            keep(lines.reload_handle());
            lines.try_init()
        }
        LogFormat::Json => {
            let lines = lines.json().flatten_event(true).with_filter_reloading();
            keep(lines.reload_handle());
            lines.try_init()
        }
    };
    started.map_err(|error| anyhow!("logging is already initialized: {error}"))?;
    LOG.get_or_init(|| output);
    std::panic::set_hook(Box::new(log_panic));
    Ok(())
}

fn keep<S: 'static>(handle: reload::Handle<EnvFilter, S>) {
    // It fails only when the log is gone.
    SET_FILTER.get_or_init(|| Box::new(move |filter| drop(handle.reload(filter))));
}

/// Replaces the filter of the whole process by a [valid](log::filter) one.
pub fn set_filter(filter: &str) {
    if let Some(set) = SET_FILTER.get() {
        set(EnvFilter::new(format!("{REPEATED},{filter}")));
    }
}

/// The log filter: from the variable if set, otherwise from the configuration.
///
/// # Errors
/// The filter is invalid. The error names its origin.
pub fn filter(log: &LogSection) -> anyhow::Result<String> {
    let (from, text) = match std::env::var(VARIABLE) {
        Ok(text) if !text.is_empty() => (VARIABLE, text),
        _ => ("log.level", log.level.clone()),
    };
    log::filter(&text).map_err(|problem| anyhow!("{from}: {problem}"))
}

/// Prints a line to standard error, after any queued log lines.
pub fn say(line: &str) {
    match LOG.get() {
        Some(log) => log.say(line),
        // There is nowhere to report a failure.
        None => drop(writeln!(stderr(), "{line}")),
    }
}

/// Waits briefly for the log to be flushed.
pub fn finish() {
    if let Some(log) = LOG.get() {
        log.finish();
    }
}

/// Calls [`finish`] when a panic unwinds past it.
pub struct FinishOnPanic;

impl Drop for FinishOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            finish();
        }
    }
}

/// Writes each log event in one piece.
struct LogWriter(Output);

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = &'a Self;

    fn make_writer(&'a self) -> Self::Writer {
        self
    }
}

impl Write for &LogWriter {
    fn write(&mut self, event: &[u8]) -> std::io::Result<usize> {
        self.0.put(event);
        Ok(event.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// The notice that replaces dropped lines. The filter does not apply to it.
fn notice(format: LogFormat, lost: u64) -> String {
    let mut time = String::new();
    // Writing to a string cannot fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut time));
    let message = "lines of this log are lost, as it could not be written";
    match format {
        LogFormat::Text => format!("{time} ERROR {}: {message} lines={lost}\n", module_path!()),
        LogFormat::Json => {
            let line = json!({
                "timestamp": time,
                "level": "ERROR",
                "message": message,
                "lines": lost,
                "target": module_path!(),
            });
            format!("{line}\n")
        }
    }
}

/// Logs a panic, because a direct write to standard error may block.
fn log_panic(panic: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let thread = thread.name().unwrap_or("without a name");
    let trace = Backtrace::capture();
    match trace.status() {
        BacktraceStatus::Captured => tracing::error!(thread, "{panic}\n{trace}"),
        _ => tracing::error!(thread, "{panic}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_lines_are_told_in_the_form_of_the_log() {
        let text = notice(LogFormat::Text, 12);
        assert!(text.contains(" ERROR peer_ring_server::logging: lines of this log"), "{text}");
        assert!(text.ends_with(" lines=12\n"), "{text}");
        let json: serde_json::Value = serde_json::from_str(&notice(LogFormat::Json, 12)).unwrap();
        assert_eq!((&json["lines"], &json["level"]), (&json!(12), &json!("ERROR")));
    }

    #[test]
    fn what_is_repeated_is_heard_by_who_names_it() {
        let filter =
            |level: &str| EnvFilter::try_new(format!("{REPEATED},{level}")).unwrap().to_string();
        let of_all = filter("debug");
        assert!(of_all.contains("kube_client=off") && of_all.contains("debug"), "{of_all}");
        let named = filter("info,kube_client=debug");
        assert!(named.contains("kube_client=debug"), "{named}");
        assert!(!named.contains("kube_client=off"), "{named}");
    }
}
