/*
 * One epoch of the ring (src/cluster/changes/): single-decree Paxos with two additions.
 *
 * - A proposer adopts the value with the highest ballot only if it may have been chosen, that is,
 *   if the acceptors that reported it and those that did not reply could be a quorum.
 * - A proposer that finds that nothing can have been chosen may propose nothing, and instead have
 *   the acceptors discard the values that they accepted in lower ballots.
 *
 * Ballot b proposes the value b if it is free to choose. A nack only stops a ballot, so it needs no
 * step. The last step asserts agreement: at most one value is chosen.
 */
#include "parameters.pml"

/* Planted bugs. */
#define IGNORED_SILENCE 1 /* acceptors that have not replied are not counted */
#define EAGER_DISCARD   2 /* values of higher ballots are discarded too */

#define MAX_ACCEPTORS 4
#define MAX_BALLOTS   4
hidden byte bug, acceptors, ballots;

#define COUNT(set)   (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1))
#define IS_QUORUM(n) (2 * (n) > acceptors)

typedef Proposer {
  byte promises;                 /* the acceptors that have promised, as a bit set */
  byte highestAt, highestValue;  /* the reported value with the highest ballot */
  byte reports[MAX_BALLOTS + 1]; /* how many acceptors reported each value */
  byte proposal, accepted;       /* `accepted` is a bit set too */
  bit discards
}
Proposer P[MAX_BALLOTS + 1];
byte promised[MAX_ACCEPTORS], acceptedAt[MAX_ACCEPTORS], value[MAX_ACCEPTORS];
byte chosen, i;

#define IS_PREPARING  (!P[b].proposal && !P[b].discards)
#define IS_PREPARED   (IS_PREPARING && IS_QUORUM(COUNT(P[b].promises)))
#define SILENT        (bug == IGNORED_SILENCE -> 0 : acceptors - COUNT(P[b].promises))
#define MAY_BE_CHOSEN (P[b].highestValue && IS_QUORUM(P[b].reports[P[b].highestValue] + SILENT))

/* Nothing reads the promises after phase 1, so they are cleared: fewer states. */
inline clearPromises() {
  for (i : 0 .. MAX_BALLOTS) { P[b].reports[i] = 0 };
  i = 0; P[b].promises = 0; P[b].highestAt = 0; P[b].highestValue = 0
}

/* What can happen between the proposer of ballot b and acceptor a. */
proctype exchange(byte b; byte a) {
end:
  do
  :: d_step {
       IS_PREPARING && promised[a] < b ->
       promised[a] = b; P[b].promises = P[b].promises | (1 << a); P[b].reports[value[a]]++;
       if
       :: acceptedAt[a] > P[b].highestAt -> P[b].highestAt = acceptedAt[a]; P[b].highestValue = value[a]
       :: else
       fi;
       printf("a%d promises ballot %d\n", a, b)
     }
  :: d_step {
       IS_PREPARED -> P[b].proposal = (MAY_BE_CHOSEN -> P[b].highestValue : b); clearPromises();
       printf("p%d proposes value %d\n", b, P[b].proposal)
     }
  :: d_step {
       IS_PREPARED && !MAY_BE_CHOSEN -> P[b].discards = 1; clearPromises();
       printf("p%d finds that nothing was chosen\n", b)
     }
  :: d_step {
       P[b].discards && (acceptedAt[a] < b || bug == EAGER_DISCARD) -> acceptedAt[a] = 0; value[a] = 0;
       printf("a%d discards its value for ballot %d\n", a, b)
     }
  :: d_step {
       P[b].proposal && promised[a] <= b ->
       promised[a] = b; acceptedAt[a] = b; value[a] = P[b].proposal;
       P[b].accepted = P[b].accepted | (1 << a);
       printf("a%d accepts ballot %d\n", a, b);
       if
       :: IS_QUORUM(COUNT(P[b].accepted)) -> assert(chosen == 0 || chosen == value[a]); chosen = value[a]
       :: else
       fi
     }
  od
}

init {
  byte n;
  c_code {
    bug = parameter("BUG");
    acceptors = parameter("ACCEPTORS");
    ballots = parameter("BALLOTS");
  };
  atomic { for (n : 0 .. ballots * acceptors - 1) { run exchange(n / acceptors + 1, n % acceptors) } }
}
