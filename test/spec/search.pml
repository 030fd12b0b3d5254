/* Every order of the steps of locks.pml for 4 acceptors and 2 proposers. README.md has the bounds. */
#define NUM       byte
#define ACCEPTORS 4
#define PROPOSERS 2
#define CONFIGS   3
#define EVERY_ACCEPTOR(F, p, set) (F(p, 0, set) && F(p, 1, set) && F(p, 2, set) && F(p, 3, set))
#define EVERY_PROPOSER(F, a)      (F(0, a) && F(1, a))
#include "parameters.pml"
#include "locks.pml"

hidden byte startsHeld, startsReconfigured, startsRestarted;
hidden byte revokes, recovers, forgetsRing, lastConfig;
hidden byte hasRollbacks, isUndetected, losesRecords;
/* How many of these steps may still happen. */
byte prepares, releases, disowns, leaseEnds, rollbacks;

Message inFlight[PROPOSERS]; /* the last accept request of each proposer */
Message transfer;            /* arrives in the step that sends it */

/* Nothing reads `highestBallot` after the last prepare, so it is cleared: fewer states. */
inline normalize() {
  P[0].highestBallot = (prepares -> P[0].highestBallot : 0);
  P[1].highestBallot = (prepares -> P[1].highestBallot : 0)
}

#define STEP(guard, effect, text, x, y) :: d_step { guard -> effect; normalize(); printf(text, x, y) }
#define EACH_ACCEPTOR(M, x) M(x, 0) M(x, 1) M(x, 2) M(x, 3)

/* ---- Ballots, restarts and ring records: part of every case ---- */

/* A proposer has seen the highest promise of any acceptor, or none. */
inline seeHighestPromise(p) {
  for (i : 0 .. ACCEPTORS - 1) { P[p].highestBallot = MAX(P[p].highestBallot, A[i].promised) };
  i = 0
}

#define PROPOSER(p) \
  STEP(CAN_FOLLOW(p, P[p].config + 1), follow(p, P[p].config + 1), \
       "p%d learns configuration %d\n", p, P[p].config) \
  STEP(prepares, prepares--; prepare(p, P[p].highestBallot + 1), \
       "p%d prepares ballot %d\n", p, P[p].ballot) \
  STEP(prepares, prepares--; seeHighestPromise(p); prepare(p, P[p].highestBallot + 1), \
       "p%d prepares ballot %d\n", p, P[p].ballot) \
  STEP(CAN_ACQUIRE(p), acquire(p, inFlight[p]), \
       "p%d proposes itself in ballot %d\n", p, P[p].ballot) \
  STEP(disowns && CAN_DISOWN(p), disowns--; disown(p, inFlight[p]), \
       "p%d proposes FREE in ballot %d\n", p, P[p].ballot) \
  STEP(releases && CAN_RELEASE(p), releases--; release(p, inFlight[p]), \
       "p%d releases the lock in ballot %d\n", p, P[p].ballot) \
  STEP(CAN_HANDLE_ACCEPTED(p), handleAccepted(p), \
       "p%d has a quorum; its token is %d\n", p, P[p].token) \
  STEP(leaseEnds, leaseEnds--; endLease(p, 0), "p%d starts lease %d\n", p, P[p].lease) \
  STEP(leaseEnds, leaseEnds--; endLease(p, 1), "p%d restarts with lease %d\n", p, P[p].lease)

#define REQUEST(p, a) \
  STEP(CAN_PROMISE(p, a) && !HAS(P[p].replies, a), promise(p, a), "a%d promises p%d\n", a, p) \
  STEP(CAN_NACK(p, a) && A[a].acceptedAt > P[p].acceptedAt, nack(p, a), "a%d nacks p%d\n", a, p) \
  STEP(CAN_ACCEPT(a, inFlight[p]), accept(a, inFlight[p], 1), "a%d accepts from p%d\n", a, p) \
  STEP(restarts && CAN_ACCEPT(a, inFlight[p]), accept(a, inFlight[p], 0), \
       "a%d accepts from p%d, in memory only\n", a, p)

