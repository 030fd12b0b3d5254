//! Consistent hashing: every node computes the replicas of a key from the list of members.

use std::collections::BTreeSet;

use part::placement::{Member, RingEntry, Token, scramble};

fn main() {
    part::placement::serve(token_of, ring_of, replicas_of)
}

// ANCHOR: ring
/// Hashes a key to its position on the ring.
fn token_of(key: &str) -> Token {
    key.chars().map(u32::from).fold(0, scramble)
}

/// Returns all tokens in ascending order. The result does not depend on the order of `members`.
fn ring_of(members: &[Member]) -> Vec<RingEntry> {
    let mut ring = Vec::new();
    for Member { name, rack, tokens } in members {
        for &token in tokens {
            let (name, rack) = (name.clone(), rack.clone());
            ring.push(RingEntry { token, name, rack });
        }
    }
    ring.sort_by(|a, b| (a.token, &a.name).cmp(&(b.token, &b.name)));
    // Of equal tokens the first remains, which has the lowest name.
    ring.dedup_by_key(|entry| entry.token);
    ring
}

// ANCHOR: replicas
/// Returns the replicas of a position, primary first. `rf` is the replication factor.
fn replicas_of(ring: &[RingEntry], position: Token, rf: usize) -> Vec<String> {
    let (before, after) = ring.split_at(ring.partition_point(|entry| entry.token < position));
    let racks: BTreeSet<_> = ring.iter().map(|entry| &entry.rack).collect();
    let mut repeats = rf.saturating_sub(racks.len());
    let mut replicas = Vec::new();
    let mut used_racks = BTreeSet::new();
    for RingEntry { name, rack, .. } in after.iter().chain(before) {
        if replicas.len() == rf {
            break;
        }
        if replicas.contains(name) {
            continue;
        }
        if !used_racks.insert(rack) {
            if repeats == 0 {
                continue;
            }
            repeats -= 1;
        }
        replicas.push(name.clone());
    }
    replicas
}
// ANCHOR_END: replicas
// ANCHOR_END: ring
