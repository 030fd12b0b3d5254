//! The types of chapter 23.1, and the lines by which the course calls the planner.

use std::collections::BTreeMap;

use crate::balance::{format_members, parse_members};
use crate::lines::{borrowed, call, line, read};
use crate::placement::{Member, Token};
use crate::{Address, number, words};

// ANCHOR: request
/// A change request: one node asks to be in the ring, or out of it.
#[derive(Clone, Copy, Debug)]
pub struct ChangeRequest {
    pub to: Membership,
    /// The sequence number among the requests for this node. A higher one supersedes a lower.
    pub number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Membership {
    In,
    Out,
}

/// The latest change request known for each node, in the order of arrival.
pub type ChangeRequests = [(Address, ChangeRequest)];
// ANCHOR_END: request

// ANCHOR: ring
/// The fields of a ring that the planner reads and writes.
#[derive(Clone, Debug)]
pub struct Ring {
    /// The version of the ring: one more than that of the previous ring.
    pub epoch: u64,
    pub members: Vec<Member>,
    /// The last change request that was applied for each node.
    pub granted: BTreeMap<Address, ChangeRequest>,
    /// The previous members, from which rows are streamed (chapter 26).
    pub old: Vec<Member>,
}
// ANCHOR_END: ring

/// Calls your function of chapter 22, in whatever language that is written.
pub fn tokens_for(members: &[Member]) -> Vec<Token> {
    let tokens = call_with_members("tokens", members);
    tokens.iter().map(|token| number(token)).collect()
}

/// Calls your function of chapter 22, in whatever language that is written.
pub fn rebalance(members: Vec<Member>) -> Vec<Member> {
    parse_members(&borrowed(&call_with_members("rebalance", &members)))
}

fn call_with_members(name: &str, members: &[Member]) -> Vec<String> {
    call(&borrowed(&[words![name], format_members(members)].concat()))
}

/// Responds to calls of the planner, until the input ends.
pub fn serve(next_ring: impl Fn(&Ring, &ChangeRequests) -> Option<Ring>) -> ! {
    loop {
        let input = read();
        let ["call", "plan", epoch, ref lists @ ..] = borrowed(&input)[..] else {
            panic!("unknown call: {input:?}");
        };
        let lists: Vec<_> = lists.split(|word| *word == SEPARATOR).collect();
        let [members, granted, old, requests] = lists[..] else {
            panic!("a ring and its requests are four lists: {input:?}");
        };
        let ring = Ring {
            epoch: number(epoch),
            members: parse_members(members),
            granted: granted.chunks(3).map(parse_request).collect(),
            old: parse_members(old),
        };
        let requests: Vec<_> = requests.chunks(3).map(parse_request).collect();
        let result = next_ring(&ring, &requests).map_or(Vec::new(), |next| format_ring(&next));
        print!("{}", line(&["return"], &result));
    }
}

/// The word between two lists.
const SEPARATOR: &str = "|";

pub(crate) fn parse_request(words: &[&str]) -> (Address, ChangeRequest) {
    let to = match words[1] {
        "in" => Membership::In,
        _ => Membership::Out,
    };
    let number = number(words[2]);
    (words[0].into(), ChangeRequest { to, number })
}

pub(crate) fn format_request(node: &str, request: &ChangeRequest) -> Vec<String> {
    let to = match request.to {
        Membership::In => "in",
        Membership::Out => "out",
    };
    words![node, to, request.number]
}

fn format_ring(ring: &Ring) -> Vec<String> {
    let mut result = words![ring.epoch];
    result.extend(format_members(&ring.members));
    result.push(SEPARATOR.into());
    for (node, request) in &ring.granted {
        result.extend(format_request(node, request));
    }
    result.push(SEPARATOR.into());
    result.extend(format_members(&ring.old));
    result
}
