//! A randomized fault, and a property that must hold once the cluster has recovered.

use std::collections::BTreeMap;

use part::faults::{Fault, Kind, Verdict};
use part::{Millis, Random};

fn main() {
    part::faults::serve(inject_fault, find_violation)
}

// ANCHOR: faults
/// The end of the run, in which the fault is long over.
const CALM_MS: Millis = 20_000.0;

/// Blocks all inbound traffic of one node, as a misconfigured firewall would.
fn inject_fault(names: &[String], random: &mut Random) -> Vec<Fault> {
    let mut from = names.to_vec();
    random.shuffle(&mut from);
    vec![Fault {
        nodes: from.split_off(names.len() - 1),
        span: random.between(15_000.0, 25_000.0),
        kind: Kind::Cut { from },
    }]
}

/// No node has crashed, so none may be marked down late, or stay down. Returns a violation, if any.
fn find_violation(told: &[Verdict], now: Millis) -> Option<String> {
    if let Some(it) = told.iter().find(|it| it.is_down && it.at > now - CALM_MS) {
        return Some(format!("{} marked {} down without a cause", it.by, it.peer));
    }
    let last: BTreeMap<_, _> = told.iter().map(|it| ((&it.by, &it.peer), it)).collect();
    let violation = last.values().find(|it| it.is_down)?;
    Some(format!(
        "{} still sees {} as down",
        violation.by, violation.peer
    ))
}
// ANCHOR_END: faults
