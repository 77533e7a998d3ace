//! Reads lines from standard input while it is open and this process may read it.

use std::io::{BufRead, IsTerminal, stdin};
use std::thread;
use std::time::Duration;

use tokio::sync::mpsc;

/// The maximum number of queued lines.
const LINES_MAX: usize = 16;

/// How often a background process checks whether it is now in the foreground.
const PAUSE: Duration = Duration::from_millis(500);

/// Reads lines on a dedicated thread, which ends with the process or the input.
///
/// # Errors
/// The thread cannot be spawned.
pub fn lines() -> std::io::Result<mpsc::Receiver<String>> {
    let (sender, lines) = mpsc::channel(LINES_MAX);
    thread::Builder::new().name("input".to_owned()).spawn(move || {
        let is_terminal = stdin().is_terminal();
        let mut line = String::new();
        loop {
            // A background process that reads from its terminal gets suspended.
            while is_terminal && !is_in_foreground() {
                thread::sleep(PAUSE);
            }
            line.clear();
            match stdin().lock().read_line(&mut line) {
                Ok(0) | Err(_) => return,
                Ok(_) if sender.blocking_send(line.clone()).is_err() => return,
                Ok(_) => {}
            }
        }
    })?;
    Ok(lines)
}

/// Whether this process is in the foreground. Assumes so if the system does not report it.
fn is_in_foreground() -> bool {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    foreground_of(&stat).unwrap_or(true)
}

/// Whether a `proc_pid_stat(5)` line describes a process in the terminal's foreground group.
fn foreground_of(stat: &str) -> Option<bool> {
    // The name of the program may hold anything, but ends with the last parenthesis.
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace().skip(2);
    let (group, of_terminal) = (fields.next()?, fields.nth(2)?);
    Some(group == of_terminal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_its_terminal_when_its_group_does() {
        assert_eq!(foreground_of("7 (a) b) S 1 7 6 34816 7 4194304 1"), Some(true));
        assert_eq!(foreground_of("7 (a) b) S 1 7 6 34816 9 4194304 1"), Some(false));
        assert_eq!(foreground_of(""), None);
    }
}
