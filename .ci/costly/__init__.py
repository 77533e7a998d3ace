"""The parts of `.ci/costliest`."""
