//! Token allocation for a joining node, and rebalancing after nodes have left.
#![allow(unused)] // Until the steps are written.

use std::collections::BTreeMap;

use part::placement::{Member, Token};

fn main() {
    part::balance::serve(tokens_for, rebalance)
}

// ANCHOR: balance
/// Returns at most 16 tokens for a node that joins `members`.
fn tokens_for(members: &[Member]) -> Vec<Token> {
    // 1. The first node gets 16 evenly spaced tokens.
    // 2. Any later node splits existing ranges.
    Vec::new()
}

/// Rebalances: returns the members with tokens moved until no node is far above the mean.
fn rebalance(mut members: Vec<Member>) -> Vec<Member> {
    // 3. Give each member tokens that even out the shares.
    members
}
// ANCHOR_END: balance
