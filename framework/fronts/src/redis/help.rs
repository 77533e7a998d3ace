//! `CLIENT HELP`, `COMMAND HELP` and `CONFIG HELP`: list and describe the subcommands.

use super::refusal::RequestRefusal;
use super::reply::Writer;
use super::request::Request;

/// A subcommand's syntax and description.
pub(super) type Usage = (&'static str, &'static str);

/// Answers the `HELP` subcommand of `command`.
///
/// # Errors
/// [`RequestRefusal`] if the request is rejected. No reply has been written.
pub(super) fn say_help(
    request: &Request,
    command: &'static str,
    usages: &[Usage],
    writer: &mut Writer<'_>,
) -> Result<(), RequestRefusal> {
    if request.count() > 2 {
        return Err(RequestRefusal::WrongArity { command });
    }
    writer.array(2 * usages.len());
    for (usage, summary) in usages {
        writer.simple(usage);
        writer.simple(&format!("    {summary}"));
    }
    Ok(())
}
