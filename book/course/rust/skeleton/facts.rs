//! Gossip of node metadata: versioned key-value pairs that only their owner changes. Rumors spread
//! updates, and anti-entropy delivers those that the rumors missed.
#![allow(unused)] // Until the steps are written.

use std::collections::BTreeMap;

use part::{Address, Event, Millis, Out, Part, Random, Start};

fn main() {
    part::serve(Facts::new)
}

// ANCHOR: facts
/// The owner and the key.
type Name = (Address, String);

struct Fact {
    version: u64,
    value: String,
}

struct Facts {
    me: Address,
    peers: Vec<Address>,
    random: Random,
    /// Not a `HashMap`, whose iteration order is random.
    known: BTreeMap<Name, Fact>,
    wake_at: Millis,
}

impl Facts {
    fn new(mut start: Start) -> Self {
        Self {
            wake_at: start.now + start.random.between(0.0, 1000.0),
            me: start.me,
            peers: start.peers,
            random: start.random,
            known: BTreeMap::new(),
        }
    }
}

impl Part for Facts {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    /// Chapter 20 adds to the peers.
    fn meet(&mut self, peer: &str, _now: Millis) {
        self.peers.push(peer.into());
    }

    /// An operator sets a fact of this node: `publish KEY VALUE`.
    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        // 1. Apply the fact like an update from another node, and send it to every peer.
        //    `part::escape` escapes spaces and slashes, and `unescape` undoes it.
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.wake_at = now + 1000.0;
        // One round. The first version does nothing here. For a hash, see `DefaultHasher::new`.
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        // 2. Store the fact, and emit it: `out.tell(Event::Fact { of, key, value })`.
    }
}
// ANCHOR_END: facts
