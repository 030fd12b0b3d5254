//! What chapter 25 is given: rows, their storage, and the replicas of a key.
//!
//! The course holds the rows and the ring, because the modules of later chapters use them too.

use std::fmt;

use crate::lines::{call, line};
use crate::{Address, Out, escape, number, unescape, words};

// ANCHOR: row
/// A version of a row. `to_string` encodes it as one word, and [`Row::from_word`] decodes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub key: String,
    /// The empty string means that the key has no value.
    pub value: String,
    /// The timestamp, which orders the versions of one key.
    pub time: i64,
}

impl Row {
    /// The version that a replica reports for a key it has never stored. Every write is newer.
    pub fn unwritten(key: &str) -> Self {
        Self {
            key: key.into(),
            value: String::new(),
            time: i64::MIN,
        }
    }

    /// Last-write-wins. The value breaks ties, so that all replicas pick the same version.
    pub fn is_newer(&self, current: &Row) -> bool {
        // The storage is written in TypeScript, which compares strings in UTF-16.
        let is_greater = self.value.encode_utf16().gt(current.value.encode_utf16());
        self.time > current.time || (self.time == current.time && is_greater)
    }
}
// ANCHOR_END: row

impl Row {
    /// Decodes a row. It panics if the word is something else, such as a key.
    #[track_caller]
    pub fn from_word(word: &str) -> Self {
        let [key, time, value] = word.split('/').collect::<Vec<_>>()[..] else {
            panic!("{word:?} is not a row");
        };
        Self {
            key: unescape(key),
            value: unescape(value),
            time: number(time),
        }
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Self { key, value, time } = self;
        write!(f, "{}/{time}/{}", escape(key), escape(value))
    }
}

/// The replicas of a key in the previous ring and in the current one.
#[derive(Clone, Debug)]
pub struct Replicas {
    pub old: Vec<Address>,
    pub new: Vec<Address>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Old,
    New,
}

impl Replicas {
    pub fn of(&self, side: Side) -> &[Address] {
        match side {
            Side::Old => &self.old,
            Side::New => &self.new,
        }
    }
}

/// A row of the table of stages of chapter 15.
#[derive(Clone, Debug)]
pub struct Stage {
    /// The sides that receive writes.
    pub writes: Vec<Side>,
    /// The side that serves reads.
    pub reads: Side,
}

// ANCHOR: types
/// An event about a client's request, which `out.report` emits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A write has succeeded.
    Acked { id: String },
    /// A read has succeeded.
    Read { id: String, value: String },
    /// A request has not reached a quorum in time.
    Failed { id: String },
    /// A write succeeded without an acknowledgement from the replica `copy`.
    Missed { copy: Address, key: String },
}
// ANCHOR_END: types

/// The epoch of the latest ring that this node knows. It can change between any two steps.
pub fn epoch() -> u64 {
    number(&call(&["epoch"])[0])
}

/// The current stage of that ring, from the table in `mine/stages.ts`.
pub fn stage() -> Stage {
    let parse_side = |word: &str| if word == "old" { Side::Old } else { Side::New };
    let words = call(&["stage"]);
    Stage {
        writes: words[0].split_terminator(',').map(parse_side).collect(),
        reads: parse_side(&words[1]),
    }
}

/// The replicas of a key, from the functions of chapter 21. The course caches them.
pub fn keepers_of(key: &str) -> Replicas {
    let parse_list = |word: &str| word.split_terminator(',').map(String::from).collect();
    let words = call(&["keepers", key]);
    Replicas {
        old: parse_list(&words[0]),
        new: parse_list(&words[1]),
    }
}

/// The version of a row that this node stores. A [`Out::keep`] shows from the next step on.
pub fn stored(key: &str) -> Option<Row> {
    let [time, value] = call(&["stored", key]).try_into().ok()?;
    Some(Row {
        key: key.into(),
        value,
        time: number(&time),
    })
}

impl Out {
    /// Stores a row unless a newer version is stored. In either case, what `then` sends and emits is
    /// held back until the stored version is durable.
    pub fn keep(&mut self, row: &Row, then: impl FnOnce(&mut Out)) {
        self.write(words!["keep", row.key, row.time, row.value], then);
    }

    /// Emits an event about a client's request.
    pub fn report(&mut self, outcome: Outcome) {
        self.lines += &match outcome {
            Outcome::Acked { id } => line(&["tell", "acked"], &[id]),
            Outcome::Read { id, value } => line(&["tell", "read"], &[id, value]),
            Outcome::Failed { id } => line(&["tell", "failed"], &[id]),
            Outcome::Missed { copy, key } => line(&["tell", "missed"], &[copy, key]),
        };
    }
}
