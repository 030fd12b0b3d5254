/*
 * One lock of src/locks/, for the model checker Spin: CASPaxos with leases, reconfiguration
 * and recovery. Each step is atomic, and has a guard CAN_X and an effect x. search.pml explores the
 * steps in every order, and trace.pml replays those of the implementation. `handleAccepted` asserts
 * the two properties: a lock has at most one holder, and its fencing tokens rise.
 *
 * Messages. An acceptor's reply reaches the proposer at once, which acts on it at any later time or
 * never. That covers delay and loss. An accept request is a Message: it can arrive late or twice.
 *
 * Time. Leases have no clocks. `protectedBy` is the set of acceptors whose timers cannot expire
 * before the holder's own. `clock` is the wall clock, from which ballots restart after a recovery.
 *
 * The including file defines ACCEPTORS, PROPOSERS, CONFIGS, the integer type NUM, and the macros
 * EVERY_ACCEPTOR and EVERY_PROPOSER.
 */

/* Planted bugs. Each removes one rule, to prove that the search notices. */
#define STALE_TAKEOVER      1  /* a takeover may use a ballot that began before the revocation */
#define REPEATED_PROMISE    2  /* a restarted proposer is promised its earlier ballot again */
#define LOST_REVOCATION     3  /* an acceptor forgets revocations when it restarts */
#define NO_LEASE_TIMERS     4  /* an acceptor that starts to vote may revoke leases at once */
#define NO_CEILING          5  /* promises do not survive a restart */
#define ONE_SOURCE          6  /* state is transferred from one acceptor, not from a quorum */
#define NO_FLOOR            7  /* promises for free locks are not transferred */
#define LOWERED_PROMISE     8  /* a transferred register replaces the promise of an evicted one */
#define STALE_TRANSFER      9  /* a stale disk is transferred before it is detected */
#define EARLY_RESUME        10 /* a stale disk votes in the next configuration that it learns of */
#define NO_GRACE_PERIOD     11 /* acceptors vote at once after a recovery */
#define TRANSFER_IN_GRACE   12 /* an acceptor transfers its empty state during the grace period */
#define MISSED_FIRST_CONFIG 13 /* no grace period for who missed an ephemeral ring's first record */
#define NO_CLOCK_FLOOR      14 /* ballots restart from 0 after a recovery */
#define LONG_STRIDE         15 /* a restart skips more ballots than the wall clock gains meanwhile */

/* Constants of one run. They are hidden, which keeps them out of the state vector. */
hidden byte bug;
hidden byte members[CONFIGS];     /* the acceptors of each configuration, as a bit set */
hidden byte era[CONFIGS];         /* the latest configuration up to this one that started empty */
hidden byte isEphemeral[CONFIGS]; /* its era began because an ephemeral ring was forgotten */
hidden byte hasClock;             /* 0 where no recovery reads the clock: fewer states */
hidden byte bitCount[128];

#define BIT(n)          (1 << (n))
#define HAS(set, n)     (((set) >> (n)) & 1)
#define MAX(x, y)       ((x) > (y) -> (x) : (y))
#define QUORUM(set, of) (2 * bitCount[(set) & (of)] > bitCount[of])

/*
 * Ring records. Record 2k - 1 starts the reconfiguration to configuration k, and record 2k ends it.
 * A configuration that starts empty has only record 2k.
 */
#define CONFIG(r)   (((r) + 1) / 2)
#define PREVIOUS(r) ((r) % 2 -> members[CONFIG(r) - 1] : 0)

/* A register holds FREE or a lease. The fencing token of a grant is the ballot that chose it. */
#define FREE     0
#define OWNER(l) (((l) - 1) % PROPOSERS)

