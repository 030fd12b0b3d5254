//! Gossip of node metadata: versioned key-value pairs that only their owner changes. Rumors spread
//! updates, and anti-entropy delivers those that the rumors missed.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use part::{Address, Event, Millis, Out, Part, Random, Start, escape, unescape};

fn main() {
    part::serve(Facts::new)
}

// ANCHOR: facts
/// How often a node sends each rumor.
const MAX_TRANSMISSIONS: u32 = 8;
/// Facts in one message.
const MAX_FACTS_PER_MESSAGE: usize = 10;
/// The number of rounds between two anti-entropy exchanges.
const ANTI_ENTROPY_ROUNDS: u64 = 3;

/// The owner and the key.
type Name = (Address, String);
type Table = BTreeMap<Name, Fact>;

#[derive(PartialEq)]
struct Fact {
    version: u64,
    value: String,
}

struct Facts {
    me: Address,
    peers: Vec<Address>,
    random: Random,
    known: Table,
    /// The remaining transmissions of each rumor.
    rumors: BTreeMap<Name, u32>,
    round: u64,
    wake_at: Millis,
}

impl Part for Facts {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    fn meet(&mut self, peer: &str, _now: Millis) {
        self.peers.push(peer.into());
    }

    fn command(&mut self, out: &mut Out, words: &[&str], _now: Millis) {
        if let ["publish", key, value, ..] = *words {
            let name = (self.me.clone(), key.into());
            let (version, value) = (version_in(&self.known, &name) + 1, value.into());
            self.apply_update(out, name, Fact { version, value });
        }
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.wake_at = now + 1000.0;
        let Some(peer) = self.random.pick(&self.peers).cloned() else {
            return;
        };
        let rumors = self.take_rumors(&Table::new());
        self.send_facts(out, &peer, "news", &rumors);
        self.round += 1;
        if self.round.is_multiple_of(ANTI_ENTROPY_ROUNDS) && !self.known.is_empty() {
            out.send(&peer, &["digest", &self.digest()]);
        }
    }

    // ANCHOR: receive
    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], _now: Millis) {
        let received: Table = words.iter().copied().filter_map(fact_in).collect();
        match *words {
            ["digest", theirs] if theirs != self.digest() => self.send_versions(out, from),
            ["have", ..] => self.reconcile(out, from, &received),
            [verb @ ("news" | "answer"), ..] => {
                if verb == "news" {
                    let answer = self.take_rumors(&received);
                    self.send_facts(out, from, "answer", &answer);
                }
                for (name, fact) in received {
                    self.apply_update(out, name, fact);
                }
            }
            _ => {}
        }
    }
    // ANCHOR_END: receive
}

impl Facts {
    fn new(mut start: Start) -> Self {
        Self {
            wake_at: start.now + start.random.between(0.0, 1000.0),
            me: start.me,
            peers: start.peers,
            random: start.random,
            known: Table::new(),
            rumors: BTreeMap::new(),
            round: 0,
        }
    }

    fn apply_update(&mut self, out: &mut Out, name: Name, fact: Fact) {
        match fact.version.cmp(&version_in(&self.known, &name)) {
            Ordering::Less => {}
            // A duplicate shows that other nodes are spreading this rumor too.
            Ordering::Equal => self.count_transmission(&name),
            Ordering::Greater => {
                let ((of, key), value) = (name.clone(), fact.value.clone());
                out.tell(Event::Fact { of, key, value });
                self.rumors.insert(name.clone(), MAX_TRANSMISSIONS);
                self.known.insert(name, fact);
            }
        }
    }

    /// The least-sent rumors, except those just received.
    fn take_rumors(&mut self, received: &Table) -> Vec<Name> {
        let mut fresh: Vec<Name> = self.rumors.keys().cloned().collect();
        fresh.retain(|name| received.get(name) != self.known.get(name));
        fresh.sort_by_cached_key(|name| Reverse(self.rumors[name]));
        fresh.truncate(MAX_FACTS_PER_MESSAGE);
        for name in &fresh {
            self.count_transmission(name);
        }
        fresh
    }

    fn count_transmission(&mut self, name: &Name) {
        match self.rumors.get_mut(name) {
            Some(left @ 2..) => *left -= 1,
            _ => _ = self.rumors.remove(name),
        }
    }

    /// Sends the facts that the peer lacks, and requests those that this node lacks.
    fn reconcile(&self, out: &mut Out, from: &str, theirs: &Table) {
        let missing: Vec<Name> = newer(&self.known, theirs)
            .take(MAX_FACTS_PER_MESSAGE)
            .cloned()
            .collect();
        self.send_facts(out, from, "answer", &missing);
        if newer(theirs, &self.known).next().is_some() {
            self.send_versions(out, from);
        }
    }

    /// Sends these facts, if there are any.
    fn send_facts(&self, out: &mut Out, to: &str, verb: &str, names: &[Name]) {
        let mut words = vec![verb.to_owned()];
        for name in names {
            let Fact { version, value } = &self.known[name];
            words.push(word_of(name, *version, value));
        }
        if !names.is_empty() {
            out.send(to, &words);
        }
    }

    /// Sends all facts without their values.
    fn send_versions(&self, out: &mut Out, to: &str) {
        let mut words = vec!["have".to_owned()];
        for (name, fact) in &self.known {
            words.push(word_of(name, fact.version, ""));
        }
        out.send(to, &words);
    }

    /// Hashes the sorted table, so the result does not depend on the order of arrival.
    fn digest(&self) -> String {
        let mut hasher = DefaultHasher::new();
        for (name, fact) in &self.known {
            (name, fact.version).hash(&mut hasher);
        }
        format!("{:08x}", hasher.finish() as u32)
    }
}

fn version_in(table: &Table, name: &Name) -> u64 {
    table.get(name).map_or(0, |fact| fact.version)
}

fn newer<'a>(these: &'a Table, than: &Table) -> impl Iterator<Item = &'a Name> {
    let is_newer = move |name: &&Name| these[name].version > version_in(than, name);
    these.keys().filter(is_newer)
}

fn word_of((owner, key): &Name, version: u64, value: &str) -> String {
    let [owner, key, value] = [owner, key, value].map(escape);
    format!("{owner}/{key}/{version}/{value}")
}

fn fact_in(word: &str) -> Option<(Name, Fact)> {
    let mut fields = word.split('/').map(unescape);
    let name = (fields.next()?, fields.next()?);
    let (version, value) = (fields.next()?.parse().ok()?, fields.next()?);
    Some((name, Fact { version, value }))
}
// ANCHOR_END: facts
