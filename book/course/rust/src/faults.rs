//! The types of chapter 35, and the lines by which the course calls its three functions.

use crate::lines::{borrowed, call, line, read};
use crate::{Millis, Random, number, words};

// ANCHOR: step
/// A scenario is a list of steps in any order. `at` is the time since the start of the run.
#[derive(Clone, Debug)]
pub struct Step {
    pub at: Millis,
    pub action: Action,
}

#[derive(Clone, Debug)]
pub enum Action {
    /// A client sends a request to a node. Every write gets a value of its own: v1, v2 and so on.
    Write {
        node: String,
        key: String,
    },
    Read {
        node: String,
        key: String,
    },
    /// A node asks to leave the ring, or to join it again. Only n4, n5 and n6 may.
    Leave {
        node: String,
    },
    Join {
        node: String,
    },
    /// A fault strikes some nodes, and ends after `span`.
    Fault {
        kind: FaultKind,
        nodes: Vec<String>,
        span: Millis,
    },
}

#[derive(Clone, Copy, Debug)]
pub enum FaultKind {
    /// They lose their memory and their unfinished disk writes, and restart at the end.
    Crash,
    /// They reach each other, and nobody else.
    Partition,
    /// Their disk writes take up to half a second, instead of a millisecond.
    SlowDisk,
    /// Their processes stand still.
    Pause,
    /// One in three of their messages is lost.
    Loss,
}
// ANCHOR_END: step

// ANCHOR: history
#[derive(Clone, Debug)]
pub struct History {
    /// All requests, in the order in which they began.
    pub operations: Vec<Operation>,
    /// What each node's failure detector has reported since that node last started, in order.
    pub verdicts: Vec<Verdict>,
    /// The end of the run, 40 seconds after its last step has ended.
    pub end: Millis,
}

#[derive(Clone, Debug)]
pub struct Operation {
    pub is_write: bool,
    pub node: String,
    pub key: String,
    /// What was written or returned. A read of a key without a value returns "".
    pub value: String,
    pub start: Millis,
    /// When the client got its response, or gave up.
    pub end: Millis,
    /// False if the request failed, or got no response. Such a read has returned nothing.
    pub is_ok: bool,
}

/// The node `by` has marked the node `peer` down or up.
#[derive(Clone, Debug)]
pub struct Verdict {
    pub at: Millis,
    pub by: String,
    pub peer: String,
    pub is_down: bool,
}
// ANCHOR_END: history

/// Runs the steps with these indices, and returns whether the property is violated.
pub type Fails = fn(&[usize]) -> bool;

/// Responds to calls of the three functions, until the input ends.
pub fn serve(
    draw_scenario: impl Fn(&[String], &mut Random) -> Vec<Step>,
    find_violation: impl Fn(&History) -> Option<String>,
    shrink: impl Fn(Vec<usize>, Fails) -> Vec<usize>,
) -> ! {
    loop {
        let words = read();
        let result: Vec<String> = match borrowed(&words)[..] {
            ["call", "scenario", seed, ..] => {
                let steps = draw_scenario(&words[3..], &mut Random(number(seed)));
                steps.iter().flat_map(format_step).collect()
            }
            ["call", "violation", end] => {
                let history = History {
                    operations: parse_list("operations", 7, parse_operation),
                    verdicts: parse_list("verdicts", 4, parse_verdict),
                    end: number(end),
                };
                find_violation(&history).into_iter().collect()
            }
            ["call", "shrink", count] => {
                format_indices(&shrink((0..number(count)).collect(), fails))
            }
            ref other => panic!("unknown call: {other:?}"),
        };
        print!("{}", line(&["return"], &result));
    }
}

fn fails(indices: &[usize]) -> bool {
    let words = [words!["fails"], format_indices(indices)].concat();
    call(&borrowed(&words)) == ["yes"]
}

fn format_indices(indices: &[usize]) -> Vec<String> {
    indices.iter().map(usize::to_string).collect()
}

fn format_step(Step { at, action }: &Step) -> Vec<String> {
    match action {
        Action::Write { node, key } => words![at, "write", node, key],
        Action::Read { node, key } => words![at, "read", node, key],
        Action::Leave { node } => words![at, "leave", node],
        Action::Join { node } => words![at, "join", node],
        Action::Fault { kind, nodes, span } => {
            let kind = match kind {
                FaultKind::Crash => "crash",
                FaultKind::Partition => "partition",
                FaultKind::SlowDisk => "slow-disk",
                FaultKind::Pause => "pause",
                FaultKind::Loss => "loss",
            };
            words![at, kind, nodes.join(","), span]
        }
    }
}

/// Asks the course for a list whose items have `width` words each.
fn parse_list<T>(name: &str, width: usize, parse: fn(&[String]) -> T) -> Vec<T> {
    call(&[name]).chunks(width).map(parse).collect()
}

fn parse_operation(words: &[String]) -> Operation {
    let [kind, node, key, value, start, end, outcome] = words else {
        panic!("no operation: {words:?}");
    };
    Operation {
        is_write: kind == "write",
        node: node.into(),
        key: key.into(),
        value: value.into(),
        start: number(start),
        end: number(end),
        is_ok: outcome == "ok",
    }
}

fn parse_verdict(words: &[String]) -> Verdict {
    let [at, by, peer, kind] = words else {
        panic!("no verdict: {words:?}");
    };
    Verdict {
        at: number(at),
        by: by.into(),
        peer: peer.into(),
        is_down: kind == "down",
    }
}