#define STANDBY      0
#define TRANSFERRING 1
#define STARTING     2 /* with empty registers, after a recovery */
#define VOTING       3
typedef Acceptor {
  byte record, phase;
  byte staleIn;                    /* 0, or 1 + the last configuration that a stale disk may lack */
  bit inGracePeriod;               /* leases of an earlier era may still be valid */
  byte sources; bit hasVotingSource; /* acceptors whose transferred state is on this disk */
  NUM promised, acceptedAt, value; /* in memory */
  byte promisedTo;                 /* 0, or 1 + the proposer */
  NUM ceiling, diskAt, diskValue   /* on disk */
}

#define IDLE      0
#define PREPARING 1
#define ACCEPTING 2
typedef Proposer {
  byte config, phase;
  byte replies;                    /* acceptors that have promised, or accepted */
  NUM ballot, highestBallot;
  NUM acceptedAt, value;           /* PREPARING: the latest register seen; ACCEPTING: the proposal */
  NUM lease, token;                /* token > 0: this proposer holds the lock */
  byte revokedBeforeBallot;        /* proposers whose leases a quorum had revoked by then */
  byte protectedBy, rejectedBy;    /* sets of acceptors, for the current lease */
  byte revokedBy[CONFIGS]          /* acceptors that have reported the lease as revoked */
}

typedef Message { byte from, config; bit isVoting; NUM ballot, acceptedAt, value }

Acceptor A[ACCEPTORS];
Proposer P[PROPOSERS];
byte ring;     /* the newest ring record */
byte ready;    /* acceptors of the newest configuration that have finished their state transfer */
NUM restarts;  /* how many acceptor restarts may still happen */
NUM clock, lastToken;
byte holders, i;

#define CONFIG_OF(a)     CONFIG(A[a].record)
#define IS_MEMBER(a)     HAS(members[CONFIG_OF(a)], a)
#define WAS_MEMBER(a)    HAS(PREVIOUS(A[a].record), a)
#define VOTES_IN(a, k)   (A[a].phase == VOTING && !A[a].staleIn && CONFIG_OF(a) == (k))
#define HAS_QUORUM(p)    QUORUM(P[p].replies, members[P[p].config])
#define IS_REVOKED(p, k) QUORUM(P[p].revokedBy[k], members[k])
/* Nothing reads a disk after the last restart, so it is cleared: fewer states. */
#define DISK(x)          (restarts > 0 -> (x) : 0)

inline start() {
  for (i : 1 .. 127) { bitCount[i] = bitCount[i / 2] + i % 2 };
  for (i : 0 .. ACCEPTORS - 1) { A[i].phase = (HAS(members[0], i) -> VOTING : STANDBY) };
  for (i : 0 .. PROPOSERS - 1) { P[i].lease = i + 1; P[i].protectedBy = BIT(ACCEPTORS) - 1 };
  i = 0
}

/* The slowest clock that the protocol allows: one tick per ballot and per restart. */
inline tick() { clock = clock + hasClock }

/* ---- Proposer (proposer.ts) ---- */

inline enterPhase(p, next, number) {
  P[p].phase = next; P[p].ballot = number;
  P[p].highestBallot = MAX(P[p].highestBallot, P[p].ballot);
  P[p].replies = 0; P[p].acceptedAt = 0; P[p].value = FREE; P[p].revokedBeforeBallot = 0
}

/* At any time, the lease can expire or the agent can restart. The next lease has another ID. */
inline endLease(p, isRestart) {
  holders = holders - (P[p].token > 0); P[p].token = 0;
  P[p].lease = P[p].lease + PROPOSERS;
  P[p].protectedBy = BIT(ACCEPTORS) - 1; P[p].rejectedBy = 0;
  if
  :: isRestart || (P[p].phase == ACCEPTING && P[p].value != FREE) -> enterPhase(p, IDLE, 0)
  :: else
  fi;
  P[p].highestBallot = (isRestart -> 0 : P[p].highestBallot);
  for (i : 0 .. CONFIGS - 1) { P[p].revokedBy[i] = 0 };
  for (i : 0 .. PROPOSERS - 1) { P[i].revokedBeforeBallot = P[i].revokedBeforeBallot & ~BIT(p) };
  for (i : 0 .. ACCEPTORS - 1) {
    if
    :: isRestart && A[i].promisedTo == p + 1 && bug != REPEATED_PROMISE -> A[i].promisedTo = 0
    :: else
    fi
  };
  i = 0
}

