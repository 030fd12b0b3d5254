//! Quorum reads and writes on three replicas. Each node is both a coordinator and a replica.

use std::collections::{BTreeMap, BTreeSet};

use part::rows::{self, Outcome, Row};
use part::{Address, Millis, NEVER, Out, Part, Start, number, words};

fn main() {
    part::serve(Rows::new)
}

#[derive(Clone, Copy, PartialEq)]
enum Operation {
    Read,
    Write,
}

/// Given: the sets of replicas for a read or a write. There is one, or two while the key moves.
fn list_replica_sets(operation: Operation, key: &str) -> Vec<Vec<Address>> {
    let (stage, replicas) = (rows::stage(), rows::keepers_of(key));
    let sides = match operation {
        Operation::Read => vec![stage.reads],
        Operation::Write => stage.writes,
    };
    sides.iter().map(|&it| replicas.of(it).to_vec()).collect()
}

/// Given: all replicas that a read or a write of a key goes to.
fn copies_for(operation: Operation, key: &str) -> BTreeSet<Address> {
    BTreeSet::from_iter(list_replica_sets(operation, key).concat())
}

/// Given: sends this node's ring to another node, which adopts it if it is newer than its own.
fn show_ring(out: &mut Out, to: &str) {
    out.pass("ballot", &["show", to]);
}

// ANCHOR: rows
const RETRY_INTERVAL_MS: Millis = 200.0;
const REQUEST_TIMEOUT_MS: Millis = 3000.0;

/// Returns whether these replicas are a quorum for a read or a write of a key.
fn is_enough(operation: Operation, key: &str, responded: &BTreeSet<Address>) -> bool {
    list_replica_sets(operation, key).iter().all(|replicas| {
        let count = replicas.iter().filter(|&it| responded.contains(it)).count();
        2 * count > replicas.len()
    })
}

/// The coordinator's state for one client request.
struct Request {
    id: String,
    operation: Operation,
    /// Every request starts with a read phase. A write then goes on to its write phase.
    phase: Operation,
    row: Row,
    deadline: Millis,
    /// The response of each replica, in this phase and epoch.
    responses: BTreeMap<Address, Row>,
    is_completed: bool,
}

impl Request {
    /// Returns the replicas that have not responded in the current phase.
    fn list_pending(&self) -> BTreeSet<Address> {
        let mut replicas = copies_for(self.phase, &self.row.key);
        replicas.retain(|replica| !self.responses.contains_key(replica));
        replicas
    }

    fn send_to_replicas(&self, out: &mut Out, epoch: u64) {
        let kind = match self.phase {
            Operation::Read => "read",
            Operation::Write => "write",
        };
        for replica in self.list_pending() {
            out.send(&replica, &words![kind, epoch, self.id, self.row]);
        }
    }

    /// Goes on to the write phase, or completes the request, if the current phase has a quorum.
    fn advance(&mut self, out: &mut Out, epoch: u64) {
        let responded = self.responses.keys().cloned().collect();
        if self.is_completed || !is_enough(self.phase, &self.row.key, &responded) {
            return;
        }
        let mut newest = Row::unwritten(&self.row.key);
        for version in self.responses.values() {
            if version.is_newer(&newest) {
                newest = version.clone();
            }
        }
        if self.phase != self.operation {
            self.phase = Operation::Write;
            // This is above every acknowledged write of the key. No clock is involved.
            self.row.time = newest.time.max(0) + 1;
            self.responses.clear();
            return self.send_to_replicas(out, epoch);
        }
        self.is_completed = true;
        let (id, value) = (self.id.clone(), newest.value);
        out.report(match self.operation {
            Operation::Read => Outcome::Read { id, value },
            Operation::Write => Outcome::Acked { id },
        });
    }

    /// Fails an incomplete request, or reports the replicas that missed a completed write.
    fn expire(&self, out: &mut Out) {
        if !self.is_completed {
            let id = self.id.clone();
            out.report(Outcome::Failed { id });
        } else if self.operation == Operation::Write {
            for copy in self.list_pending() {
                let key = self.row.key.clone();
                out.report(Outcome::Missed { copy, key });
            }
        }
    }
}

struct Rows {
    /// The epoch of the latest ring that this node knows.
    epoch: u64,
    requests: BTreeMap<String, Request>,
    wake_at: Millis,
}

impl Rows {
    fn new(_start: Start) -> Self {
        Self {
            epoch: rows::epoch(),
            requests: BTreeMap::new(),
            wake_at: NEVER,
        }
    }

    /// Every step calls this first, because the ring can change between any two steps.
    fn follow_ring(&mut self) {
        let epoch = rows::epoch();
        if epoch != self.epoch {
            self.epoch = epoch;
            // A quorum must be formed within one epoch.
            for request in self.requests.values_mut() {
                request.responses.clear();
            }
        }
    }

    fn handle_response(&mut self, out: &mut Out, from: &str, id: &str, phase: Operation, row: Row) {
        // A late response to the read phase does not acknowledge the write.
        if let Some(request) = self.requests.get_mut(id).filter(|it| it.phase == phase) {
            request.responses.insert(from.into(), row);
            request.advance(out, self.epoch);
        }
    }
}

impl Part for Rows {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        self.follow_ring();
        let [operation, id, key, ref value @ ..] = *words else {
            return;
        };
        let request = Request {
            id: id.into(),
            operation: match operation {
                "write" => Operation::Write,
                _ => Operation::Read,
            },
            phase: Operation::Read,
            row: Row {
                key: key.into(),
                value: value.join(" "),
                time: 0,
            },
            deadline: now + REQUEST_TIMEOUT_MS,
            responses: BTreeMap::new(),
            is_completed: false,
        };
        request.send_to_replicas(out, self.epoch);
        self.requests.insert(id.into(), request);
        self.wake_at = self.wake_at.min(now + RETRY_INTERVAL_MS);
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.follow_ring();
        for request in self.requests.values() {
            if now >= request.deadline {
                request.expire(out);
            } else if !request.is_completed {
                request.send_to_replicas(out, self.epoch);
            }
        }
        self.requests.retain(|_, request| now < request.deadline);
        self.wake_at = if self.requests.is_empty() {
            NEVER
        } else {
            now + RETRY_INTERVAL_MS
        };
    }

    // ANCHOR: receive
    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], _now: Millis) {
        self.follow_ring();
        let [kind, epoch, id, row] = *words else {
            return;
        };
        if number::<u64>(epoch) != self.epoch {
            return show_ring(out, from);
        }
        let row = Row::from_word(row);
        match kind {
            "read" => {
                let version = rows::stored(&row.key).unwrap_or(Row::unwritten(&row.key));
                out.send(from, &words!["version", epoch, id, version]);
            }
            "write" => out.keep(&row, |out| out.send(from, &words!["ack", epoch, id, row])),
            "version" => self.handle_response(out, from, id, Operation::Read, row),
            "ack" => self.handle_response(out, from, id, Operation::Write, row),
            _ => {}
        }
    }
    // ANCHOR_END: receive
}
// ANCHOR_END: rows
