/**
 * Bugs for mutation tests of locks. Each removes one rule of the lock protocol. They are applied
 * only to test bundles.
 */
import type { PlantedBug } from './planted.js'

export const lockBugs: readonly PlantedBug[] = [
  {
    bug: 'a voter says that it has closed a session, and answers its renewals later',
    seed: 107,
    file: 'cluster/locks/acceptor.ts',
    right: `    this.startRevocation(session, from, now)`,
    wrong: `    this.outbox.sendMessage(from, { kind: 'leaseStatus', session, revoke, remainingMs: 0 })`,
  },
  {
    bug: 'a new voter answers before it has copied',
    seed: 32,
    file: 'cluster/locks/acceptor.ts',
    right: `      this.clearRevokedSessions()
      this.startStateTransfer(configuration, now)`,
    wrong: `      this.persistVotingStatus()`,
  },
  {
    bug: 'a new voter copies from one of those before it, not from a majority',
    seed: 168,
    file: 'cluster/locks/acceptor.ts',
    right: `previousVoterCount + localCount >= majority(before.length)`,
    wrong: `previousVoterCount > 0`,
  },
  {
    bug: 'what was promised is not copied to new voters',
    file: 'cluster/locks/acceptor.ts',
    right: `    this.registers.raiseFloor(minPromised)`,
    wrong: ``,
    also: [
      {
        file: 'cluster/locks/acceptor.ts',
        right: `names.map((name) => ({ name, ...registers.get(name) }))`,
        wrong: `names.map((name) => ({ name, ...registers.get(name), promised: registers.get(name).acceptedBallot }))`,
      },
    ],
  },
  {
    bug: 'a voter says that it has copied before it has',
    seed: 1,
    quick: true,
    file: 'cluster/locks/acceptor.ts',
    right: `return isVoting && configuration !== undefined`,
    wrong: `return this.phase !== 'non-voter' && configuration !== undefined`,
  },
  {
    bug: 'a voter that goes on in the next committee does not begin to wait anew',
    seed: 198,
    file: 'cluster/locks/acceptor.ts',
    right: `    this.sessions = new SessionTable(this.members, now, this.sessions.rejectedSessions)`,
    wrong: ``,
  },
  {
    bug: 'a lease is counted from the answer',
    seed: 1215,
    file: 'cluster/locks/proposer.ts',
    right: `Math.max(this.acknowledgedAt.get(from) ?? 0, sentAt)`,
    wrong: `Math.max(this.acknowledgedAt.get(from) ?? 0, now)`,
  },
  {
    bug: 'nobody looks at the lease again after a grant',
    quick: true,
    file: 'cluster/locks/proposer.ts',
    right: `    if (!this.lease.isValid(now) || proposed === null) return pauseAttempt(attempt)`,
    wrong: `    if (proposed === null) return pauseAttempt(attempt)`,
    also: [
      {
        file: 'cluster/locks/proposer.ts',
        right: `      this.stopWaiting(attempt)
      pauseAttempt(attempt)`,
        wrong: `      this.stopWaiting(attempt)`,
      },
    ],
  },
  {
    bug: 'one voter is enough to call a session over',
    seed: 3,
    quick: true,
    file: 'cluster/locks/proposer.ts',
    right: `    if (lease.revoked.size >= majority(this.voters.length)) return 'revoked'`,
    wrong: `    if (lease.revoked.size > 0) return 'revoked'`,
    also: [
      {
        file: 'cluster/locks/proposer.ts',
        right: `return lease !== undefined && lease.revoked.size >= majority(this.voters.length)`,
        wrong: `return lease !== undefined && lease.revoked.size > 0`,
      },
      {
        file: 'cluster/locks/proposer.ts',
        right: `return expired.size >= majority(this.voters.length)`,
        wrong: `return expired.size > 0`,
      },
    ],
  },
  {
    bug: 'a session that a voter never heard is over',
    seed: 198,
    file: 'cluster/locks/acceptor.ts',
    right: `      : this.since
  }`,
    wrong: `      : 0
  }`,
  },
  {
    bug: 'a voter calls a session over a little before its time',
    seed: 384,
    file: 'cluster/locks/acceptor.ts',
    right: `session.ttl * (1 + MAX_CLOCK_DRIFT)`,
    wrong: `session.ttl * 0.9`,
  },
  {
    bug: 'a voter promises one ballot to two',
    seed: 9,
    quick: true,
    file: 'cluster/locks/acceptor.ts',
    right: `const isRetry =
      ballot === highest && last?.host === from.host && last.generation === from.generation`,
    wrong: `const isRetry = ballot === highest`,
  },
  {
    bug: 'an agent that starts again is promised the ballot of its earlier life',
    seed: 59,
    quick: true,
    file: 'cluster/locks/acceptor.ts',
    right: ` && last.generation === from.generation`,
    wrong: ``,
  },
  {
    bug: 'an answer without a promise counts as one',
    seed: 9,
    quick: true,
    file: 'cluster/locks/proposer.ts',
    right: `const promised = prepareReplies.filter((reply) => reply.promised).length`,
    wrong: `const promised = prepareReplies.length`,
  },
  {
    bug: 'a voter that starts has forgotten its promises',
    file: 'cluster/locks/acceptor.ts',
    right: `new LockRegisters(restored.status.ceiling)`,
    wrong: `new LockRegisters(0)`,
  },
  {
    bug: 'a grant is answered before it is stored',
    seed: 100,
    file: 'cluster/locks/acceptor.ts',
    right: `      replies.afterPersist.push(reply)
      return`,
    wrong: `      replies.afterPersist.push(reply)
      replies.immediate.push(reply)
      return`,
  },
  {
    bug: 'with a grant goes no promise of the next ballot, and it is used all the same',
    seed: 12,
    quick: true,
    file: 'cluster/locks/acceptor.ts',
    right: `this.store(name, { promised: ballot + 1, acceptedBallot: ballot, value })`,
    wrong: `this.store(name, { promised: ballot, acceptedBallot: ballot, value })`,
  },
  {
    bug: 'an agent that reads its own name in a register takes that for a grant',
    seed: 10,
    quick: true,
    file: 'cluster/locks/proposer.ts',
    right: `    attempt.force = true
    const promised`,
    wrong: `    const held = attempt.releasedToken === null ? value.holder?.session : undefined
    if (held?.host === this.self && this.lease.isValid(now) && held.number === this.lease.id.number) {
      this.attempts.delete(attempt.name)
      this.held.set(attempt.name, value)
      this.outcomes.push({ kind: 'granted', name: attempt.name, token: value.token })
      return
    }
    attempt.force = true
    const promised`,
  },
  {
    bug: 'voters that begin anew grant at once',
    file: 'cluster/locks/acceptor.ts',
    right: `this.startLeaseGrace(MAX_SESSION_TTL_MS, now)`,
    wrong: `this.startLeaseGrace(0, now)`,
  },
  {
    bug: 'a ring of agents that keep nothing grants what somebody may still hold of the one before',
    file: 'cluster/locks/acceptor.ts',
    right: `this.leaseGraceEnd = Math.max(this.leaseGraceEnd, now + this.lostRingLeaseMs)`,
    wrong: `this.leaseGraceEnd = now`,
  },
  {
    bug: 'the tokens of such a ring begin anew',
    seed: 23,
    file: 'cluster/locks/acceptor.ts',
    right: `this.registers.raiseFloor(this.computeClockBallot(now))`,
    wrong: ``,
  },
  {
    bug: 'an agent that begins another generation keeps its locks',
    file: 'cluster/locks/proposer.ts',
    right: `    this.loseAllLocks('silence', now)
    this.lease.setGeneration(generation)`,
    wrong: `    this.lease.setGeneration(generation)`,
  },
  {
    bug: 'the next session begins at the moment in which the last one is lost',
    file: 'cluster/locks/proposer.ts',
    right: `this.lease.startNextSession(now, lost.length > 0 ? now + CLIENT_STOP_MS : now)`,
    wrong: `this.lease.startNextSession(now, now)`,
  },
  {
    bug: 'an agent that starts again gives away what its clients still work on',
    file: 'cluster/locks/proposer.ts',
    right: `isNew ? now : now + CLIENT_STOP_MS`,
    wrong: `now`,
  },
  {
    bug: 'an agent that starts and stops at once does the same',
    seed: 1246,
    file: 'cluster/locks/proposer.ts',
    right: `const isOpen = now >= this.lease.opensAt`,
    wrong: `const isOpen = true`,
  },
  {
    bug: 'whoever died in line keeps its place',
    quick: true,
    file: 'cluster/locks/acceptor.ts',
    right: `if (first.length > 0) this.offers.set(`,
    wrong: `if (first.length < 0) this.offers.set(`,
  },
  {
    bug: 'a lease ends when the voters may end it, and leaves no time for what it guards',
    quick: true,
    file: 'cluster/locks/proposer.ts',
    right: `time + this.ttl * (1 - MAX_CLOCK_DRIFT) - WORK_STOP_MS`,
    wrong: `time + this.ttl * (1 - MAX_CLOCK_DRIFT) - 100`,
  },
  {
    bug: 'a ballot is wanted only where every voter has the lock for free',
    file: 'cluster/locks/proposer.ts',
    right: `    attempt.force = true
    const promised`,
    wrong: `    const promised`,
  },
  {
    bug: 'a text is read that a restart may undo',
    file: 'cluster/locks/acceptor.ts',
    right: `const isDurable = !this.unpersistedValues.has(name)`,
    wrong: `const isDurable = true`,
  },
  {
    bug: 'a text is read that one voter has',
    seed: 12,
    quick: true,
    file: 'cluster/locks/value-registers.ts',
    right: `each.acceptedBallot === acceptedBallot).length >=
        this.quorumSize,
    )`,
    wrong: `each.acceptedBallot >= acceptedBallot).length > 0)`,
  },
  {
    bug: 'a change does not know itself again',
    seed: 12,
    quick: true,
    file: 'cluster/locks/value-registers.ts',
    right: `  if (changes.some((each) => isSameId(each, change))) return 'applied'`,
    wrong: ``,
  },
  {
    bug: 'a writer is told that another was first, while a voter still has its change',
    file: 'cluster/locks/value-registers.ts',
    right: `after !== null &&
      hasValue &&
      write.priorChanges === undefined`,
    wrong: `after !== null && hasValue`,
  },
  {
    bug: 'whoever begins to wait for a text is told an earlier change, which this agent hears of late',
    file: 'cluster/locks/value-registers.ts',
    right: `if (read.beganAt <= write.proposedAt) this.completeRead`,
    wrong: `if (read.beganAt <= now) this.completeRead`,
  },
  {
    bug: 'new voters forget the texts',
    seed: 20,
    file: 'cluster/locks/acceptor.ts',
    right: `    const names = limitPage(registers.listNames(after, '', MAX_REGISTERS_PER_PAGE))`,
    wrong: `    const names = limitPage(registers.listNames(after < FIRST_LOCK_NAME ? FIRST_LOCK_NAME : after, '', MAX_REGISTERS_PER_PAGE))`,
  },
]