/* A lock stays held through a reconfiguration, but not through a recovery. */
#define CAN_FOLLOW(p, k) (P[p].config < (k) && (k) <= CONFIG(ring))
inline follow(p, k) {
  if :: era[k] != era[P[p].config] && P[p].token > 0 -> endLease(p, 0) :: else fi;
  P[p].config = k; enterPhase(p, IDLE, 0)
}

#define CAN_PREPARE(p, number) ((number) > P[p].highestBallot)
inline prepare(p, number) {
  enterPhase(p, PREPARING, number); tick();
  for (i : 0 .. PROPOSERS - 1) {
    P[p].revokedBeforeBallot = P[p].revokedBeforeBallot | (IS_REVOKED(i, P[p].config) -> BIT(i) : 0)
  };
  i = 0
}

inline sendAccept(p, number, proposal, m) {
  m.from = p; m.config = P[p].config; m.ballot = number; m.value = proposal;
  enterPhase(p, ACCEPTING, m.ballot); P[p].value = m.value; tick()
}

/* A lease that its owner has ended counts as revoked: acceptors revoke it whenever they are asked. */
#define IS_OVER(p, l) (l != P[OWNER(l)].lease || HAS(P[p].revokedBeforeBallot, OWNER(l)) || \
                       (bug == STALE_TAKEOVER && IS_REVOKED(OWNER(l), P[p].config)))
#define IS_PREPARED(p) (P[p].phase == PREPARING && HAS_QUORUM(p))

#define CAN_ACQUIRE(p) (IS_PREPARED(p) && P[p].token == 0 && \
                        (P[p].value == FREE || OWNER(P[p].value) == p || IS_OVER(p, P[p].value)))
inline acquire(p, m) { sendAccept(p, P[p].ballot, P[p].lease, m) }

/* Frees a grant that no caller holds, or a lock that is already free. */
#define CAN_DISOWN(p) (IS_PREPARED(p) && (P[p].value == FREE || \
                       (OWNER(P[p].value) == p && P[p].acceptedAt != P[p].token)))
inline disown(p, m) { sendAccept(p, P[p].ballot, FREE, m) }

/* Needs no prepare: the promise came with the grant, possibly from an earlier configuration. */
#define CAN_RELEASE(p) (P[p].token > 0)
inline release(p, m) { sendAccept(p, P[p].token + 1, FREE, m); P[p].token = 0; holders-- }

/* A quorum has accepted, and has thereby promised the next ballot. */
#define CAN_HANDLE_ACCEPTED(p) (P[p].phase == ACCEPTING && HAS_QUORUM(p))
inline handleAccepted(p) {
  if
  :: P[p].value == FREE ->
     enterPhase(p, PREPARING, P[p].ballot + 1); P[p].replies = members[P[p].config]
  :: else ->
     assert(holders == 0);
     assert(P[p].ballot > lastToken);
     holders++; lastToken = P[p].ballot; P[p].token = lastToken;
     P[p].highestBallot = MAX(P[p].highestBallot, lastToken + 1); enterPhase(p, IDLE, 0)
  fi
}

/* ---- Acceptor: the register (acceptor.ts) ---- */

inline persist(a) {
  A[a].diskValue = DISK(A[a].value);
  A[a].diskAt = DISK((A[a].value == FREE -> 0 : A[a].acceptedAt))
}

/* An acceptor may nack any prepare. The nack carries its register, and the proposer reads it. */
#define CAN_NACK(p, a) (P[p].phase == PREPARING && VOTES_IN(a, P[p].config))
inline nack(p, a) {
  if
  :: A[a].acceptedAt > P[p].acceptedAt -> P[p].acceptedAt = A[a].acceptedAt; P[p].value = A[a].value
  :: else
  fi
}

