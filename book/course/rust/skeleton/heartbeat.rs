//! A failure detector with all-to-all heartbeats and a fixed timeout.
#![allow(unused)] // Until the steps are written.

use std::collections::{BTreeMap, BTreeSet};

use part::{Address, Event, Millis, Out, Part, Start};

fn main() {
    part::serve(Heartbeat::new)
}

// ANCHOR: heartbeat
struct Heartbeat {
    // Take a `BTreeMap` for the peers: the order of a `HashMap` is random.
    next_round_at: Millis,
}

impl Heartbeat {
    fn new(mut start: Start) -> Self {
        // 1. Record `start.now` as the time of the last heartbeat from each of `start.peers`.
        Self {
            next_round_at: start.now + 1000.0,
        }
    }
}

impl Part for Heartbeat {
    fn wake_at(&self) -> Millis {
        self.next_round_at
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        // 3. Record the heartbeat. If the sender was down: out.tell(Event::Up(from.into())).
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        // 2. Send a heartbeat to each peer: out.send(peer, &["alive"]).
        // 4. If a peer has timed out, report it once: out.tell(Event::Down(peer.clone())).
        self.next_round_at = now + 1000.0;
    }
}
// ANCHOR_END: heartbeat
