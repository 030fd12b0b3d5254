//! Phi accrual and local health around SWIM. SWIM only raises suspicions, and phi decides how long
//! each suspect may stay silent. While this node receives nothing, the clock of both stops.

use std::collections::{BTreeMap, VecDeque};
use std::f64::consts::LN_10;

use part::{Address, Event, Inner, Millis, NEVER, Out, Part, Start};

fn main() {
    part::serve(LocalHealth::new)
}

// ANCHOR: health
/// A suspect is marked down when its phi reaches this value.
const THRESHOLD: f64 = 8.0;
/// The estimate for a member without recent silences. Its phi reaches 8 after 5.5 seconds.
const BASE_ESTIMATE_MS: Millis = 300.0;
/// How long a silence is remembered after its end.
const WINDOW_MS: Millis = 60_000.0;
/// The share of each remembered silence that is added to the estimate.
const HISTORY_WEIGHT: f64 = 1.0 / 30.0;
/// A longer silence is an outage, and is not learned.
const MAX_LEARNED_MS: Millis = 20_000.0;

/// The node assumes that it is isolated after receiving nothing for this long.
const ISOLATION_TIMEOUT_MS: Millis = 3000.0;
/// The longest time for which the clock stops. After that, the other nodes are presumed dead.
const MAX_ISOLATION_MS: Millis = 20_000.0;
/// How long the clock stays stopped after an isolation, so that refutations can arrive.
const REFUTATION_GRACE_MS: Millis = 3000.0;
/// A node that receives nothing calls a member this often. The reply prevents an isolation.
const CALL_INTERVAL_MS: Millis = 2000.0;

struct Suspect {
    since: Millis,
    estimate: Millis,
}

struct Silence {
    duration: Millis,
    ended_at: Millis,
}

#[derive(Default)]
struct PhiAccrual {
    suspects: BTreeMap<Address, Suspect>,
    /// When the phi of each suspect reaches the threshold. One that is down has no deadline.
    deadlines: BTreeMap<Address, Millis>,
    history: BTreeMap<Address, Vec<Silence>>,
}

impl PhiAccrual {
    fn wake_at(&self) -> Millis {
        self.deadlines.values().copied().fold(NEVER, Millis::min)
    }

    // ANCHOR: phi
    fn begin_silence(&mut self, peer: &str, now: Millis) {
        let (since, estimate) = (now, self.estimate(peer, now));
        let deadline = since + THRESHOLD * estimate * LN_10;
        self.deadlines.insert(peer.into(), deadline);
        self.suspects
            .insert(peer.into(), Suspect { since, estimate });
    }

    fn phi(&self, peer: &str, now: Millis) -> f64 {
        let suspect = self.suspects.get(peer);
        suspect.map_or(0.0, |it| (now - it.since) / (it.estimate * LN_10))
    }

    fn estimate(&mut self, peer: &str, now: Millis) -> Millis {
        let silences = self.history.entry(peer.into()).or_default();
        silences.retain(|silence| now - silence.ended_at < WINDOW_MS);
        let total: Millis = silences.iter().map(|silence| silence.duration).sum();
        BASE_ESTIMATE_MS + HISTORY_WEIGHT * total
    }
    // ANCHOR_END: phi

    /// Returns whether to emit `Up`: the peer was marked down, or is new.
    fn end_silence(&mut self, peer: &str, now: Millis) -> bool {
        if let Some(suspect) = self.suspects.remove(peer) {
            let (duration, ended_at) = (now - suspect.since, now);
            if duration <= MAX_LEARNED_MS {
                let silences = self.history.entry(peer.into()).or_default();
                silences.push(Silence { duration, ended_at });
            }
        }
        self.deadlines.remove(peer).is_none()
    }

    /// Returns the suspects whose phi has reached the threshold, each once per silence.
    fn take_overdue(&mut self, now: Millis) -> Vec<Address> {
        let overdue = self.deadlines.iter().filter(|(_, at)| now >= **at);
        let overdue = overdue.map(|(peer, _)| peer.clone()).collect();
        self.deadlines.retain(|_, at| now < *at);
        overdue
    }
}

struct LocalHealth {
    inner: Inner,
    accrual: PhiAccrual,
    /// The clock of `inner` and `accrual`, which never goes back.
    time: Millis,
    /// The total time for which the clock has been stopped.
    stopped_time: Millis,
    last_message_at: Millis,
    /// All known members, in the order in which to call them.
    contacts: VecDeque<Address>,
    /// A real time, so that a node whose clock has stopped is still heard.
    call_at: Millis,
}

impl Part for LocalHealth {
    /// Converts the next deadline to real time, and wakes earlier for a call.
    fn wake_at(&self) -> Millis {
        let real = self.deadline() + self.stopped_time;
        if self.isolated_time(real) > 0.0 {
            self.call_at.min(real + MAX_ISOLATION_MS)
        } else {
            self.call_at.min(real)
        }
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        let isolated_time = self.isolated_time(now);
        if isolated_time > 0.0 {
            self.stopped_time += isolated_time + REFUTATION_GRACE_MS;
        }
        self.last_message_at = now;
        self.call_at = now + CALL_INTERVAL_MS;
        self.advance_clock(now);
        match words {
            ["anybody?"] => out.send(from, &["here"]),
            ["here"] => {}
            _ => self.inner.receive(out, from, words, self.time),
        }
        self.on_inner_events(out);
        self.put_first(from);
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        if now >= self.call_at {
            return self.call(out, now);
        }
        self.advance_clock(now);
        // Rounding must not put the time before the deadline, or it would be due forever.
        self.time = self.time.max(self.deadline());
        if self.time >= self.inner.wake_at() {
            self.inner.due(out, self.time);
        }
        self.on_inner_events(out);
        for peer in self.accrual.take_overdue(self.time) {
            out.tell(Event::Down(peer));
        }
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
            stopped_time: 0.0,
            last_message_at: start.now,
            contacts: start.peers.into(),
            call_at: start.now + CALL_INTERVAL_MS,
        }
    }

    /// With a timeout of 0, SWIM's `Down` is only a suspicion, and its `Up` a refutation.
    fn on_inner_events(&mut self, out: &mut Out) {
        for event in out.take_events() {
            if let Event::Up(peer) = &event {
                self.put_first(peer);
            }
            match &event {
                Event::Down(peer) => self.accrual.begin_silence(peer, self.time),
                Event::Up(peer) if !self.accrual.end_silence(peer, self.time) => {}
                _ => out.tell(event),
            }
        }
    }

    /// The member goes last, and only its reply makes it the first again.
    fn call(&mut self, out: &mut Out, now: Millis) {
        if let Some(member) = self.contacts.pop_front() {
            out.send(&member, &["anybody?"]);
            self.contacts.push_back(member);
        }
        self.call_at = now + CALL_INTERVAL_MS;
    }

    fn put_first(&mut self, member: &str) {
        self.contacts.retain(|each| each != member);
        self.contacts.push_front(member.into());
    }

    // ANCHOR: isolated
    fn advance_clock(&mut self, now: Millis) {
        let running = now - self.stopped_time - self.isolated_time(now);
        self.time = self.time.max(running);
    }

    /// How much of the time since the last message is attributed to this node's own isolation.
    fn isolated_time(&self, now: Millis) -> Millis {
        (now - self.last_message_at - ISOLATION_TIMEOUT_MS).clamp(0.0, MAX_ISOLATION_MS)
    }
    // ANCHOR_END: isolated

    /// The next deadline, on the clock that stops.
    fn deadline(&self) -> Millis {
        self.inner.wake_at().min(self.accrual.wake_at())
    }
}
// ANCHOR_END: health