/* Ballots are not unique to a proposer, so an equal one is promised only to the same process. */
#define CAN_PROMISE(p, a) (CAN_NACK(p, a) && (P[p].ballot > A[a].promised || \
                           (P[p].ballot == A[a].promised && A[a].promisedTo == p + 1)))
inline promise(p, a) {
  nack(p, a);
  A[a].promised = P[p].ballot; A[a].promisedTo = p + 1; A[a].ceiling = DISK(A[a].promised);
  P[p].replies = P[p].replies | BIT(a)
}

/* Also promises the next ballot. An unfinished write leaves the value in memory, with no reply. */
#define CAN_ACCEPT(a, m) (m.ballot > 0 && VOTES_IN(a, m.config) && \
                          (m.ballot >= A[a].promised || m.ballot == A[a].acceptedAt))
#define AWAITS(p, m)     (P[p].phase == ACCEPTING && P[p].config == m.config && \
                          P[p].ballot == m.ballot && P[p].value == m.value)
inline accept(a, m, isDurable) {
  if
  :: m.ballot != A[a].acceptedAt ->
     A[a].promised = m.ballot + 1; A[a].promisedTo = 0;
     A[a].acceptedAt = m.ballot; A[a].value = m.value
  :: else
  fi;
  if :: isDurable && m.value != FREE -> persist(a) :: else fi;
  A[a].ceiling = DISK(MAX(A[a].ceiling, (isDurable -> m.ballot + 1 : 0)));
  P[m.from].replies = P[m.from].replies | (isDurable && AWAITS(m.from, m) -> BIT(a) : 0)
}

/* A free register leaves the disk late (`persist`), and memory at any time. Its promise stays. */
#define CAN_EVICT(a) (A[a].value == FREE)
inline evict(a) { A[a].acceptedAt = 0; A[a].promisedTo = 0 }

/* ---- Leases (proposer.ts: Lease, LeaseWatcher; acceptor.ts: SessionTable) ---- */

#define RENEWS(p, a, set) (!HAS(set, a) || (VOTES_IN(a, P[p].config) && !HAS(P[p].rejectedBy, a)))
#define CAN_RENEW(p, set) (QUORUM(set, members[P[p].config]) && EVERY_ACCEPTOR(RENEWS, p, set))
inline renew(p, set) { P[p].protectedBy = set }

/* An acceptor may revoke a live lease that does not depend on it: delayed replies lead to that. */
#define CAN_REVOKE(p, a) (VOTES_IN(a, CONFIG_OF(a)) && !HAS(P[p].protectedBy, a))
inline revoke(p, a) {
  P[p].rejectedBy = P[p].rejectedBy | BIT(a);
  P[p].revokedBy[CONFIG_OF(a)] = P[p].revokedBy[CONFIG_OF(a)] | BIT(a)
}

inline clearRevocations(a) {
  for (i : 0 .. PROPOSERS - 1) { P[i].rejectedBy = P[i].rejectedBy & ~BIT(a) };
  i = 0
}

/* Every lease counts as renewed now. */
inline startLeaseTimers(a) {
  for (i : 0 .. PROPOSERS - 1) {
    P[i].protectedBy = (bug == NO_LEASE_TIMERS -> P[i].protectedBy & ~BIT(a) : P[i].protectedBy | BIT(a))
  };
  i = 0
}

/* ---- Acceptor: reconfiguration (acceptor.ts) ---- */

inline dropRegister(a) {
  A[a].acceptedAt = 0; A[a].value = FREE; A[a].promisedTo = 0; clearRevocations(a)
}

/* Drops state that nobody needs any more. An acceptor with a stale disk may then vote again. */
#define MAY_RESUME(a) (!WAS_MEMBER(a) && CONFIG_OF(a) + 1 >= A[a].staleIn + IS_MEMBER(a))
inline dropObsoleteState(a) {
  if
  :: (A[a].staleIn -> MAY_RESUME(a) : !IS_MEMBER(a) && !PREVIOUS(A[a].record)) ->
     dropRegister(a); A[a].staleIn = 0
  :: else
  fi;
  A[a].sources = 0; A[a].hasVotingSource = 0
}