#define ACCEPTOR(unused, a) \
  STEP(A[a].acceptedAt && CAN_EVICT(a), evict(a), \
       "a%d evicts the free register; it has promised %d\n", a, A[a].promised) \
  STEP(A[a].diskAt && CAN_EVICT(a), persist(a), \
       "a%d erases the free register; it has promised %d\n", a, A[a].promised) \
  STEP(restarts, restart(a), "a%d restarts; it has promised %d\n", a, A[a].promised)

/* ---- Reconfiguration ---- */

/* The next reconfiguration may start at once. Acceptors can still learn the record in between. */
inline advanceRing() {
  if :: CAN_END_RECONFIGURATION -> endReconfiguration() :: else fi;
  if :: CAN_START_RECONFIGURATION && CONFIG(ring) < lastConfig -> startReconfiguration() :: else fi
}

inline transferState(a, sender) {
  sendState(sender, transfer); receiveState(a, transfer, 1);
  if :: CAN_START_VOTING(a) -> startVoting(a); advanceRing() :: else fi;
  transfer.from = 0; transfer.config = 0; transfer.isVoting = 0;
  transfer.ballot = 0; transfer.acceptedAt = 0; transfer.value = 0
}

/* A recovery has no odd record. The end of the last reconfiguration matters only to a stale disk. */
#define MATTERS(r) (era[CONFIG(r)] == CONFIG(r) -> (r) % 2 == 0 : (r) < 2 * lastConfig || hasRollbacks)
#define LEARN(a, n) \
  STEP(CAN_LEARN(a, A[a].record + n) && MATTERS(A[a].record + n), learn(a, A[a].record + n), \
       "a%d learns record %d\n", a, A[a].record)
#define LEARNER(unused, a) LEARN(a, 1) LEARN(a, 2) LEARN(a, 3)
#define TRANSFER(a, sender) \
  STEP(CAN_RECEIVE_STATE(a, sender, CONFIG_OF(sender)) && CAN_SEND_STATE(sender), \
       transferState(a, sender), "a%d receives the state of a%d\n", a, sender)

proctype reconfiguration() {
end:
  do
  EACH_ACCEPTOR(LEARNER, 0)
  EACH_ACCEPTOR(TRANSFER, 0) EACH_ACCEPTOR(TRANSFER, 1)
  EACH_ACCEPTOR(TRANSFER, 2) EACH_ACCEPTOR(TRANSFER, 3)
  od
}

/* ---- Revocation of the live lease of p0 ---- */

#define REVOKE(p, a) STEP(CAN_REVOKE(p, a), revoke(p, a), "a%d revokes the lease of p%d\n", a, p)
/* A renewal matters only if an acceptor revokes the lease before the next one: they are one step. */
#define RENEW(set, a) \
  STEP(!HAS(set, a) && VOTES_IN(a, CONFIG_OF(a)) && CAN_RENEW(0, set), renew(0, set); revoke(0, a), \
       "p0 renews at the acceptors in bit set %d; a%d revokes its lease\n", set, a)

proctype revocation() {
end:
  do
  EACH_ACCEPTOR(REVOKE, 0)
  EACH_ACCEPTOR(RENEW, 3) EACH_ACCEPTOR(RENEW, 5) EACH_ACCEPTOR(RENEW, 6)
  EACH_ACCEPTOR(RENEW, 9) EACH_ACCEPTOR(RENEW, 10) EACH_ACCEPTOR(RENEW, 12)
  od
}

/* ---- Stale disks ---- */

#define ROLL_BACK(unused, a) \
  STEP(rollbacks, rollbacks--; rollBackDisk(a, (losesRecords -> 0 : A[a].record), !isUndetected), \
       "a%d restarts with a stale disk, at record %d\n", a, A[a].record)

