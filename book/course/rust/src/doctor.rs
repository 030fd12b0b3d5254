//! The types of chapter 34, and the line by which the course asks for a diagnosis.

use std::collections::BTreeMap;

use crate::lines::{borrowed, line, read};
use crate::{Millis, number};

// ANCHOR: report
/// All values cover the interval since the previous report.
#[derive(Clone, Debug)]
pub struct Report {
    pub name: String,
    /// Without `Counters`, all values except `starts` are 0.
    pub answer: Answer,
    /// The number of process starts.
    pub starts: u32,
    /// The rate of its clock, relative to the operator's.
    pub clock: f64,
    /// The longest delay with which one of its timers fired.
    pub late: Millis,
    /// The messages sent to each peer and received from each, by name. A count of 0 is left out.
    pub sent: BTreeMap<String, u32>,
    pub received: BTreeMap<String, u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    Counters,
    /// The host refused the connection.
    Refused,
    /// The request timed out.
    Silence,
}
// ANCHOR_END: report

// ANCHOR: diagnosis
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Exited,
    HostDown,
    CrashLoop,
    Pauses,
    /// The node's clock runs too fast or too slow.
    ClockDrift,
    InboundBlocked,
    OutboundBlocked,
    PacketLoss,
    /// Two nodes cannot reach each other, but both reach all others.
    LinkDown,
    /// Reported with the nodes of the smaller side.
    Partition,
}

#[derive(Clone, Debug)]
pub struct Diagnosis {
    pub cause: Cause,
    /// In the order of the reports.
    pub nodes: Vec<String>,
}
// ANCHOR_END: diagnosis

/// Responds to calls of the function, until the input ends.
pub fn serve(diagnose: impl Fn(&[Report]) -> Option<Diagnosis>) -> ! {
    loop {
        let reports: Vec<Report> = match borrowed(&read())[..] {
            ["call", "diagnose", ref words @ ..] => words.chunks(7).map(parse_report).collect(),
            ref other => panic!("unknown call: {other:?}"),
        };
        let response = match diagnose(&reports) {
            Some(Diagnosis { cause, nodes }) => line(&["return", format_cause(cause)], &nodes),
            None => "return\n".into(),
        };
        print!("{response}");
    }
}

fn parse_report(words: &[&str]) -> Report {
    let [name, answer, starts, clock, late, sent, received] = *words else {
        panic!("no report: {words:?}");
    };
    Report {
        name: name.into(),
        answer: match answer {
            "refused" => Answer::Refused,
            "silence" => Answer::Silence,
            _ => Answer::Counters,
        },
        starts: number(starts),
        clock: number(clock),
        late: number(late),
        sent: parse_counts(sent),
        received: parse_counts(received),
    }
}

fn parse_counts(word: &str) -> BTreeMap<String, u32> {
    let pairs = word.split(',').filter_map(|pair| pair.split_once('='));
    pairs
        .map(|(name, count)| (name.into(), number(count)))
        .collect()
}

fn format_cause(cause: Cause) -> &'static str {
    match cause {
        Cause::Exited => "exited",
        Cause::HostDown => "host-down",
        Cause::CrashLoop => "crash-loop",
        Cause::Pauses => "pauses",
        Cause::ClockDrift => "clock-drift",
        Cause::InboundBlocked => "inbound-blocked",
        Cause::OutboundBlocked => "outbound-blocked",
        Cause::PacketLoss => "packet-loss",
        Cause::LinkDown => "link-down",
        Cause::Partition => "partition",
    }
}
