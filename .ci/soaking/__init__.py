"""The parts of `.ci/soak`: its `loads`, the `faults` that they meet, and the `checkers` of what they see."""
