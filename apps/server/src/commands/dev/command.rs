//! The interactive commands of a running cluster.

use peer_ring_core::id::NodeName;

/// The help text of the interactive commands.
pub const HELP: &str = "  add          add a node, or restart a killed node: add n2
  remove n2    make a node hand off its partitions and leave, or evict a killed node
  kill n2      stop a node immediately, as in a crash: its in-memory data is lost
  ring         show partition ownership and transfers
  help         show this list";

/// An interactive command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DevCommand {
    /// Adds a node, or restarts the named node.
    Add(Option<NodeName>),
    /// Removes a node.
    Remove(NodeName),
    /// Crashes a node.
    Kill(NodeName),
    /// Shows the state of the ring.
    Ring,
    /// Lists the commands.
    Help,
}

impl DevCommand {
    /// Parses a line. Returns `None` if it is empty.
    ///
    /// # Errors
    /// A message that explains why the line is invalid.
    pub fn parse(line: &str) -> Result<Option<Self>, String> {
        let name = |name: &str| NodeName::new(name).map_err(|bad| format!("{name:?}: {bad}"));
        let words: Vec<_> = line.split_whitespace().collect();
        let command = match words.as_slice() {
            [] => return Ok(None),
            ["add"] => Self::Add(None),
            ["add", one] => Self::Add(Some(name(one)?)),
            ["remove", one] => Self::Remove(name(one)?),
            ["kill", one] => Self::Kill(name(one)?),
            ["ring"] => Self::Ring,
            ["help"] => Self::Help,
            _ => {
                return Err(format!("{:?} is not a valid command:\n{HELP}", line.trim()));
            }
        };
        Ok(Some(command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_a_command_and_a_name() {
        let name = |name| NodeName::new(name).unwrap();
        assert_eq!(DevCommand::parse("  \n"), Ok(None));
        assert_eq!(DevCommand::parse("add\n"), Ok(Some(DevCommand::Add(None))));
        assert_eq!(DevCommand::parse("add n4"), Ok(Some(DevCommand::Add(Some(name("n4"))))));
        assert_eq!(DevCommand::parse(" kill  n2 "), Ok(Some(DevCommand::Kill(name("n2")))));
        assert_eq!(DevCommand::parse("remove n2"), Ok(Some(DevCommand::Remove(name("n2")))));
    }

    #[test]
    fn what_is_none_is_told_what_there_is() {
        for line in ["kill", "grow", "add a b c", "ring now"] {
            assert!(DevCommand::parse(line).unwrap_err().contains("remove n2"), "{line}");
        }
        assert!(DevCommand::parse("kill n/2").unwrap_err().contains("only"), "a name is checked");
    }
}
