//! Diagnoses a fault from the nodes' counters.
#![allow(unused)] // Until the steps are written.

use part::doctor::{Answer, Cause, Diagnosis, Report};

fn main() {
    part::doctor::serve(diagnose)
}

// ANCHOR: doctor
/// Returns `None` for a healthy cluster.
fn diagnose(reports: &[Report]) -> Option<Diagnosis> {
    // 1. A process that does not respond, restarts repeatedly, or pauses.
    // 2. A clock with the wrong rate.
    // 3. For each directed link, compare the messages sent with those received.
    // 4. Some links delivered nothing. Do they share a sender or a receiver?
    // 5. Many links lost some messages. Which node do they have in common?
    None
}
// ANCHOR_END: doctor
