//! Two interfaces of a node: an in-memory write-ahead log, and the admin API.

use std::collections::BTreeMap;

use part::wal::{Closed, Position, Record, Wal};
use part::{Address, Event, Millis, NEVER, Out, Part, Start};

fn main() {
    part::wal::serve::<Log, _>(Operator::new)
}

// ANCHOR: log
struct Log {
    first: Position,
    records: Vec<Record>,
    is_closed: bool,
}

impl Log {
    fn check_open(&self) -> Result<(), Closed> {
        if self.is_closed { Err(Closed) } else { Ok(()) }
    }
}

impl Wal for Log {
    fn new(first: Position, records: Vec<Record>) -> Self {
        Self {
            first,
            records,
            is_closed: false,
        }
    }

    fn first(&self) -> Position {
        self.first
    }

    fn next(&self) -> Position {
        self.first + self.records.len()
    }

    fn append(&mut self, records: Vec<Record>) -> Result<Position, Closed> {
        self.check_open()?;
        let position = self.next();
        self.records.extend(records);
        Ok(position)
    }

    fn read(&self, from: Position) -> Result<Vec<(Position, Record)>, Closed> {
        self.check_open()?;
        let logged = (self.first..).zip(self.records.iter().cloned());
        Ok(logged.filter(|(position, _)| *position >= from).collect())
    }

    fn trim(&mut self, before: Position) -> Result<(), Closed> {
        self.check_open()?;
        let first = before.clamp(self.first, self.next());
        self.records.drain(..first - self.first);
        self.first = first;
        Ok(())
    }

    fn close(&mut self) {
        self.is_closed = true;
    }
}
// ANCHOR_END: log

// ANCHOR: operator
struct Operator {
    states: BTreeMap<Address, &'static str>,
}

impl Operator {
    fn new(start: Start) -> Self {
        let members = start.peers.into_iter().chain([start.me]);
        Self {
            states: members.map(|address| (address, "up")).collect(),
        }
    }

    /// An address contains no character that JSON would escape.
    fn format_status(&self) -> String {
        let members: Vec<_> = self
            .states
            .iter()
            .map(|(address, state)| format!(r#"{{"address":"{address}","state":"{state}"}}"#))
            .collect();
        format!(r#"{{"members":[{}]}}"#, members.join(","))
    }
}

impl Part for Operator {
    fn wake_at(&self) -> Millis {
        NEVER
    }

    fn due(&mut self, _out: &mut Out, _now: Millis) {}

    fn receive(&mut self, _out: &mut Out, _from: &str, _words: &[&str], _now: Millis) {}

    fn noticed(&mut self, event: Event) {
        match event {
            Event::Up(peer) => self.states.insert(peer, "up"),
            Event::Down(peer) => self.states.insert(peer, "down"),
            _ => None,
        };
    }

    fn command(&mut self, out: &mut Out, words: &[&str], _now: Millis) {
        let answer = match words {
            ["status", ..] => self.format_status(),
            _ => r#"{"error":"Unknown command. Use status."}"#.into(),
        };
        out.tell(Event::Answer(answer));
    }
}
// ANCHOR_END: operator
