/**
 * Bugs for mutation tests of locks. Each removes one rule of the lock protocol. They are applied
 * only to test bundles.
 */
import type { PlantedBug } from './planted.ts'

export const lockBugs: readonly PlantedBug[] = [
  {
    bug: 'a voter reports a session as revoked but still renews it',
    seed: 107,
    file: 'locks/acceptor.ts',
    right: `    this.startRevocation(session, from, now)`,
    wrong: `    this.outbox.sendMessage(from, { kind: 'leaseStatus', session, revoke, remainingMs: 0 })`,
  },
  {
    bug: 'a voter ignores the fencing floor',
    seed: 126,
    file: 'locks/acceptor.ts',
    right: `    this.registers.raiseFloor(toClockBallot(configuration.floor ?? 0))`,
    wrong: ``,
  },
  {
    bug: 'a rise of the fencing floor drops the registers',
    seed: 14,
    file: 'locks/acceptor.ts',
    right: `    this.leaveConfiguration()`,
    wrong: `    this.leaveConfiguration()
    if (configuration.floor !== previous?.floor) this.dropAllRegisters()`,
  },
  {
    bug: 'a new voter responds before its state transfer',
    seed: 32,
    file: 'locks/acceptor.ts',
    right: `      this.clearRevokedSessions()
      this.startStateTransfer(configuration, now)`,
    wrong: `      this.persistVotingStatus()`,
  },
  {
    bug: 'a state transfer reads one previous voter instead of a majority',
    file: 'locks/state-transfer.ts',
    right: `previousVoterCount + localCount >= majority(previousVoters.length)`,
    wrong: `previousVoterCount > 0`,
  },
  {
    bug: 'a state transfer omits the promised ballots',
    file: 'locks/state-transfer.ts',
    right: `    this.registers.raiseFloor(minPromised)`,
    wrong: ``,
    also: [
      {
        file: 'locks/state-transfer.ts',
        right: `names.map((name) => ({ name, ...registers.get(name) }))`,
        wrong: `names.map((name) => ({ name, ...registers.get(name), promised: registers.get(name).acceptedBallot }))`,
      },
    ],
  },
  {
    bug: 'a voter reports its state transfer as complete too early',
    seed: 1,
    file: 'locks/acceptor.ts',
    right: `return isVoting && configuration !== undefined`,
    wrong: `return this.phase !== 'non-voter' && configuration !== undefined`,
  },
  {
    bug: 'a voter keeps its session timers across a reconfiguration',
    seed: 198,
    file: 'locks/acceptor.ts',
    right: `    this.sessions = new SessionTable(this.members, now, this.sessions.rejectedSessions)`,
    wrong: ``,
  },
  {
    bug: 'a lease is counted from the response instead of the request',
    file: 'locks/lease.ts',
    right: `Math.max(this.acknowledgedAt.get(from) ?? 0, sentAt)`,
    wrong: `Math.max(this.acknowledgedAt.get(from) ?? 0, now)`,
  },
  {
    bug: 'the lease is not checked again after a grant',
    file: 'locks/proposer.ts',
    right: `    if (!this.lease.isValid(now) || proposed === null) return pauseAttempt(attempt)`,
    wrong: `    if (proposed === null) return pauseAttempt(attempt)`,
    also: [
      {
        file: 'locks/proposer.ts',
        right: `      this.stopWaiting(attempt)
      pauseAttempt(attempt)`,
        wrong: `      this.stopWaiting(attempt)`,
      },
    ],
  },
  {
    bug: 'a single voter is enough to revoke a session',
    file: 'locks/lease-watcher.ts',
    right: `    if (lease.revoked.size >= majority(this.voters.length)) return 'revoked'`,
    wrong: `    if (lease.revoked.size > 0) return 'revoked'`,
    also: [
      {
        file: 'locks/lease-watcher.ts',
        right: `return lease !== undefined && lease.revoked.size >= majority(this.voters.length)`,
        wrong: `return lease !== undefined && lease.revoked.size > 0`,
      },
      {
        file: 'locks/lease-watcher.ts',
        right: `return expired.size >= majority(this.voters.length)`,
        wrong: `return expired.size > 0`,
      },
    ],
  },
  {
    bug: 'a voter treats an unknown session as expired',
    seed: 198,
    file: 'locks/session-table.ts',
    right: `      : this.since
  }`,
    wrong: `      : 0
  }`,
  },
  {
    bug: 'a voter expires a session slightly early',
    seed: 384,
    file: 'locks/session-table.ts',
    right: `session.ttl * (1 + MAX_CLOCK_DRIFT)`,
    wrong: `session.ttl * 0.9`,
  },
  {
    bug: 'a voter promises one ballot to two proposers',
    seed: 9,
    file: 'locks/acceptor.ts',
    right: `const isRetry =
      ballot === highest && last?.host === from.host && last.generation === from.generation`,
    wrong: `const isRetry = ballot === highest`,
  },
  {
    bug: 'a restarted agent is promised the ballot of its previous generation',
    seed: 59,
    file: 'locks/acceptor.ts',
    right: ` && last.generation === from.generation`,
    wrong: ``,
  },
  {
    bug: 'a reply without a promise counts as a promise',
    seed: 9,
    file: 'locks/proposer.ts',
    right: `const promised = countReplies(attempt, (reply) => reply.promised)`,
    wrong: `const promised = attempt.prepareReplies.size`,
  },
  {
    bug: 'a restarted voter forgets its promises',
    file: 'locks/acceptor.ts',
    right: `new LockRegisters(restored.status.ceiling)`,
    wrong: `new LockRegisters(0)`,
  },
  {
    bug: 'a grant is acknowledged before it is persisted',
    file: 'locks/acceptor.ts',
    right: `      replies.afterPersist.push(reply)
      return`,
    wrong: `      replies.afterPersist.push(reply)
      replies.immediate.push(reply)
      return`,
  },
  {
    bug: 'the ballot after a grant is used without being promised',
    file: 'locks/lock-registers.ts',
    right: `this.store(name, { promised: ballot + 1, acceptedBallot: ballot, value })`,
    wrong: `this.store(name, { promised: ballot, acceptedBallot: ballot, value })`,
  },
  {
    bug: 'an agent treats its own session in a register as a grant',
    seed: 10,
    file: 'locks/proposer.ts',
    right: `    attempt.force = true
    const promised`,
    wrong: `    const held = attempt.goal.kind === 'acquire' ? value.holder?.session : undefined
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
    bug: 'voters grant locks immediately after a reset',
    file: 'locks/acceptor.ts',
    right: `this.startLeaseGrace(MAX_SESSION_TTL_MS, now)`,
    wrong: `this.startLeaseGrace(0, now)`,
  },
  {
    bug: 'a new ephemeral ring does not wait for the leases of the previous ring',
    file: 'locks/acceptor.ts',
    right: `this.leaseGraceEnd = Math.max(this.leaseGraceEnd, now + this.lostRingLeaseMs)`,
    wrong: `this.leaseGraceEnd = now`,
  },
  {
    bug: 'fencing tokens restart from zero in a new ephemeral ring',
    seed: 23,
    file: 'locks/acceptor.ts',
    right: `this.registers.raiseFloor(this.computeClockBallot(now))`,
    wrong: ``,
  },
  {
    bug: 'an agent keeps its locks in a new generation',
    file: 'locks/proposer.ts',
    right: `    this.loseAllLocks('silence', now)
    this.lease.setGeneration(generation)`,
    wrong: `    this.lease.setGeneration(generation)`,
  },
  {
    bug: 'a new session starts before the clients of the lost one have stopped',
    file: 'locks/proposer.ts',
    right: `this.lease.startNextSession(now, lost.length > 0 ? now + CLIENT_STOP_MS : now)`,
    wrong: `this.lease.startNextSession(now, now)`,
  },
  {
    bug: 'a restarted agent releases locks that its clients still use',
    file: 'locks/proposer.ts',
    right: `isNew ? now : now + CLIENT_STOP_MS`,
    wrong: `now`,
  },
  {
    bug: 'an agent that stops right after a restart releases locks still in use',
    file: 'locks/proposer.ts',
    right: `const isOpen = now >= this.lease.opensAt`,
    wrong: `const isOpen = true`,
  },
  {
    bug: 'a dead waiter keeps its position in the queue',
    file: 'locks/wait-queues.ts',
    right: `if (first.length > 0) this.offers.set(`,
    wrong: `if (first.length < 0) this.offers.set(`,
  },
  {
    bug: 'a lease leaves its holder too little time to stop working',
    file: 'locks/lease.ts',
    right: `time + this.ttl * (1 - MAX_CLOCK_DRIFT) - WORK_STOP_MS`,
    wrong: `time + this.ttl * (1 - MAX_CLOCK_DRIFT) - 100`,
  },
  {
    bug: 'a prepare is never forced if a voter sees the lock as held',
    file: 'locks/proposer.ts',
    right: `    attempt.force = true
    const promised`,
    wrong: `    const promised`,
  },
  {
    bug: 'a register read returns a value that is not yet durable',
    file: 'locks/value-reads.ts',
    right: `const isDurable = !this.unpersistedValues.has(name)`,
    wrong: `const isDurable = true`,
  },
  {
    bug: 'a register read returns a value that only one voter has',
    seed: 12,
    file: 'locks/value-operations.ts',
    right: `each.acceptedBallot === acceptedBallot).length >= quorumSize`,
    wrong: `each.acceptedBallot >= acceptedBallot).length > 0`,
  },
  {
    bug: 'a retried register write does not recognize that it was applied',
    seed: 12,
    file: 'locks/value-operations.ts',
    right: `  if (changes.some((each) => isSameId(each, change))) return 'applied'`,
    wrong: ``,
  },
  {
    bug: 'a register write reports a conflict although it may still be applied',
    file: 'locks/value-registers.ts',
    right: `if (hasLostRace && !wasProposed)`,
    wrong: `if (hasLostRace)`,
  },
  {
    bug: 'a blocking read returns a write that was proposed before the read began',
    file: 'locks/value-registers.ts',
    right: `if (read.beganAt <= write.proposedAt) this.completeRead`,
    wrong: `if (read.beganAt <= now) this.completeRead`,
  },
  {
    bug: 'a state transfer omits the value registers',
    seed: 20,
    file: 'locks/state-transfer.ts',
    right: `const names = limitPage(registers.listNames(after, '', MAX_REGISTERS_PER_PAGE))`,
    wrong: `const names = limitPage(registers.listNames(isValueRegisterName(after) ? '\\u0002' : after, '', MAX_REGISTERS_PER_PAGE))`,
  },
  {
    bug: 'the clock of a lease does not count a suspend',
    file: 'base/suspend-evidence.ts',
    right: `this.sum += step`,
    wrong: `this.sum = 0`,
  },
]
