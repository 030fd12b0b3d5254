//! The types of chapter 35, and the lines by which the course calls its two functions.

use crate::lines::{borrowed, line, read};
use crate::{Millis, Random, number, words};

// ANCHOR: types
/// Nodes are given by name. A fault begins at once, and ends after its span.
#[derive(Clone, Debug)]
pub struct Fault {
    pub nodes: Vec<String>,
    pub span: Millis,
    pub kind: Kind,
}

#[derive(Clone, Debug)]
pub enum Kind {
    /// Messages from these other nodes do not reach the nodes.
    Cut { from: Vec<String> },
    /// Messages from these other nodes reach the nodes late.
    Lag { from: Vec<String>, by: Millis },
    /// The processes alternately pause and run.
    IntermittentStall { stop: Millis, run: Millis },
    /// The clocks advance by `rate` seconds per second.
    Drift { rate: f64 },
    /// A share of the messages to the nodes, from 0 to 1, arrives again up to `late` later.
    Duplicate { share: f64, late: Millis },
}

/// The node `by` has marked the node `peer` down or up.
#[derive(Clone, Debug)]
pub struct Verdict {
    pub at: Millis,
    pub by: String,
    pub peer: String,
    pub is_down: bool,
}
// ANCHOR_END: types

/// Responds to calls of the two functions, until the input ends.
pub fn serve(
    inject_fault: impl Fn(&[String], &mut Random) -> Vec<Fault>,
    find_violation: impl Fn(&[Verdict], Millis) -> Option<String>,
) -> ! {
    loop {
        let words = read();
        let result: Vec<String> = match borrowed(&words)[..] {
            ["call", "inject", seed, ..] => {
                let faults = inject_fault(&words[3..], &mut Random(number(seed)));
                faults.iter().flat_map(format_fault).collect()
            }
            ["call", "violation", now, ref words @ ..] => {
                let told: Vec<Verdict> = words.chunks(4).map(parse_verdict).collect();
                find_violation(&told, number(now)).into_iter().collect()
            }
            ref other => panic!("unknown call: {other:?}"),
        };
        print!("{}", line(&["return"], &result));
    }
}

fn format_fault(Fault { nodes, span, kind }: &Fault) -> Vec<String> {
    let nodes = nodes.join(",");
    match kind {
        Kind::Cut { from } => words!["cut", nodes, span, from.join(",")],
        Kind::Lag { from, by } => words!["lag", nodes, span, from.join(","), by],
        Kind::IntermittentStall { stop, run } => words!["stall", nodes, span, stop, run],
        Kind::Drift { rate } => words!["drift", nodes, span, rate],
        Kind::Duplicate { share, late } => words!["duplicate", nodes, span, share, late],
    }
}

fn parse_verdict(words: &[&str]) -> Verdict {
    let [at, by, kind, peer] = *words else {
        panic!("no event: {words:?}");
    };
    Verdict {
        at: number(at),
        by: by.into(),
        peer: peer.into(),
        is_down: kind == "down",
    }
}
