//! Quorum reads and writes on three replicas. Each node is both a coordinator and a replica.
#![allow(unused)] // Until the steps are written.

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
/// Returns whether these replicas are enough to complete a read or a write of a key.
fn is_enough(operation: Operation, key: &str, responded: &BTreeSet<Address>) -> bool {
    // The checks will show what this first version lacks.
    !responded.is_empty()
}

struct Rows {
    /// The epoch of the latest ring that this node knows.
    epoch: u64,
    wake_at: Millis,
}

impl Rows {
    fn new(_start: Start) -> Self {
        Self {
            epoch: rows::epoch(),
            wake_at: NEVER,
        }
    }

    /// Every step calls this first, because the ring can change between any two steps.
    fn follow_ring(&mut self) {
        let epoch = rows::epoch();
        if epoch != self.epoch {
            self.epoch = epoch;
            // The ring has changed. The first version does nothing more here.
        }
    }
}

impl Part for Rows {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    /// A client's request: `write ID KEY VALUE...` or `read ID KEY`.
    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        self.follow_ring();
        let [operation, id, key, ref value @ ..] = *words else {
            return;
        };
        // 1. Record the request, and send it to the replicas: `out.send(to, &words![...])`.
        out.report(Outcome::Failed { id: id.into() });
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.follow_ring();
        // 4. Retry, or give up after 3 s.
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        self.follow_ring();
        // 2. As a replica: return `rows::stored(key)`, or `out.keep(&row, |out| out.send(...))`.
        // 3. As the coordinator: record the response. `number(word)` parses an integer.
    }
}
// ANCHOR_END: rows
