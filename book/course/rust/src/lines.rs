//! The lines between the course and a part.

use std::collections::BTreeMap;
use std::{io, process};

use crate::{Event, Millis, NEVER, Out, Part, Random, Ring, Start, words};

/// Runs the part of every node, until the input ends.
pub fn serve<P: Part>(new: impl Fn(Start) -> P) -> ! {
    serve_with_calls(new, |call| panic!("unknown call: {call:?}"))
}

/// Like [`serve`], for a program that also has functions. `respond` gets the words after `call`.
pub(crate) fn serve_with_calls<P: Part>(
    new: impl Fn(Start) -> P,
    mut respond: impl FnMut(&[&str]) -> Vec<String>,
) -> ! {
    let mut parts = BTreeMap::new();
    // What waits for each write in flight, by an ID that the line `saved` echoes.
    let mut deferred = BTreeMap::new();
    let mut last_write = 0_u64;
    loop {
        let words = read();
        let words = borrowed(&words);
        if let ["call", ref call @ ..] = words[..] {
            print!("{}", line(&["return"], &respond(call)));
            continue;
        }
        let [id, verb, now, ref words @ ..] = words[..] else {
            panic!("no step: {words:?}");
        };
        let now = time_in(now);
        let part = parts
            .entry(id.to_owned())
            .or_insert_with(|| new(start_in(words, now)));
        let mut out = Out::default();
        match (verb, words) {
            ("due", _) => part.due(&mut out, now),
            ("receive", [from, words @ ..]) => part.receive(&mut out, from, words, now),
            ("command", _) => part.command(&mut out, words, now),
            ("saved", [key, write]) => {
                out = deferred.remove(*write).expect("a write in flight");
                part.saved(&mut out, key, now);
            }
            ("noticed", ["up", peer]) => part.noticed(Event::Up(peer.to_string())),
            ("noticed", ["down", peer]) => part.noticed(Event::Down(peer.to_string())),
            ("noticed", ["fact", of, key, value]) => {
                let [of, key, value] = [of, key, value].map(|word| word.to_string());
                part.noticed(Event::Fact { of, key, value });
            }
            ("noticed", ["ring", ring]) => part.noticed(Event::Ring(Ring::from_word(ring))),
            ("meet", [peer]) => part.meet(peer, now),
            _ => {}
        }
        for (words, then) in out.writes {
            last_write += 1;
            let write = last_write.to_string();
            out.lines += &line(&borrowed(&words), &["then", &write]);
            deferred.insert(write, then);
        }
        out.lines.extend(out.events.iter().map(event_line));
        print!(
            "{}",
            out.lines + &line(&["done"], &[word_of(part.wake_at())])
        );
    }
}

/// The part that `mine/node.ts` puts inside this one, in whatever language that is written.
#[derive(Debug)]
pub struct Inner {
    wake_at: Millis,
}

impl Inner {
    pub fn new(start: &Start) -> Self {
        let mut inner = Self { wake_at: NEVER };
        let words = [start.me.as_str(), &start.peers.join(",")];
        inner.ask(&mut Out::default(), "start", start.now, &words);
        inner
    }

    fn ask(&mut self, out: &mut Out, verb: &str, now: Millis, words: &[&str]) {
        print!("{}", line(&["inner", verb, &word_of(now)], words));
        self.wake_at = loop {
            match borrowed(&read())[..] {
                ["done", time] => break time_in(time),
                ["send", to, ref words @ ..] => out.send(to, words),
                ["save", key, text] => out.save(key, text),
                ["tell", "up", peer] => out.tell(Event::Up(peer.into())),
                ["tell", "down", peer] => out.tell(Event::Down(peer.into())),
                ["tell", "answer", text] => out.tell(Event::Answer(text.into())),
                ["tell", "fact", of, key, value] => {
                    let [of, key, value] = [of, key, value].map(String::from);
                    out.tell(Event::Fact { of, key, value });
                }
                ref other => panic!("the inner part said {other:?}"),
            }
        };
    }
}

