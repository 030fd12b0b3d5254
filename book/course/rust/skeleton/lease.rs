//! Leader election: a node leads while it holds a lease from a majority of the voters.
#![allow(unused)] // Until the steps are written.

use part::{Address, Event, Millis, Out, Part, Random, Start, number, shard, words};

fn main() {
    part::serve(Lease::new)
}

// ANCHOR: voter
/// The durable state of a voter.
#[derive(Default)]
struct Voted {
    /// The node that it last voted for.
    node: Address,
    /// The highest fencing token that it has voted for.
    highest: u64,
}

impl Voted {
    fn to_text(&self) -> String {
        format!("{} {}", self.node, self.highest)
    }

    fn from_text(text: &str) -> Self {
        let (node, highest) = text.split_once(' ').expect("a node and a token");
        let (node, highest) = (node.into(), number(highest));
        Self { node, highest }
    }
}

struct Voter {
    voted: Voted,
}

impl Voter {
    fn new(saved: Option<Voted>, now: Millis) -> Self {
        // The first version starts out free.
        Self {
            voted: saved.unwrap_or_default(),
        }
    }

    fn is_free(&self, now: Millis) -> bool {
        // 1. Has its last vote expired?
        false
    }

    /// Handles a candidate's `vote?`, and returns whether the vote is granted.
    fn vote(&mut self, candidate: &str, token: u64, now: Millis) -> bool {
        // 1. See `vote?` in the chapter's first table.
        false
    }

    /// Handles a leader's `renew?`, and returns whether the renewal is granted.
    fn renew(&mut self, leader: &str, token: u64, now: Millis) -> bool {
        // 1. See `renew?` in the chapter's first table.
        false
    }
}
// ANCHOR_END: voter

// ANCHOR: lease
#[derive(PartialEq)]
enum Role {
    Follower,
    Candidate,
    Leader,
}

/// The ring is available through `shard::epoch()`, `shard::voters()` and `shard::is_quorum(&nodes)`.
struct Lease {
    me: Address,
    random: Random,
    voter: Voter,
    role: Role,
    wake_at: Millis,
}

impl Lease {
    fn new(mut start: Start) -> Self {
        let saved = start.disk.get("voted").map(|text| Voted::from_text(text));
        Self {
            wake_at: start.now + start.random.between(1.0, 300.0),
            me: start.me,
            random: start.random,
            voter: Voter::new(saved, start.now),
            role: Role::Follower,
        }
    }
}

impl Part for Lease {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        // 4. A leader sends `renew?`.
        self.wake_at = now + self.random.between(300.0, 600.0);
        // 2. Any other node asks whether the voters are free: `out.send(to, &words![...])`.
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        // 1. Pass the three requests to `self.voter`. `number(word)` parses an integer or a time.
        // 3. `free` from a quorum: become a candidate.
        // 4. `yes` from a quorum: become the leader, and `out.tell(Event::Leads(token))`.
    }
}
// ANCHOR_END: lease
