//! Diagnoses a fault from the nodes' counters.
#![allow(unused)] // Until the steps are written.

use part::doctor::{Answer, Cause, Diagnosis, Report};

fn main() {
    part::doctor::serve(diagnose)
}

// ANCHOR: doctor
/// Returns `None` for a healthy cluster.
fn diagnose(reports: &[Report]) -> Option<Diagnosis> {
    // 1. Find a node from which no other node has received a message.
    // 2. Report it as `Cause::HostDown`.
    None
}
// ANCHOR_END: doctor
