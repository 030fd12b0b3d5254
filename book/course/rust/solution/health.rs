//! Local health: wraps a failure detector, and stops its clock while this node has received nothing
//! for an improbably long time, so that it suspects no other node.

use std::f64::consts::LN_10;

use part::{Inner, Millis, Out, Part, Start};

fn main() {
    part::serve(LocalHealth::new)
}

// ANCHOR: health
/// A silence with a probability of 10^-PHI counts as isolation.
const PHI: f64 = 3.0;
/// The number of samples in the moving average of the message interval.
const AVERAGE_SAMPLES: f64 = 30.0;
/// The longest time for which the clock stops.
const MAX_ISOLATION_MS: Millis = 20_000.0;
/// The grace period for refutations after a silence.
const REFUTATION_GRACE_MS: Millis = 3000.0;

// ANCHOR: timeout
/// The length of silence at which PHI is reached. With random arrivals, a silence longer than t has
/// the probability e^(-t / gap).
fn silence_timeout(gap: Millis) -> Millis {
    PHI * LN_10 * gap
}
// ANCHOR_END: timeout

struct LocalHealth {
    inner: Inner,
    /// The total time for which the inner clock has been stopped.
    stopped_time: Millis,
    /// The inner clock, which never goes back.
    time: Millis,
    last_message_at: Millis,
    gap: Millis,
}

impl Part for LocalHealth {
    /// Converts the inner module's deadline to real time.
    fn wake_at(&self) -> Millis {
        let wanted = self.inner.wake_at() + self.stopped_time;
        if self.isolated_time(wanted) > 0.0 {
            wanted + MAX_ISOLATION_MS
        } else {
            wanted
        }
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        let isolated_time = self.isolated_time(now);
        if isolated_time > 0.0 {
            self.stopped_time += isolated_time + REFUTATION_GRACE_MS;
        } else {
            self.gap += (now - self.last_message_at - self.gap) / AVERAGE_SAMPLES;
        }
        self.last_message_at = now;
        let time = self.clock(now);
        self.inner.receive(out, from, words, time);
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        // Rounding must not put the time before the inner deadline.
        let time = self.clock(now).max(self.inner.wake_at());
        self.inner.due(out, time);
    }

    fn saved(&mut self, out: &mut Out, key: &str, now: Millis) {
        let time = self.clock(now);
        self.inner.saved(out, key, time);
    }
}

impl LocalHealth {
    fn new(start: Start) -> Self {
        Self {
            inner: Inner::new(&start),
            stopped_time: 0.0,
            time: start.now,
            last_message_at: start.now,
            gap: 500.0,
        }
    }

    fn clock(&mut self, now: Millis) -> Millis {
        self.time = self
            .time
            .max(now - self.stopped_time - self.isolated_time(now));
        self.time
    }

    // ANCHOR: isolated
    /// How much of the current silence is attributed to this node's isolation.
    fn isolated_time(&self, now: Millis) -> Millis {
        (now - self.last_message_at - silence_timeout(self.gap)).clamp(0.0, MAX_ISOLATION_MS)
    }
    // ANCHOR_END: isolated
}
// ANCHOR_END: health
