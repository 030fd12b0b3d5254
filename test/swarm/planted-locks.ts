/**
 * Bugs to plant in the locks, one at a time: the rules of the design and of its first model, each
 * taken out. They exist only in copies that are bundled for a test.
 */
import type { Planted } from './planted.js'

export const plantedInLocks: readonly Planted[] = [
  {
    bug: 'a voter says that it has closed a session, and answers its renewals later',
    seed: 107,
    file: 'cluster/locks/voter.ts',
    right: `    this.refuse(session, to, now)`,
    wrong: `    this.outbox.say(to, { kind: 'silence', session, close, left: 0 })`,
  },
  {
    bug: 'a new voter answers before it has copied',
    seed: 32,
    file: 'cluster/locks/voter.ts',
    right: `      this.forgive()
      this.beginCopying(seats, now)`,
    wrong: `      this.settle()`,
  },
  {
    bug: 'a new voter copies from one of those before it, not from a majority',
    seed: 168,
    file: 'cluster/locks/voter.ts',
    right: `stopped + own >= majority(before.length)`,
    wrong: `stopped > 0`,
  },
  {
    bug: 'what was promised is not copied to new voters',
    file: 'cluster/locks/voter.ts',
    right: `    this.registers.raise(floor)`,
    wrong: ``,
    also: [
      {
        file: 'cluster/locks/voter.ts',
        right: `names.map((name) => ({ name, ...registers.get(name) }))`,
        wrong: `names.map((name) => ({ name, ...registers.get(name), promised: registers.get(name).at }))`,
      },
    ],
  },
  {
    bug: 'a voter says that it has copied before it has',
    seed: 1,
    quick: true,
    file: 'cluster/locks/voter.ts',
    right: `return votes && seats !== undefined`,
    wrong: `return this.phase !== 'away' && seats !== undefined`,
  },
  {
    bug: 'a voter that goes on in the next committee does not begin to wait anew',
    seed: 198,
    file: 'cluster/locks/voter.ts',
    right: `    this.sessions = new Sessions(this.members, now, this.sessions.refusals)`,
    wrong: ``,
  },
  {
    bug: 'a lease is counted from the answer',
    seed: 1215,
    file: 'cluster/locks/claims.ts',
    right: `Math.max(this.answered.get(from) ?? 0, sent)`,
    wrong: `Math.max(this.answered.get(from) ?? 0, now)`,
  },
  {
    bug: 'nobody looks at the lease again after a grant',
    quick: true,
    file: 'cluster/locks/claims.ts',
    right: `    if (!this.lease.isValid(now) || proposed === null) return pause(attempt)`,
    wrong: `    if (proposed === null) return pause(attempt)`,
    also: [
      {
        file: 'cluster/locks/claims.ts',
        right: `      this.stopWaiting(attempt)
      pause(attempt)`,
        wrong: `      this.stopWaiting(attempt)`,
      },
    ],
  },
  {
    bug: 'one voter is enough to call a session over',
    seed: 3,
    quick: true,
    file: 'cluster/locks/claims.ts',
    right: `    if (holder.closed.size >= majority(this.voters.length)) return 'closed'`,
    wrong: `    if (holder.closed.size > 0) return 'closed'`,
    also: [
      {
        file: 'cluster/locks/claims.ts',
        right: `return holder !== undefined && holder.closed.size >= majority(this.voters.length)`,
        wrong: `return holder !== undefined && holder.closed.size > 0`,
      },
      {
        file: 'cluster/locks/claims.ts',
        right: `return expired.size >= majority(this.voters.length)`,
        wrong: `return expired.size > 0`,
      },
    ],
  },
  {
    bug: 'a session that a voter never heard is over',
    seed: 198,
    file: 'cluster/locks/voter.ts',
    right: `      : this.since
  }`,
    wrong: `      : 0
  }`,
  },
  {
    bug: 'a voter calls a session over a little before its time',
    seed: 384,
    file: 'cluster/locks/voter.ts',
    right: `session.ttl * (1 + DRIFT)`,
    wrong: `session.ttl * 0.9`,
  },
  {
    bug: 'a voter promises one ballot to two',
    seed: 9,
    quick: true,
    file: 'cluster/locks/voter.ts',
    right: `const isAgain = ballot === highest && last?.host === to.host && last.life === to.life`,
    wrong: `const isAgain = ballot === highest`,
  },
  {
    bug: 'an agent that starts again is promised the ballot of its earlier life',
    seed: 59,
    quick: true,
    file: 'cluster/locks/voter.ts',
    right: ` && last.life === to.life`,
    wrong: ``,
  },
  {
    bug: 'an answer without a promise counts as one',
    seed: 9,
    quick: true,
    file: 'cluster/locks/claims.ts',
    right: `const promised = states.filter((state) => state.promised).length`,
    wrong: `const promised = states.length`,
  },
  {
    bug: 'a voter that starts has forgotten its promises',
    file: 'cluster/locks/voter.ts',
    right: `new Registers(restored.status.ceiling)`,
    wrong: `new Registers(0)`,
  },
  {
    bug: 'a grant is answered before it is stored',
    seed: 100,
    file: 'cluster/locks/voter.ts',
    right: `      replies.onceStored.push(answer)
      return`,
    wrong: `      replies.onceStored.push(answer)
      replies.atOnce.push(answer)
      return`,
  },
  {
    bug: 'with a grant goes no promise of the next ballot, and it is used all the same',
    seed: 12,
    quick: true,
    file: 'cluster/locks/voter.ts',
    right: `this.keep(name, { promised: ballot + 1, at: ballot, value })`,
    wrong: `this.keep(name, { promised: ballot, at: ballot, value })`,
  },
  {
    bug: 'an agent that reads its own name in a register takes that for a grant',
    seed: 10,
    quick: true,
    file: 'cluster/locks/claims.ts',
    right: `    attempt.insists = true
    const promised`,
    wrong: `    const held = attempt.returns === null ? value.holder?.session : undefined
    if (held?.host === this.self && this.lease.isValid(now) && held.number === this.lease.id.number) {
      this.attempts.delete(attempt.name)
      this.held.set(attempt.name, value)
      this.outcomes.push({ kind: 'granted', name: attempt.name, token: value.token })
      return
    }
    attempt.insists = true
    const promised`,
  },
  {
    bug: 'voters that begin anew grant at once',
    file: 'cluster/locks/voter.ts',
    right: `this.rest(TTL_MAX, now)`,
    wrong: `this.rest(0, now)`,
  },
  {
    bug: 'a ring of agents that keep nothing grants what somebody may still hold of the one before',
    file: 'cluster/locks/voter.ts',
    right: `this.restsUntil = Math.max(this.restsUntil, now + this.forgotten)`,
    wrong: `this.restsUntil = now`,
  },
  {
    bug: 'the tokens of such a ring begin anew',
    seed: 23,
    file: 'cluster/locks/voter.ts',
    right: `this.registers.raise(this.ballotsBefore(now))`,
    wrong: ``,
  },
  {
    bug: 'an agent that begins another generation keeps its locks',
    file: 'cluster/locks/claims.ts',
    right: `    this.lose('silence', now)
    this.lease.live(generation)`,
    wrong: `    this.lease.live(generation)`,
  },
  {
    bug: 'the next session begins at the moment in which the last one is lost',
    file: 'cluster/locks/claims.ts',
    right: `this.lease.begin(now, lost.length > 0 ? now + PARTING : now)`,
    wrong: `this.lease.begin(now, now)`,
  },
  {
    bug: 'an agent that starts again gives away what its clients still work on',
    file: 'cluster/locks/claims.ts',
    right: `isNew ? now : now + PARTING`,
    wrong: `now`,
  },
  {
    bug: 'an agent that starts and stops at once does the same',
    seed: 1246,
    file: 'cluster/locks/claims.ts',
    right: `const isOpen = now >= this.lease.opensAt`,
    wrong: `const isOpen = true`,
  },
  {
    bug: 'whoever died in line keeps its place',
    quick: true,
    file: 'cluster/locks/voter.ts',
    right: `if (first.length > 0) this.offers.set(`,
    wrong: `if (first.length < 0) this.offers.set(`,
  },
  {
    bug: 'a lease ends when the voters may end it, and leaves no time for what it guards',
    quick: true,
    file: 'cluster/locks/claims.ts',
    right: `time + this.ttl * (1 - DRIFT) - ENDING`,
    wrong: `time + this.ttl * (1 - DRIFT) - 100`,
  },
  {
    bug: 'a ballot is wanted only where every voter has the lock for free',
    file: 'cluster/locks/claims.ts',
    right: `    attempt.insists = true
    const promised`,
    wrong: `    const promised`,
  },
  {
    bug: 'a text is read that a restart may undo',
    file: 'cluster/locks/voter.ts',
    right: `const stored = !this.unstored.has(name)`,
    wrong: `const stored = true`,
  },
  {
    bug: 'a text is read that one voter has',
    seed: 12,
    quick: true,
    file: 'cluster/locks/texts.ts',
    right: `each.at === at).length >= this.needed)`,
    wrong: `each.at >= at).length > 0)`,
  },
  {
    bug: 'a change does not know itself again',
    seed: 12,
    quick: true,
    file: 'cluster/locks/texts.ts',
    right: `  if (changes.some((each) => isSame(each, change))) return 'made'`,
    wrong: ``,
  },
  {
    bug: 'a writer is told that another was first, while a voter still has its change',
    file: 'cluster/locks/texts.ts',
    right: `after !== null && hasText && writing.tried === undefined`,
    wrong: `after !== null && hasText`,
  },
  {
    bug: 'whoever begins to wait for a text is told an earlier change, which this agent hears of late',
    file: 'cluster/locks/texts.ts',
    right: `if (reading.beganAt <= writing.proposedAt) this.answer`,
    wrong: `if (reading.beganAt <= now) this.answer`,
  },
  {
    bug: 'new voters forget the texts',
    seed: 20,
    file: 'cluster/locks/voter.ts',
    right: `    const names = pieceOf(registers.names(after, '', PIECE))`,
    wrong: `    const names = pieceOf(registers.names(after < FIRST_LOCK_NAME ? FIRST_LOCK_NAME : after, '', PIECE))`,
  },
]
