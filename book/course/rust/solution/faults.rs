//! A randomized test of a whole node: a scenario, a property and a shrinker.

use std::collections::BTreeMap;

use part::faults::{Action, Fails, FaultKind, History, Operation, Step};
use part::{Millis, Random};

fn main() {
    part::faults::serve(draw_scenario, find_violation, shrink)
}

// ANCHOR: scenario
/// Clients work and faults begin within this time.
const BUSY_MS: Millis = 30_000.0;

fn draw_scenario(names: &[String], random: &mut Random) -> Vec<Step> {
    let layers = [
        draw_clients,
        draw_crashes,
        draw_partitions,
        draw_ring_changes,
        draw_power_cut,
        draw_pause,
    ];
    layers.iter().flat_map(|draw| draw(names, random)).collect()
}

/// Few keys, so that requests meet. Few writes, because each repairs the damage to its key.
fn draw_clients(names: &[String], random: &mut Random) -> Vec<Step> {
    let draw_request = |_| {
        let at = random.between(0.0, BUSY_MS);
        let is_write = random.between(0.0, 5.0) < 1.0;
        let key = format!("k{}", random.between(0.0, 20.0) as usize);
        request(at, is_write, draw_nodes(names, 1, random).remove(0), key)
    };
    (0..300).map(draw_request).collect()
}

/// Any number of nodes at once, because quorums hide the loss of one.
fn draw_crashes(names: &[String], random: &mut Random) -> Vec<Step> {
    let nodes = draw_nodes(names, names.len(), random);
    let at = random.between(0.0, BUSY_MS);
    vec![fault(
        at,
        FaultKind::Crash,
        nodes,
        random.between(0.0, 5000.0),
    )]
}

/// Some are long enough for the failure detector to notice.
fn draw_partitions(names: &[String], random: &mut Random) -> Vec<Step> {
    let draw_partition = |_| {
        let nodes = draw_nodes(names, 2, random);
        let at = random.between(0.0, BUSY_MS);
        fault(
            at,
            FaultKind::Partition,
            nodes,
            random.between(0.0, 15_000.0),
        )
    };
    (0..2).map(draw_partition).collect()
}

/// Several nodes, so that a key can get two new replicas.
fn draw_ring_changes(names: &[String], random: &mut Random) -> Vec<Step> {
    let mut steps = Vec::new();
    for node in &names[3..] {
        let at = random.between(0.0, BUSY_MS / 2.0);
        let action = Action::Leave { node: node.clone() };
        steps.push(Step { at, action });
        let at = at + random.between(0.0, BUSY_MS);
        let action = Action::Join { node: node.clone() };
        steps.push(Step { at, action });
    }
    steps
}

/// Aims at the time between an acknowledgement and the disk, which a slow disk widens.
fn draw_power_cut(names: &[String], random: &mut Random) -> Vec<Step> {
    let at = random.between(0.0, BUSY_MS);
    let crash_at = at + random.between(10.0, 100.0);
    let mut steps = vec![
        fault(at, FaultKind::SlowDisk, names.to_vec(), 100.0),
        fault(crash_at, FaultKind::Crash, names.to_vec(), 500.0),
    ];
    for node in names {
        let key = format!("last_{node}");
        steps.push(request(at + 10.0, true, node.clone(), key.clone()));
        steps.push(request(at + 1000.0, false, node.clone(), key));
    }
    steps
}

/// Aims at detectors that all stop at once, while they have verdicts to take back.
fn draw_pause(names: &[String], random: &mut Random) -> Vec<Step> {
    let nodes = draw_nodes(names, 2, random);
    vec![
        fault(BUSY_MS, FaultKind::Partition, nodes, 14_000.0),
        fault(BUSY_MS + 11_000.0, FaultKind::Pause, names.to_vec(), 5000.0),
    ]
}

fn request(at: Millis, is_write: bool, node: String, key: String) -> Step {
    let action = match is_write {
        true => Action::Write { node, key },
        false => Action::Read { node, key },
    };
    Step { at, action }
}

fn fault(at: Millis, kind: FaultKind, nodes: Vec<String>, span: Millis) -> Step {
    let action = Action::Fault { kind, nodes, span };
    Step { at, action }
}

/// Given: from one to `most` different nodes.
fn draw_nodes(names: &[String], most: usize, random: &mut Random) -> Vec<String> {
    let mut nodes = names.to_vec();
    random.shuffle(&mut nodes);
    nodes.truncate(1 + random.between(0.0, most as f64) as usize);
    nodes
}
// ANCHOR_END: scenario

// ANCHOR: property
/// The end of the run, in which all faults are long over.
const CALM_MS: Millis = 20_000.0;

fn find_violation(history: &History) -> Option<String> {
    find_stale_read(history)
        .or_else(|| find_late_alarm(history))
        .or_else(|| find_lasting_alarm(history))
}

fn find_stale_read(History { operations, .. }: &History) -> Option<String> {
    for read in operations.iter().filter(|it| !it.is_write && it.is_ok) {
        let mut writes = operations
            .iter()
            .filter(|it| it.is_write && it.key == read.key);
        let source = writes.clone().find(|write| write.value == read.value);
        let result = format!("{} read {} = {:?}", read.node, read.key, read.value);
        if source.is_none() && !read.value.is_empty() {
            return Some(format!("{result}, which nobody wrote"));
        }
        let replaces_source = |write| source.is_none_or(|source| precedes(source, write));
        if let Some(newer) = writes.find(|write| precedes(write, read) && replaces_source(write)) {
            return Some(format!("{result} after {} was acknowledged", newer.value));
        }
    }
    None
}

/// A write without an acknowledgement precedes nothing, because it may take effect at any time.
fn precedes(first: &Operation, second: &Operation) -> bool {
    first.is_ok && first.end < second.start
}

fn find_late_alarm(History { verdicts, end, .. }: &History) -> Option<String> {
    let late = verdicts
        .iter()
        .find(|it| it.is_down && it.at > end - CALM_MS)?;
    Some(format!(
        "{} marked {} down without a cause",
        late.by, late.peer
    ))
}

fn find_lasting_alarm(History { verdicts, .. }: &History) -> Option<String> {
    let last: BTreeMap<_, _> = verdicts.iter().map(|it| ((&it.by, &it.peer), it)).collect();
    let lasting = last.values().find(|it| it.is_down)?;
    Some(format!(
        "{} still sees {} as down",
        lasting.by, lasting.peer
    ))
}
// ANCHOR_END: property

// ANCHOR: shrink
/// Removes ever smaller slices, and starts over until no step can go.
fn shrink(mut steps: Vec<usize>, fails: Fails) -> Vec<usize> {
    let before = steps.len();
    let mut size = before.div_ceil(2);
    while size >= 1 {
        let mut from = 0;
        while from < steps.len() {
            let rest = [&steps[..from], &steps[steps.len().min(from + size)..]].concat();
            match fails(&rest) {
                true => steps = rest,
                false => from += size,
            }
        }
        size /= 2;
    }
    match steps.len() < before {
        true => shrink(steps, fails),
        false => steps,
    }
}
// ANCHOR_END: shrink