/* Every record shows that there was a recovery. None shows that an ephemeral ring was forgotten. */
#define STARTS_EMPTY(a) (IS_MEMBER(a) && era[CONFIG_OF(a)] == CONFIG_OF(a))
#define NEEDS_GRACE(a)  (!isEphemeral[CONFIG_OF(a)] || STARTS_EMPTY(a) || \
                         (WAS_MEMBER(a) && bug != MISSED_FIRST_CONFIG))

#define CAN_LEARN(a, newer) (A[a].record < (newer) && (newer) <= ring)
inline learn(a, newer) {
  i = CONFIG_OF(a); A[a].record = newer;
  if
  :: i != CONFIG_OF(a) ->
     A[a].phase = (STARTS_EMPTY(a) -> STARTING : (IS_MEMBER(a) -> TRANSFERRING : STANDBY));
     if
     :: era[i] != era[CONFIG_OF(a)] ->
        dropRegister(a); persist(a); A[a].inGracePeriod = NEEDS_GRACE(a)
     :: else
     fi;
     if :: IS_MEMBER(a) -> clearRevocations(a) :: else fi
  :: else
  fi;
  i = 0; dropObsoleteState(a)
}

/* Only a held register is transferred. `ballot` is a floor that stands for all promises. */
#define CAN_SEND_STATE(a) ((A[a].phase == VOTING || WAS_MEMBER(a)) && \
                           (!A[a].staleIn || bug == STALE_TRANSFER) && \
                           (!A[a].inGracePeriod || bug == TRANSFER_IN_GRACE))
inline sendState(a, m) {
  m.from = a; m.config = CONFIG_OF(a); m.isVoting = (A[a].phase == VOTING);
  m.ballot = A[a].promised; m.value = A[a].value;
  m.acceptedAt = (A[a].value == FREE -> 0 : A[a].acceptedAt)
}

#define CAN_RECEIVE_STATE(a, sender, k) \
  (A[a].phase == TRANSFERRING && !A[a].staleIn && a != sender && CONFIG_OF(a) == (k) && \
   HAS(PREVIOUS(A[a].record) | members[k], sender))
inline receiveState(a, m, isDurable) {
  if
  :: bug == NO_FLOOR && m.value == FREE
  :: bug == LOWERED_PROMISE && m.value != FREE && A[a].acceptedAt == 0 && A[a].promisedTo == 0 ->
     A[a].promised = m.ballot
  :: else -> A[a].promised = MAX(A[a].promised, m.ballot)
  fi;
  A[a].promisedTo = 0;
  if
  :: m.acceptedAt > A[a].acceptedAt -> A[a].acceptedAt = m.acceptedAt; A[a].value = m.value
  :: else
  fi;
  if :: isDurable && m.value != FREE -> persist(a) :: else fi;
  if
  :: isDurable ->
     A[a].sources = A[a].sources | BIT(m.from);
     A[a].hasVotingSource = A[a].hasVotingSource | m.isVoting
  :: else
  fi
}

/* The state is complete with one acceptor that already votes, or a quorum of the previous ones. */
#define HAS_STATE(a) (A[a].sources && (A[a].hasVotingSource || bug == ONE_SOURCE || \
                      QUORUM(A[a].sources | BIT(a), PREVIOUS(A[a].record))))
#define CAN_START_VOTING(a) (A[a].phase == STARTING -> !A[a].inGracePeriod : HAS_STATE(a))
inline startVoting(a) {
  A[a].phase = VOTING; A[a].inGracePeriod = 0; A[a].sources = 0; A[a].hasVotingSource = 0;
  A[a].ceiling = DISK(A[a].promised);
  ready = ready | (ring % 2 && CONFIG_OF(a) == CONFIG(ring) -> BIT(a) : 0);
  startLeaseTimers(a)
}

