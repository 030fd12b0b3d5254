//! A randomized test of a whole node: a scenario, a property and a shrinker.
#![allow(unused)] // Until the steps are written.

use part::faults::{Action, Fails, FaultKind, History, Operation, Step};
use part::{Millis, Random};

fn main() {
    part::faults::serve(draw_scenario, find_violation, shrink)
}

// ANCHOR: faults
/// Draws what happens in one run. `names` are n1 to n6.
fn draw_scenario(names: &[String], random: &mut Random) -> Vec<Step> {
    // 2. Clients. 3. Crashes. 4. Partitions. 5. Ring changes. 6 and 9. Aimed faults.
    Vec::new()
}

/// Describes a violation in one sentence, or returns `None`.
fn find_violation(history: &History) -> Option<String> {
    // 1. No read is stale. 7. The failure detector recovers, and raises no false alarm.
    None
}

/// Returns as few of the steps as it can, for which `fails(&steps)` is still true.
/// Each step is given as its index in the scenario.
fn shrink(steps: Vec<usize>, fails: Fails) -> Vec<usize> {
    // 8. Leave out whatever the failure does not need.
    steps
}

/// Given: from one to `most` different nodes.
fn draw_nodes(names: &[String], most: usize, random: &mut Random) -> Vec<String> {
    let mut nodes = names.to_vec();
    random.shuffle(&mut nodes);
    nodes.truncate(1 + random.between(0.0, most as f64) as usize);
    nodes
}
// ANCHOR_END: faults
