//! Phi accrual and local health around SWIM. SWIM only raises suspicions, and phi decides how long
//! each suspect may stay silent. While this node receives nothing, the clock of both stops.
#![allow(unused)] // Until the steps are written.

use std::collections::BTreeMap;
use std::f64::consts::LN_10;

use part::{Address, Event, Inner, Millis, NEVER, Out, Part, Start};

fn main() {
    part::serve(LocalHealth::new)
}

// ANCHOR: health
#[derive(Default)]
struct PhiAccrual {}

impl PhiAccrual {
    /// The earliest time at which a suspect's phi reaches the threshold.
    fn wake_at(&self) -> Millis {
        NEVER // 2.
    }

    fn begin_silence(&mut self, peer: &str, now: Millis) {
        // 2. Record the start of the silence, the estimate and the deadline.
        // 5. Take the estimate from this member's history.
    }

    /// Returns whether to emit `Up`: the peer was marked down, or is new.
    fn end_silence(&mut self, peer: &str, now: Millis) -> bool {
        // 3. The peer is no longer a suspect.
        // 5. Learn from the silence.
        true
    }

    /// Returns the suspects whose phi has reached the threshold, each once per silence.
    fn take_overdue(&mut self, now: Millis) -> Vec<Address> {
        Vec::new() // 3.
    }

    fn phi(&self, peer: &str, now: Millis) -> f64 {
        0.0 // 4.
    }
}

struct LocalHealth {
    inner: Inner,
    accrual: PhiAccrual,
    /// The clock of `inner` and `accrual`.
    time: Millis,
}

impl Part for LocalHealth {
    fn wake_at(&self) -> Millis {
        // 1. Wake at the earlier deadline of `inner` and `accrual`.
        // 8. Convert that deadline to real time.
        // 9. Wake earlier if the next call comes first.
        NEVER
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        // 7. If this message ends an isolation, add to the stopped time.
        self.advance_clock(now);
        // 1. Forward the message to `inner`, with `out` and `self.time`.
        // 9. Handle a call or its reply yourself, and remember the sender.
        self.on_inner_events(out);
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        // 9. If it is time to call a member, do only that.
        self.advance_clock(now);
        // 1. Call `inner.due` if its deadline has come.
        self.on_inner_events(out);
        // 1. Emit `Down` for each overdue suspect.
    }

    /// `phi PEER` responds with that member's current phi.
    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        if let ["phi", peer] = words {
            self.advance_clock(now);
            out.tell(Event::Answer(self.accrual.phi(peer, self.time).to_string()));
        }
    }

    fn saved(&mut self, out: &mut Out, key: &str, _now: Millis) {
        self.inner.saved(out, key, self.time);
        self.on_inner_events(out);
    }
}

impl LocalHealth {
    fn new(start: Start) -> Self {
        let mut inner = Inner::new(&start);
        inner.command(&mut Out::default(), &["timeout", "0"], start.now);
        Self {
            inner,
            accrual: PhiAccrual::default(),
            time: start.now,
        }
    }

    /// With a timeout of 0, SWIM's `Down` is only a suspicion, and its `Up` a refutation.
    fn on_inner_events(&mut self, out: &mut Out) {
        for event in out.take_events() {
            match &event {
                Event::Down(peer) => self.accrual.begin_silence(peer, self.time),
                Event::Up(peer) if !self.accrual.end_silence(peer, self.time) => {}
                _ => out.tell(event),
            }
        }
    }

    fn advance_clock(&mut self, now: Millis) {
        self.time = now; // 6. Stop the clock while this node is isolated.
    }
}
// ANCHOR_END: health
