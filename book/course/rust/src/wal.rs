//! The write-ahead log of chapter 13, and the lines by which the course calls it.

use crate::lines::serve_with_calls;
use crate::{Part, Start, number, words};

// ANCHOR: wal
/// A record's sequence number, counted from 0 over the log's whole lifetime.
pub type Position = usize;

pub type Record = Vec<u8>;

/// The error of a call after [`Wal::close`].
#[derive(Clone, Copy, Debug)]
pub struct Closed;

pub trait Wal {
    /// Starts with recovered records, if any, of which the oldest is at position `first`.
    fn new(first: Position, records: Vec<Record>) -> Self;
    /// The position of the oldest retained record; equal to `next` if the log is empty.
    fn first(&self) -> Position;
    /// The position that the next record will get.
    fn next(&self) -> Position;
    fn append(&mut self, records: Vec<Record>) -> Result<Position, Closed>;
    fn read(&self, from: Position) -> Result<Vec<(Position, Record)>, Closed>;
    fn trim(&mut self, before: Position) -> Result<(), Closed>;
    fn close(&mut self);
}
// ANCHOR_END: wal

/// Runs the module of every node, and responds to calls of the logs, until the input ends.
pub fn serve<W: Wal, P: Part>(new: impl Fn(Start) -> P) -> ! {
    let mut logs: Vec<W> = Vec::new();
    serve_with_calls(new, |call| match *call {
        ["open", first, ref records @ ..] => {
            logs.push(W::new(number(first), parse_records(records)));
            words![logs.len() - 1]
        }
        [name, id, ref arguments @ ..] => {
            let log = &mut logs[number::<usize>(id)];
            respond(log, name, arguments).unwrap_or_else(|Closed| words!["closed"])
        }
        _ => panic!("unknown call: {call:?}"),
    })
}

fn respond(log: &mut impl Wal, name: &str, arguments: &[&str]) -> Result<Vec<String>, Closed> {
    Ok(match (name, arguments) {
        ("first", []) => words![log.first()],
        ("next", []) => words![log.next()],
        ("append", records) => words![log.append(parse_records(records))?],
        ("read", [from]) => log
            .read(number(from))?
            .iter()
            .flat_map(|(position, record)| [position.to_string(), to_hex(record)])
            .collect(),
        ("trim", [before]) => {
            log.trim(number(before))?;
            Vec::new()
        }
        ("close", []) => {
            log.close();
            Vec::new()
        }
        _ => panic!("unknown call: {name} {arguments:?}"),
    })
}

fn parse_records(words: &[&str]) -> Vec<Record> {
    words.iter().map(|word| from_hex(word)).collect()
}

fn from_hex(word: &str) -> Record {
    let parse_byte = |i| u8::from_str_radix(&word[i..i + 2], 16).expect("a record is in hex");
    (0..word.len()).step_by(2).map(parse_byte).collect()
}

fn to_hex(record: &[u8]) -> String {
    let digits = record.iter().flat_map(|byte| [byte / 16, byte % 16]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}
