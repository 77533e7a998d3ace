//! `CLIENT HELP`, `COMMAND HELP` and `CONFIG HELP`: list and describe the subcommands.

use crate::resp::refusal::Refusal;
use crate::resp::reply::Writer;
use crate::resp::request::Request;

/// A subcommand's syntax and description.
pub type Usage = (&'static str, &'static str);

/// Answers the `HELP` subcommand of `command`.
///
/// # Errors
/// [`Refusal`] if the request is rejected. No reply has been written.
pub fn write_help(
    request: &Request,
    command: &'static str,
    usages: &[Usage],
    writer: &mut Writer<'_>,
) -> Result<(), Refusal> {
    if request.count() > 2 {
        return Err(Refusal::WrongArity { command });
    }
    writer.array(2 * usages.len());
    for (usage, summary) in usages {
        writer.simple(usage);
        writer.simple(&format!("    {summary}"));
    }
    Ok(())
}
