//! Rebalancing from converged gossip: requests spread, and any member proposes the result.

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
const DEADLINE_WINDOWS: f64 = 5.0;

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
    /// The view that each member has published.
    views: BTreeMap<Address, String>,
    down: BTreeSet<Address>,
    /// The view that all live members have shared, and since when.
    agreed: Option<(String, Millis)>,
    /// Since when a request has been pending in this epoch.
    needed_since: Millis,
    wake_at: Millis,
}

impl Part for Joining {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    /// `join [ADDRESS]` or `leave [ADDRESS]`, by default for this node; or `change A,B,C`.
    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        let node = words.get(1).map_or(self.me.clone(), |it| it.to_string());
        match words {
            ["change", members] => propose(&self.ring.listed(members), now),
            ["join", ..] => self.create_request(out, node, Membership::In),
            ["leave", ..] => self.create_request(out, node, Membership::Out),
            _ => {}
        }
    }

    fn noticed(&mut self, event: Event) {
        match event {
            Event::Ring(ring) => self.set_ring(ring),
            Event::Down(peer) => _ = self.down.insert(peer),
            Event::Up(peer) => _ = self.down.remove(&peer),
            Event::Fact { of, key, value } => match key.as_str() {
                "ring" if number::<u64>(&value) > self.latest.0 => {
                    self.latest = (number(&value), of);
                }
                "wish" => self.learn(of, change_request_from(&value)),
                "view" => _ = self.views.insert(of, value),
                _ => {}
            },
            _ => {}
        }
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.wake_at = now + self.random.between(300.0, 900.0);
        if let Some(&own) = self.requests.get(&self.me) {
            self.publish(out, "wish", &word_of(own));
        }
        let is_ready = self.is_ready(out, now);
        if let Some(Some(next)) = is_ready.then(|| next_ring(&self.ring, &self.requests)) {
            propose(&next, now);
        }
        self.follow_ring(out);
    }

    /// `ring?` is the only message of this module.
    fn receive(&mut self, out: &mut Out, from: &str, _words: &[&str], _now: Millis) {
        out.pass("ballot", &["show", from]);
    }
}

impl Joining {
    fn new(mut start: Start) -> Self {
        let own = start.disk.get("wish");
        let own = own.map(|word| (start.me.clone(), change_request_from(word)));
        let ring = Ring::at_start();
        Self {
            granted: granted_of(&ring),
            is_announcer: announcers_of(&ring).contains(&start.me),
            ring,
            requests: Requests::from_iter(own),
            stable_rounds: stable_rounds(),
            published: BTreeMap::new(),
            latest: (0, Address::new()),
            views: BTreeMap::new(),
            down: BTreeSet::new(),
            agreed: None,
            needed_since: NEVER,
            wake_at: start.now + start.random.between(300.0, 900.0),
            me: start.me,
            random: start.random,
        }
    }

    fn set_ring(&mut self, ring: Ring) {
        self.granted = granted_of(&ring);
        self.is_announcer = announcers_of(&ring).contains(&self.me);
        self.ring = ring;
        self.needed_since = NEVER;
    }

    // ANCHOR: wait
    /// Whether this node has something to propose, and has waited long enough.
    fn is_ready(&mut self, out: &mut Out, now: Millis) -> bool {
        if !self.ring.members().contains(&self.me) || self.list_pending().is_empty() {
            self.needed_since = NEVER;
            return false;
        }
        self.needed_since = self.needed_since.min(now);
        let deadline = self.needed_since + DEADLINE_WINDOWS * self.window();
        now >= deadline || self.has_converged(out, now)
    }

    /// Publishes this node's view, and tests whether all live members have had it for a window.
    fn has_converged(&mut self, out: &mut Out, now: Millis) -> bool {
        let view = self.view();
        self.publish(out, "view", &view);
        if !self.all_have(&view) {
            self.agreed = None;
            return false;
        }
        self.agreed.take_if(|(agreed, _)| *agreed != view);
        let since = self.agreed.get_or_insert((view, now)).1;
        now >= since + self.window()
    }

    /// Identifies the planner's inputs.
    fn view(&self) -> String {
        let mut view = self.ring.epoch().to_string();
        for (node, request) in self.list_pending() {
            view += &format!(",{node}={:?}{}", request.to, request.number);
        }
        view
    }

    fn all_have(&self, view: &str) -> bool {
        let has_view = |name| self.views.get(name).is_some_and(|other| other == view);
        let mut members = self.ring.members().iter();
        members.all(|name| *name == self.me || self.down.contains(name) || has_view(name))
    }
    // ANCHOR_END: wait

    fn create_request(&mut self, out: &mut Out, node: Address, to: Membership) {
        let known = [self.requests.get(&node), self.granted.get(&node)];
        let last = known.into_iter().flatten().max_by_key(|it| it.number);
        if last.is_some_and(|last| last.to == to) {
            return;
        }
        let number = last.map_or(0, |last| last.number) + 1;
        let request = ChangeRequest { to, number };
        if node == self.me {
            out.save("wish", &word_of(request));
        }
        self.requests.insert(node, request);
    }

    fn learn(&mut self, node: Address, request: ChangeRequest) {
        if request.number > self.requests.get(&node).map_or(0, |known| known.number) {
            self.requests.insert(node, request);
        }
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
