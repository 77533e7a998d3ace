//! The errors for requests that the cluster has not carried out.

use peer_ring_core::failure::Failure;

use super::reply::Writer;
use crate::class::Outcome;

/// Writes a failure.
pub fn fail(failure: &Failure, writer: &mut Writer<'_>) -> Outcome {
    writer.error(code(failure), failure);
    if is_refusal(failure) { Outcome::Refused } else { Outcome::Failed }
}

/// The error code for a failure. The failure's own message follows the code.
pub fn code(failure: &Failure) -> &'static str {
    match failure {
        Failure::QuorumNotMet { .. } => "NOQUORUM",
        Failure::TimedOut { .. } => "TIMEOUT",
        Failure::Overloaded => "OVERLOADED",
        Failure::PrimaryDown { .. } | Failure::OwnersDown { .. } => "UNREACHABLE",
        // Redis returns this code while it loads its data file, so clients wait and retry.
        Failure::NotReady | Failure::PrimaryBlank { .. } => "LOADING",
        Failure::TooLarge { .. } => "TOOLARGE",
        Failure::WrongEpoch { .. } => "RINGCHANGED",
        Failure::Stopping { .. } => "STOPPING",
        Failure::OutOfMemory { .. } => "OOM",
        Failure::OldWire => "OLDWIRE",
        Failure::UnknownApp { .. }
        | Failure::BadCommand
        | Failure::UnreadableRecord
        | Failure::Panicked => "ERR",
    }
}

/// Whether a failure is a client error.
pub fn is_refusal(failure: &Failure) -> bool {
    match failure {
        Failure::TooLarge { .. } => true,
        Failure::QuorumNotMet { .. }
        | Failure::TimedOut { .. }
        | Failure::Overloaded
        | Failure::PrimaryDown { .. }
        | Failure::OwnersDown { .. }
        | Failure::NotReady
        | Failure::PrimaryBlank { .. }
        | Failure::UnknownApp { .. }
        | Failure::BadCommand
        | Failure::UnreadableRecord
        | Failure::Panicked
        | Failure::OldWire
        | Failure::WrongEpoch { .. }
        | Failure::OutOfMemory { .. }
        | Failure::Stopping { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;
    use crate::resp::reply::Protocol;

    #[test]
    fn a_failure_keeps_its_words_behind_a_code() {
        let failure = Failure::QuorumNotMet { acked: 1, wanted: 2, may_have_happened: true };
        let mut buffer = BytesMut::new();
        Writer::new(&mut buffer, Protocol::Resp2).error(code(&failure), &failure);
        let wanted =
            "-NOQUORUM quorum not met: 1 of 2 owners answered; the write may have happened\r\n";
        assert_eq!(buffer, wanted);
    }
}
