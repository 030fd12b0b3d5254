//! The lines by which the course calls the two functions of chapter 22.

use crate::lines::{borrowed, line, read};
use crate::placement::{Member, Token, parse_member};

/// Responds to calls of the two functions, until the input ends.
pub fn serve(
    tokens_for: impl Fn(&[Member]) -> Vec<Token>,
    rebalance: impl Fn(Vec<Member>) -> Vec<Member>,
) -> ! {
    loop {
        let result = match borrowed(&read())[..] {
            ["call", "tokens", ref words @ ..] => words_of(&tokens_for(&parse_members(words))),
            ["call", "rebalance", ref words @ ..] => {
                format_members(&rebalance(parse_members(words)))
            }
            ref other => panic!("unknown call: {other:?}"),
        };
        print!("{}", line(&["return"], &result));
    }
}

pub(crate) fn format_members(members: &[Member]) -> Vec<String> {
    members
        .iter()
        .cloned()
        .flat_map(|member| [member.name, member.rack, words_of(&member.tokens).join(",")])
        .collect()
}

pub(crate) fn parse_members(words: &[&str]) -> Vec<Member> {
    words.chunks(3).map(parse_member).collect()
}

fn words_of(tokens: &[Token]) -> Vec<String> {
    tokens.iter().map(Token::to_string).collect()
}