/* ---- The ring (plan/lock-voters.ts). ring.pml shows that each record is agreed. ---- */

#define CAN_START_RECONFIGURATION (ring % 2 == 0)
inline startReconfiguration() { ring++ }

#define CAN_END_RECONFIGURATION (ring % 2 && QUORUM(ready, members[CONFIG(ring)]))
inline endReconfiguration() { ring++; ready = 0 }

/* ---- Recovery, and ephemeral rings: a configuration starts empty (acceptor.ts) ---- */

inline recover() { ring = 2 * (CONFIG(ring) + 1); ready = 0 }

/* The grace period is longer than any lease, and a lease of an earlier era cannot be renewed. */
#define MAY_HOLD(p)        (P[p].token > 0 || (P[p].phase == ACCEPTING && P[p].value != FREE))
#define HAS_EXPIRED(p, a)  (era[P[p].config] >= era[CONFIG_OF(a)] || !MAY_HOLD(p))
#define CAN_END_GRACE_PERIOD(a) \
  (A[a].inGracePeriod && (EVERY_PROPOSER(HAS_EXPIRED, a) || bug == NO_GRACE_PERIOD))
inline endGracePeriod(a) {
  A[a].inGracePeriod = 0;
  A[a].promised = MAX(A[a].promised, (bug == NO_CLOCK_FLOOR -> 0 : clock))
}

/* ---- Acceptor: faults, at any time ---- */

/* The ballots that a restart skips. Only a recovery can tell, so they count only with a clock. */
#define STRIDE (bug == LONG_STRIDE -> 5 : hasClock)

inline restart(a) {
  A[a].promised = (bug == NO_CEILING -> A[a].diskAt : MAX(A[a].ceiling + STRIDE, A[a].diskAt));
  A[a].acceptedAt = A[a].diskAt; A[a].value = A[a].diskValue; A[a].promisedTo = 0;
  if :: bug == LOST_REVOCATION -> clearRevocations(a) :: else fi;
  startLeaseTimers(a); dropObsoleteState(a); tick(); restarts--;
  for (i : 0 .. ACCEPTORS - 1) {
    A[i].ceiling = DISK(A[i].ceiling);
    A[i].diskAt = DISK(A[i].diskAt); A[i].diskValue = DISK(A[i].diskValue)
  };
  i = 0
}

inline wipe(a) {
  A[a].promised = 0; A[a].ceiling = 0; dropRegister(a); persist(a);
  A[a].sources = 0; A[a].hasVotingSource = 0; startLeaseTimers(a)
}

/* The acceptor is gone for good. Its index is reused for a node with a new host ID. */
inline replace(a) {
  wipe(a); A[a].record = 0; A[a].phase = STANDBY; A[a].staleIn = 0; A[a].inGracePeriod = 0
}

/*
 * The acceptor restarts with a disk that has nothing of the lock, and with a ring record. If that
 * is detected, it stays out of every configuration up to the first one that too few others have
 * left for its successor to have started (configuration-probe.ts).
 */
hidden byte movedOn;
inline rollBackDisk(a, restored, isDetected) {
  wipe(a); A[a].record = restored;
  A[a].phase = (!IS_MEMBER(a) -> STANDBY : (CONFIG_OF(a) == 0 -> VOTING : TRANSFERRING));
  A[a].staleIn = (isDetected -> CONFIG_OF(a) + 1 : 0);
  do
  :: A[a].staleIn && bug != EARLY_RESUME ->
     movedOn = BIT(a);
     for (i : 0 .. ACCEPTORS - 1) { movedOn = movedOn | (CONFIG_OF(i) >= A[a].staleIn -> BIT(i) : 0) };
     if :: QUORUM(movedOn, members[A[a].staleIn - 1]) -> A[a].staleIn++ :: else -> break fi
  :: else -> break
  od;
  i = 0
}