impl Part for Inner {
    fn wake_at(&self) -> Millis {
        self.wake_at
    }

    fn due(&mut self, out: &mut Out, now: Millis) {
        self.ask(out, "due", now, &[]);
    }

    fn receive(&mut self, out: &mut Out, from: &str, words: &[&str], now: Millis) {
        self.ask(out, "receive", now, &[&[from], words].concat());
    }

    fn command(&mut self, out: &mut Out, words: &[&str], now: Millis) {
        self.ask(out, "command", now, words);
    }

    fn saved(&mut self, out: &mut Out, key: &str, now: Millis) {
        self.ask(out, "saved", now, &[key]);
    }

    fn meet(&mut self, peer: &str, now: Millis) {
        self.ask(&mut Out::default(), "meet", now, &[peer]);
    }
}

fn start_in(words: &[&str], now: Millis) -> Start {
    let [me, peers, seed, ref disk @ ..] = *words else {
        panic!("no start: {words:?}");
    };
    let pairs = disk.as_chunks().0.iter();
    Start {
        me: me.into(),
        peers: peers.split_terminator(',').map(String::from).collect(),
        random: Random(seed.parse().expect("a seed is a number")),
        now,
        disk: pairs.map(|&[k, v]| (k.into(), v.into())).collect(),
    }
}

fn event_line(event: &Event) -> String {
    match event {
        Event::Up(peer) => line(&["tell", "up"], &[peer]),
        Event::Down(peer) => line(&["tell", "down"], &[peer]),
        Event::Fact { of, key, value } => line(&["tell", "fact"], &[of, key, value]),
        Event::Answer(text) => line(&["tell", "answer"], &[text]),
        Event::Entry { index, command } => line(&["tell", "entry"], &words![index, command]),
        Event::Ring(ring) => line(&["tell", "ring"], &words![ring]),
        Event::Leads(token) => line(&["tell", "leads"], &words![token]),
        Event::Stops(token) => line(&["tell", "stops"], &words![token]),
    }
}

fn time_in(word: &str) -> Millis {
    match word {
        "never" => NEVER,
        _ => word.parse().expect("a time is a number"),
    }
}

fn word_of(time: Millis) -> String {
    match time {
        NEVER => "never".into(),
        _ => time.to_string(),
    }
}

/// Calls a function of the course, and returns the words of its result.
pub(crate) fn call(words: &[&str]) -> Vec<String> {
    print!("{}", line(&["call"], words));
    read().split_off(1)
}

/// Ends the program where there is no next line.
pub(crate) fn read() -> Vec<String> {
    match io::stdin().lines().next() {
        Some(Ok(line)) => line.split(' ').map(unescape).collect(),
        _ => process::exit(0),
    }
}

pub(crate) fn borrowed(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

pub(crate) fn line(first: &[&str], rest: &[impl AsRef<str>]) -> String {
    let words = first.iter().copied().chain(rest.iter().map(AsRef::as_ref));
    words.map(escape).collect::<Vec<_>>().join(" ") + "\n"
}

/// One word of any text: a space becomes `%20`, and likewise `%`, `/` and control characters.
pub fn escape(text: &str) -> String {
    let mut word = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            ..=' ' | '%' | '/' => word += &format!("%{:02X}", letter as u8),
            _ => word.push(letter),
        }
    }
    word
}

/// Undoes [`escape`]. A `%` without two hex digits stands for itself.
pub fn unescape(word: &str) -> String {
    if !word.contains('%') {
        return word.into();
    }
    let mut pieces = word.split('%');
    let mut bytes = Vec::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        let (byte, rest) = match piece.get(..2).map(|hex| u8::from_str_radix(hex, 16)) {
            Some(Ok(byte)) => (byte, &piece[2..]),
            _ => (b'%', piece),
        };
        bytes.push(byte);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
