//! A randomized fault, and a property that must hold once the cluster has recovered.
#![allow(unused)] // Until the steps are written.

use part::faults::{Fault, Kind, Verdict};
use part::{Millis, Random};

fn main() {
    part::faults::serve(inject_fault, find_violation)
}

// ANCHOR: faults
/// Returns the faults to inject, ten seconds after the start. The run then goes on for a minute.
fn inject_fault(names: &[String], random: &mut Random) -> Vec<Fault> {
    // 1. Pick a target and a duration at random.
    Vec::new()
}

/// Checks the property at the end of the run, which is `now`.
fn find_violation(told: &[Verdict], now: Millis) -> Option<String> {
    // 2. Examine `told`. Describe a violation in one sentence, or return `None`.
    // 3. Look for a false alarm long after the fault.
    None
}
// ANCHOR_END: faults
