//! The SWIM failure detector (Das, Gupta and Motivala, 2002): direct and indirect probes, suspicion
//! with refutation, and updates piggybacked on the probes.
#![allow(unused)] // Until the steps are written.

use part::{Event, Millis, NEVER, Out, Part, Start};

fn main() {
    part::serve(Swim::new)
}

// ANCHOR: swim
struct Swim {
    // Keep each member's state.
    // Take a `BTreeMap`: the order of a `HashMap` is random.
    next: Millis,
    suspicion_timeout: Millis,
    relay_at: Millis,
}

impl Swim {
    fn new(mut start: Start) -> Self {
        Self {
            next: start.now + start.random.between(0.0, 1000.0),
            suspicion_timeout: 5000.0,
            relay_at: NEVER,
        }
    }
}

impl Part for Swim {
    fn wake_at(&self) -> Millis {
        self.next.min(self.relay_at)
    }

    /// `timeout MS` sets the suspicion timeout. Chapter 19 uses it.
    fn command(&mut self, _out: &mut Out, words: &[&str], _now: Millis) {
        if let ["timeout", value] = words {
            self.suspicion_timeout = value.parse().expect("a timeout is a number");
        }
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        // 2. Answer a `ping` with an `ack`.
        // 4. An ack ends the probe of its sender, and shows that this member is up.
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        // 1. Once a second: ping the next member of a shuffled list.
        if now >= self.next {
            self.next = now + 1000.0;
        }
        // 3. Without an ack after 950 ms, declare it dead: `Event::Down`.
    }
}
// ANCHOR_END: swim