proctype staleDisks() {
end:
  do EACH_ACCEPTOR(ROLL_BACK, 0) od
}

/* ---- Recovery: configuration 0 loses a majority, or an ephemeral ring loses all acceptors ---- */

inline loseQuorum() {
  replace(0); replace(1);
  if :: forgetsRing -> replace(2) :: else fi;
  recover(); advanceRing()
}

inline leaveGracePeriod(a) {
  endGracePeriod(a);
  if :: A[a].phase == STARTING -> startVoting(a) :: else fi
}

#define GRACE(unused, a) \
  STEP(CAN_END_GRACE_PERIOD(a), leaveGracePeriod(a), \
       "a%d ends its grace period; it has promised %d\n", a, A[a].promised)

proctype recovery() {
end:
  do
  STEP(ring == 0, loseQuorum(), "configuration %d is lost; the newest record is %d\n", 0, ring)
  EACH_ACCEPTOR(GRACE, 0)
  od
}

/* ---- The start ---- */

inline grantFirst(a) {
  prepare(0, P[0].highestBallot + 1); promise(0, 1); promise(0, a);
  acquire(0, inFlight[0]); accept(1, inFlight[0], 1); accept(a, inFlight[0], 1); handleAccepted(0);
  printf("p0 has the lock from a1 and a%d; its token is %d\n", a, P[0].token)
}

inline reconfigureFirst() {
  learn(1, 1); learn(2, 1); transferState(1, 2); transferState(2, 1); transferState(3, 1);
  follow(0, 1); follow(1, 1)
}

init {
  c_code {
    bug = parameter("BUG");
    startsHeld = parameter("HELD");
    startsReconfigured = parameter("RECONFIGURED");
    startsRestarted = parameter("RESTARTED");
    revokes = parameter("REVOCATIONS");
    forgetsRing = parameter("EPHEMERAL");
    recovers = hasClock = parameter("RECOVERY") || forgetsRing;
    lastConfig = recovers + parameter("RECONFIGURATIONS");
    isUndetected = parameter("UNDETECTED");
    losesRecords = parameter("LOST_RECORDS");
    hasRollbacks = now.rollbacks = parameter("STALE_DISKS");
    now.prepares = parameter("PREPARES");
    now.releases = parameter("RELEASES");
    now.disowns = parameter("DISOWNS");
    now.leaseEnds = parameter("LEASE_ENDS");
    now.restarts = parameter("RESTARTS");
  };
  d_step {
    members[0] = BIT(0) | BIT(1) | BIT(2);
    members[1] = BIT(1) | BIT(2) | BIT(3);
    members[2] = BIT(0) | BIT(2) | BIT(3);
    for (i : 1 .. CONFIGS - 1) { era[i] = recovers; isEphemeral[i] = forgetsRing };
    start();
    /* a3 does nothing until it receives state, so it may as well know record 1 from the start. */
    if :: lastConfig && !recovers -> startReconfiguration(); learn(3, 1) :: else fi;
    if :: startsReconfigured -> reconfigureFirst() :: else fi;
    if :: startsRestarted -> restarts++; restart(1); seeHighestPromise(0) :: else fi;
    i = 0
  };
  if
  :: d_step { startsHeld -> grantFirst((startsReconfigured -> 3 : 0)) }
  :: d_step { startsHeld -> grantFirst(2) }
  :: !startsHeld
  fi;
  atomic {
    if :: lastConfig -> run reconfiguration() :: else fi;
    if :: revokes -> run revocation() :: else fi;
    if :: hasRollbacks -> run staleDisks() :: else fi;
    if :: recovers -> run recovery() :: else fi
  };
end:
  do
  PROPOSER(0) PROPOSER(1)
  EACH_ACCEPTOR(REQUEST, 0) EACH_ACCEPTOR(REQUEST, 1) EACH_ACCEPTOR(ACCEPTOR, 0)
  od
}
