//! What the module of chapter 24 calls: your planner and your Paxos, in whatever language.

use std::collections::BTreeMap;

use crate::lines::{borrowed, call};
use crate::plan::{ChangeRequest, format_request, parse_request};
use crate::{Address, Millis, Ring, number, words};

/// A change request for each node, sorted by address.
pub type Requests = BTreeMap<Address, ChangeRequest>;

/// Calls your planner of chapter 23.1.
pub fn next_ring(ring: &Ring, requests: &Requests) -> Option<Ring> {
    let mut words = words!["plan", ring];
    for (node, request) in requests {
        words.extend(format_request(node, request));
    }
    let next = call(&borrowed(&words));
    next.first().map(|word| Ring::from_word(word))
}

/// Submits a ring to Paxos.
pub fn propose(next: &Ring, now: Millis) {
    call(&borrowed(&words!["propose", next, now]));
}

/// The last request that a ring has applied for each node.
pub fn granted_of(ring: &Ring) -> Requests {
    let granted = call(&borrowed(&words!["granted", ring]));
    borrowed(&granted).chunks(3).map(parse_request).collect()
}

/// The announcers of a ring: three previous members and three current ones.
pub fn announcers_of(ring: &Ring) -> Vec<Address> {
    call(&borrowed(&words!["announcers", ring]))
}

/// This node's setting, which scales the wait for converged gossip.
pub fn stable_rounds() -> f64 {
    number(&call(&["stable-rounds"])[0])
}

/// Encodes a request as the course does, because later modules read it too.
pub fn word_of(request: ChangeRequest) -> String {
    let words = format_request("", &request);
    format!(r#"{{"to":"{}","number":{}}}"#, words[1], words[2])
}

/// Undoes [`word_of`]. It panics if the word is something else.
#[track_caller]
pub fn change_request_from(word: &str) -> ChangeRequest {
    let to = if word.contains(r#""in""#) {
        "in"
    } else {
        "out"
    };
    let digits = word.trim_matches(|letter: char| !letter.is_ascii_digit());
    parse_request(&["", to, digits]).1
}
