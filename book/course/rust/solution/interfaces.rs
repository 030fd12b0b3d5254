//! Two interfaces of a node: an in-memory write-ahead log, and the admin API.

use std::collections::BTreeMap;

use part::wal::{Closed, Position, Record, Wal};
use part::{Address, Event, Millis, NEVER, Out, Part, Random, Start, words};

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
const RETRY_MS: Millis = 200.0;
const TIMEOUT_MS: Millis = 5000.0;

/// The `append` for whose reply this node is waiting.
struct Call {
    server: Address,
    id: String,
    record: String,
    send_at: Millis,
    give_up_at: Millis,
}

struct Operator {
    states: BTreeMap<Address, &'static str>,
    random: Random,
    records: Vec<String>,
    /// The position that each request got, by its client and ID.
    positions: BTreeMap<(Address, String), usize>,
    call: Option<Call>,
}

impl Operator {
    fn new(start: Start) -> Self {
        let members = start.peers.into_iter().chain([start.me]);
        Self {
            states: members.map(|address| (address, "up")).collect(),
            random: start.random,
            records: Vec::new(),
            positions: BTreeMap::new(),
            call: None,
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
        self.call.as_ref().map_or(NEVER, |call| call.send_at)
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        if let Some(call) = self.call.as_mut().filter(|call| now < call.give_up_at) {
            out.send(&call.server, &["append", &call.id, &call.record]);
            call.send_at = now + RETRY_MS;
        } else {
            self.call = None;
            out.tell(Event::Answer(r#"{"outcome":"unknown"}"#.into()));
        }
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], _now: Millis) {
        match *words {
            ["append", id, record] => {
                let known = self.positions.entry((from.into(), id.into()));
                let position = known.or_insert_with(|| {
                    self.records.push(record.into());
                    self.records.len() - 1
                });
                out.send(from, &words!["appended", id, position]);
            }
            ["appended", id, position] if self.call.as_ref().is_some_and(|it| it.id == id) => {
                self.call = None;
                out.tell(Event::Answer(format!(r#"{{"position":{position}}}"#)));
            }
            _ => {}
        }
    }

    fn noticed(&mut self, event: Event) {
        match event {
            Event::Up(peer) => self.states.insert(peer, "up"),
            Event::Down(peer) => self.states.insert(peer, "down"),
            _ => None,
        };
    }

    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        let answer = match *words {
            ["status", ..] => self.format_status(),
            // For letters and digits, Rust's debug format is valid JSON.
            ["list", ..] => format!(r#"{{"records":{:?}}}"#, self.records),
            ["append", server, _] if !self.states.contains_key(server) => {
                r#"{"error":"That node is not a member."}"#.into()
            }
            ["append", _, _] if self.call.is_some() => {
                r#"{"error":"Wait for the response to the previous append."}"#.into()
            }
            ["append", server, record] => {
                self.call = Some(Call {
                    server: server.into(),
                    // Random, because a counter would start again after a restart.
                    id: self.random.between(0.0, 1.0).to_string(),
                    record: record.into(),
                    send_at: now,
                    give_up_at: now + TIMEOUT_MS,
                });
                return;
            }
            _ => r#"{"error":"Use status, list, or append NODE RECORD."}"#.into(),
        };
        out.tell(Event::Answer(answer));
    }
}
// ANCHOR_END: operator
