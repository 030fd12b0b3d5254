//! A failure detector with all-to-all heartbeats and a fixed timeout of four seconds.

use std::collections::{BTreeMap, BTreeSet};

use part::{Address, Event, Millis, Out, Part, Start};

fn main() {
    part::serve(Heartbeat::new)
}

// ANCHOR: heartbeat
struct Heartbeat {
    last_heartbeat_at: BTreeMap<Address, Millis>,
    down: BTreeSet<Address>,
    next_round_at: Millis,
}

impl Heartbeat {
    fn new(mut start: Start) -> Self {
        let peers = start.peers.into_iter();
        Self {
            last_heartbeat_at: peers.map(|peer| (peer, start.now)).collect(),
            down: BTreeSet::new(),
            next_round_at: start.now + start.random.between(0.0, 1000.0),
        }
    }
}

impl Part for Heartbeat {
    fn wake_at(&self) -> Millis {
        self.next_round_at
    }

    fn receive(&mut self, out: &mut Out, from: &str, _words: &[&str], now: Millis) {
        self.last_heartbeat_at.insert(from.into(), now);
        if self.down.remove(from) {
            out.tell(Event::Up(from.into()));
        }
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        for (peer, last) in &self.last_heartbeat_at {
            out.send(peer, &["alive"]);
            if now - last >= 4000.0 && self.down.insert(peer.clone()) {
                out.tell(Event::Down(peer.clone()));
            }
        }
        self.next_round_at = now + 1000.0;
    }
}
// ANCHOR_END: heartbeat
