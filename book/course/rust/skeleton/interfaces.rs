//! Two interfaces of a node: an in-memory write-ahead log, and the admin API.
#![allow(unused)] // Until the steps are written.

use std::collections::BTreeMap;

use part::wal::{Closed, Position, Record, Wal};
use part::{Address, Event, Millis, NEVER, Out, Part, Random, Start, words};

fn main() {
    part::wal::serve::<Log, _>(Operator::new)
}

// ANCHOR: log
struct Log {
    first: Position,
}

impl Wal for Log {
    fn new(first: Position, records: Vec<Record>) -> Self {
        // 1. Start with these records.
        Self { first }
    }

    fn first(&self) -> Position {
        self.first
    }

    fn next(&self) -> Position {
        // 1. Return the position after the last record.
        0
    }

    fn append(&mut self, records: Vec<Record>) -> Result<Position, Closed> {
        // 1. Store all of the records, and return the position of the first.
        Ok(0)
    }

    fn read(&self, from: Position) -> Result<Vec<(Position, Record)>, Closed> {
        // 2. Return the retained records from `from` on, each with its position.
        Ok(Vec::new())
    }

    fn trim(&mut self, before: Position) -> Result<(), Closed> {
        // 3. Delete the records before this position. The others keep their positions.
        Ok(())
    }

    fn close(&mut self) {
        // 4. From now on, `append`, `read` and `trim` return `Err(Closed)`.
    }
}
// ANCHOR_END: log

// ANCHOR: operator
struct Operator {}

impl Operator {
    fn new(start: Start) -> Self {
        // 5. Record `start.me` and each of `start.peers` as up.
        Self {}
    }
}

impl Part for Operator {
    fn wake_at(&self) -> Millis {
        NEVER
    }

    fn due(&mut self, _out: &mut Out, _now: Millis) {}

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], _now: Millis) {
        // 8. Handle the messages that you have designed.
    }

    fn noticed(&mut self, event: Event) {
        // 5. Track the events `Event::Up` and `Event::Down`.
    }

    fn command(&mut self, out: &mut Out, words: &[&str], _now: Millis) {
        // 6. Respond in JSON: out.tell(Event::Answer(format!(...))).
        // 7. Add the commands `list` and `append`.
    }
}
// ANCHOR_END: operator
