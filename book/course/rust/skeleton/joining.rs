//! Rebalancing from converged gossip: requests spread, and any member proposes the result.
#![allow(unused)] // Until the steps are written.

use std::collections::{BTreeMap, BTreeSet};

use part::joining::{Requests, announcers_of, change_request_from, granted_of};
use part::joining::{next_ring, propose, stable_rounds, word_of};
use part::plan::{ChangeRequest, Membership};
use part::{Address, Event, Millis, NEVER, Out, Part, Random, Ring, Start, number};

fn main() {
    part::serve(Joining::new)
}

// ANCHOR: joining
const GOSSIP_PERIOD_MS: Millis = 1000.0;

struct Joining {
    me: Address,
    random: Random,
    ring: Ring,
    /// The last request that `ring` has applied for each node.
    granted: Requests,
    is_announcer: bool,
    /// The latest request that this node knows of for each node.
    requests: Requests,
    stable_rounds: f64,
    published: BTreeMap<String, String>,
    /// The highest epoch that was announced, and by which node.
    latest: (u64, Address),
    wake_at: Millis,
}

impl Part for Joining {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    /// `join [ADDRESS]` or `leave [ADDRESS]`, by default for this node; or `change A,B,C`.
    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        // 1, 2. Create a request with the next sequence number for that node.
        // 4. Propose the ring for an explicit member list.
    }

    fn noticed(&mut self, event: Event) {
        match event {
            Event::Ring(ring) => self.set_ring(ring),
            Event::Fact { of, key, value } => match key.as_str() {
                "ring" if number::<u64>(&value) > self.latest.0 => {
                    self.latest = (number(&value), of);
                }
                "wish" => {
                    // 3. Learn this change request.
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.wake_at = now + self.random.between(300.0, 900.0);
        // 3. Publish this node's own request.
        // 4. Propose the result of the planner.
        self.follow_ring(out);
    }

    /// `ring?` is the only message of this module.
    fn receive(&mut self, out: &mut Out, from: &str, _words: &[&str], _now: Millis) {
        out.pass("ballot", &["show", from]);
    }
}

impl Joining {
    fn new(mut start: Start) -> Self {
        // 2. Restore this node's own request from `start.disk.get("wish")`.
        let ring = Ring::at_start();
        Self {
            granted: granted_of(&ring),
            is_announcer: announcers_of(&ring).contains(&start.me),
            ring,
            requests: Requests::new(),
            stable_rounds: stable_rounds(),
            published: BTreeMap::new(),
            latest: (0, Address::new()),
            wake_at: start.now + start.random.between(300.0, 900.0),
            me: start.me,
            random: start.random,
        }
    }

    fn set_ring(&mut self, ring: Ring) {
        self.granted = granted_of(&ring);
        self.is_announcer = announcers_of(&ring).contains(&self.me);
        self.ring = ring;
    }

    /// The requests that the ring has not applied and that would change it, sorted by address.
    fn list_pending(&self) -> Requests {
        let mut pending = self.requests.clone();
        pending.retain(|node, request| {
            let applied = self.granted.get(node).map_or(0, |last| last.number);
            let is_member = self.ring.members().contains(node);
            request.number > applied && (request.to == Membership::In) != is_member
        });
        pending
    }

    /// About the time that gossip needs to reach all members, multiplied by `stable_rounds`.
    fn window(&self) -> Millis {
        let rounds = self.ring.members().len().next_power_of_two().ilog2().max(1);
        GOSSIP_PERIOD_MS * f64::from(rounds) * self.stable_rounds
    }

    /// Publishes node metadata if it has changed, since every new version is gossiped.
    fn publish(&mut self, out: &mut Out, key: &str, value: &str) {
        if self.published.insert(key.into(), value.into()).as_deref() != Some(value) {
            out.pass("facts", &["publish", key, value]);
        }
    }

    /// An announcer publishes its epoch. A node that is behind requests the ring.
    fn follow_ring(&mut self, out: &mut Out) {
        let epoch = self.ring.epoch();
        if epoch > 0 && self.is_announcer {
            self.publish(out, "ring", &epoch.to_string());
        }
        if self.latest.0 > epoch {
            out.send(&self.latest.1, &["ring?"]);
        }
    }
}
// ANCHOR_END: joining
