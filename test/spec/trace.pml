/*
 * Replays a trace of the implementation against locks.pml. Each line of standard input is a step:
 * an operation and three arguments. A step that the specification does not allow blocks, which Spin
 * reports as an invalid end state. recorder.ts defines the numbers of the operations.
 */
#define NUM       int
#define ACCEPTORS 7
#define PROPOSERS 7
#define CONFIGS   64
#define EVERY_ACCEPTOR(F, p, set) (F(p, 0, set) && F(p, 1, set) && F(p, 2, set) && F(p, 3, set) && \
                                   F(p, 4, set) && F(p, 5, set) && F(p, 6, set))
#define EVERY_PROPOSER(F, a)      (F(0, a) && F(1, a) && F(2, a) && F(3, a) && F(4, a) && \
                                   F(5, a) && F(6, a))
#include "locks.pml"

Message inFlight[REQUEST_SLOTS], transfers[TRANSFER_SLOTS];
int step, op, x, y, z;

c_code {
  int steps;
  void report(void) { printf("steps read: %d\n", steps); }
}

#define STEP(operation, guard, effect) :: op == operation -> d_step { guard -> effect; skip }

init {
  c_code { atexit(report); };
  restarts = 1000000;
  /* There is only one path. Spin stores no states inside `atomic`, which makes it faster. */
  atomic {
    do
    :: c_code {
         now.step = ++steps;
         if (scanf("%d %d %d %d", &now.op, &now.x, &now.y, &now.z) != 4) now.op = 0;
       };
       if
       :: op == 0 -> break

       STEP(OP_start, true, members[0] = x; start())
       STEP(OP_startReconfiguration, CAN_START_RECONFIGURATION,
            startReconfiguration(); members[CONFIG(ring)] = x;
            era[CONFIG(ring)] = era[CONFIG(ring) - 1];
            isEphemeral[CONFIG(ring)] = isEphemeral[CONFIG(ring) - 1])
       STEP(OP_endReconfiguration, CAN_END_RECONFIGURATION, endReconfiguration())
       STEP(OP_recover, true,
            recover(); members[CONFIG(ring)] = x;
            era[CONFIG(ring)] = CONFIG(ring); isEphemeral[CONFIG(ring)] = y)

       STEP(OP_follow, CAN_FOLLOW(x, y), follow(x, y))
       STEP(OP_prepare, CAN_PREPARE(x, y), prepare(x, y))
       STEP(OP_acquire, CAN_ACQUIRE(x), acquire(x, inFlight[y]))
       STEP(OP_disown, CAN_DISOWN(x), disown(x, inFlight[y]))
       STEP(OP_release, CAN_RELEASE(x), release(x, inFlight[y]))
       STEP(OP_handleAccepted, CAN_HANDLE_ACCEPTED(x), handleAccepted(x))
       STEP(OP_renew, CAN_RENEW(x, y), renew(x, y))
       STEP(OP_endLease, true, endLease(x, y))

       STEP(OP_promise, CAN_PROMISE(x, y), promise(x, y))
       STEP(OP_nack, CAN_NACK(x, y), nack(x, y))
       STEP(OP_accept, CAN_ACCEPT(x, inFlight[y]), accept(x, inFlight[y], z))
       STEP(OP_erase, CAN_EVICT(x), persist(x))
       STEP(OP_revoke, CAN_REVOKE(x, y), revoke(x, y))
       STEP(OP_learn, CAN_LEARN(x, y), learn(x, y))
       STEP(OP_sendState, CAN_SEND_STATE(x), sendState(x, transfers[y]))
       STEP(OP_receiveState, CAN_RECEIVE_STATE(x, transfers[y].from, transfers[y].config),
            receiveState(x, transfers[y], z))
       STEP(OP_endGracePeriod, !A[x].inGracePeriod || CAN_END_GRACE_PERIOD(x), endGracePeriod(x))
       STEP(OP_startVoting, CAN_START_VOTING(x), startVoting(x))
       STEP(OP_restart, true, restart(x))
       STEP(OP_replace, true, replace(x))

       /* The implementation's state must equal that of the specification. */
       STEP(OP_checkRegister, A[x].acceptedAt == y && A[x].value == z, skip)
       STEP(OP_checkDisk, A[x].diskAt == y && A[x].diskValue == z, skip)
       STEP(OP_checkToken, P[x].token == y, skip)
       fi
    od
  }
}
