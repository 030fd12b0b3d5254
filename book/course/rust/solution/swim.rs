//! The SWIM failure detector (Das, Gupta and Motivala, 2002): direct and indirect probes, suspicion
//! with refutation, and updates piggybacked on the probes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use part::{Address, Event, Millis, NEVER, Out, Part, Random, Start};

fn main() {
    part::serve(Swim::new)
}

// ANCHOR: swim
/// How often a node sends each update. With fewer, about one node in a thousand misses it.
const MAX_TRANSMISSIONS: u32 = 12;
/// The most updates per message.
const MAX_UPDATES_PER_MESSAGE: usize = 6;

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    #[default]
    Alive,
    Suspect,
    Dead,
}

/// The larger wins: by its incarnation, and within one incarnation by its state.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Update {
    incarnation: u32,
    state: State,
}

impl Update {
    fn number(self) -> u32 {
        3 * self.incarnation + self.state as u32
    }

    fn from_number(number: u32) -> Self {
        Self {
            incarnation: number / 3,
            state: [State::Alive, State::Suspect, State::Dead][number as usize % 3],
        }
    }

    fn refuted(self) -> Self {
        Self::from_number(3 * (self.incarnation + 1))
    }
}

struct Probe {
    target: Address,
    relay_at: Millis,
    end_at: Millis,
}

struct Swim {
    me: Address,
    random: Random,
    states: BTreeMap<Address, Update>,
    /// The remaining transmissions of each update.
    transmissions_left: BTreeMap<Address, u32>,
    /// When each suspect will be declared dead.
    suspicion_deadlines: BTreeMap<Address, Millis>,
    order: Vec<Address>,
    probe: Option<Probe>,
    next: Millis,
    suspicion_timeout: Millis,
}

impl Part for Swim {
    fn wake_at(&self) -> Millis {
        let of_probe = self.probe.iter().flat_map(|p| [p.relay_at, p.end_at]);
        let deadlines = self.suspicion_deadlines.values().copied().chain(of_probe);
        deadlines.fold(self.next, Millis::min)
    }

    /// `timeout MS` sets the suspicion timeout. Chapter 19 uses it.
    fn command(&mut self, _out: &mut Out, words: &[&str], _now: Millis) {
        if let ["timeout", value] = words {
            self.suspicion_timeout = value.parse().expect("a timeout is a number");
        }
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        let [verb, subject, requester, ref updates @ ..] = *words else {
            return;
        };
        for (member, update) in updates.iter().copied().filter_map(parse_update) {
            self.apply_update(out, member, update, now);
        }
        match verb {
            "ping" => self.send_with_updates(out, from, ["ack", subject, requester]),
            "relay" => self.send_with_updates(out, subject, ["ping", subject, from]),
            "ack" if requester != self.me => {
                self.send_with_updates(out, requester, ["ack", subject, requester])
            }
            "ack" => _ = self.probe.take_if(|probe| probe.target == subject),
            _ => {}
        }
    }

    // ANCHOR: due
    fn due(&mut self, out: &mut Out, now: Millis) {
        if let Some(probe) = self.probe.take_if(|probe| now >= probe.end_at) {
            self.mark(out, &probe.target, State::Suspect, now);
        }
        if let Some(probe) = self.probe.as_mut().filter(|probe| now >= probe.relay_at) {
            probe.relay_at = NEVER;
            let target = probe.target.clone();
            self.probe_indirectly(out, &target);
        }
        if now >= self.next {
            self.ping(out, now);
        }
        for (suspect, end) in self.suspicion_deadlines.clone() {
            if now >= end {
                self.mark(out, &suspect, State::Dead, now);
            }
        }
    }
    // ANCHOR_END: due
}

impl Swim {
    fn new(mut start: Start) -> Self {
        let members = start.peers.into_iter().chain([start.me.clone()]);
        Self {
            next: start.now + start.random.between(0.0, 1000.0),
            suspicion_timeout: 5000.0,
            me: start.me,
            random: start.random,
            states: members.map(|member| (member, Update::default())).collect(),
            transmissions_left: BTreeMap::new(),
            suspicion_deadlines: BTreeMap::new(),
            order: Vec::new(),
            probe: None,
        }
    }

    fn ping(&mut self, out: &mut Out, now: Millis) {
        self.next = now + 1000.0;
        if self.order.is_empty() {
            self.order = self.others();
        }
        if let Some(target) = self.order.pop() {
            self.send_with_updates(out, &target, ["ping", &target, &self.me.clone()]);
            self.probe = Some(Probe {
                target,
                relay_at: now + 300.0,
                end_at: now + 950.0,
            });
        }
    }

    fn probe_indirectly(&mut self, out: &mut Out, target: &str) {
        for relay in self.others().iter().filter(|&each| each != target).take(3) {
            self.send_with_updates(out, relay, ["relay", target, &self.me.clone()]);
        }
    }

    fn mark(&mut self, out: &mut Out, member: &str, state: State, now: Millis) {
        let Update { incarnation, .. } = self.states[member];
        self.apply_update(out, member, Update { incarnation, state }, now);
    }

    fn apply_update(&mut self, out: &mut Out, member: &str, mut update: Update, now: Millis) {
        let before = self.states.get(member).copied();
        if member == self.me && update.state != State::Alive {
            // A node refutes every report that it is suspect or dead, with a higher incarnation.
            update = update.refuted().max(self.states[member]);
        } else if Some(update) <= before {
            return;
        }
        self.states.insert(member.into(), update);
        self.transmissions_left
            .insert(member.into(), MAX_TRANSMISSIONS);
        self.suspicion_deadlines.remove(member);
        if update.state == State::Suspect {
            let deadline = now + self.suspicion_timeout;
            self.suspicion_deadlines.insert(member.into(), deadline);
        }
        let is_live = |update: Update| update.state != State::Dead;
        match (before.is_some_and(is_live), is_live(update)) {
            (false, true) => out.tell(Event::Up(member.into())),
            (true, false) => out.tell(Event::Down(member.into())),
            _ => {}
        }
    }

    /// Piggybacks the least-sent updates, this node's state, and any suspicion of the recipient.
    fn send_with_updates(&mut self, out: &mut Out, to: &str, words: [&str; 3]) {
        let mut members = BTreeSet::from([self.me.clone()]);
        if self
            .states
            .get(to)
            .is_some_and(|it| it.state != State::Alive)
        {
            members.insert(to.into());
        }
        let mut updates: Vec<_> = self.transmissions_left.iter_mut().collect();
        updates.sort_by_key(|(_, left)| Reverse(**left));
        for (member, left) in updates.into_iter().take(MAX_UPDATES_PER_MESSAGE) {
            *left -= 1;
            members.insert(member.clone());
        }
        self.transmissions_left.retain(|_, left| *left > 0);
        let mut words = Vec::from(words.map(String::from));
        for member in members {
            words.push(format!("{member}={}", self.states[&member].number()));
        }
        out.send(to, &words);
    }

    /// In random order.
    fn others(&mut self) -> Vec<Address> {
        let mut others: Vec<Address> = self.states.keys().cloned().collect();
        others.retain(|member| *member != self.me);
        self.random.shuffle(&mut others);
        others
    }
}

fn parse_update(word: &str) -> Option<(&str, Update)> {
    let (member, number) = word.split_once('=')?;
    Some((member, Update::from_number(number.parse().ok()?)))
}
// ANCHOR_END: swim
