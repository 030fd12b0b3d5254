/**
 * The types for planted bugs, and the bugs for mutation tests of the gossip protocol. They are
 * applied only to test bundles, one at a time.
 */
import type { ScenarioFilter } from './scenario-filters.ts'

export interface PlantedBug extends SourceChange {
  /** A description of the faulty behaviour. */
  readonly bug: string
  /** A seed that detects the bug. Omitted if the bug has a saved scenario in `saved/`. */
  readonly seed?: number
  /** Selects the scenarios that can trigger the bug. Other seeds are skipped. */
  readonly scenarioFilter?: ScenarioFilter
  /** Further changes, for when redundant safeguards must all be removed. */
  readonly also?: readonly SourceChange[]
}

export interface SourceChange {
  /** A path relative to src. A bare file name is relative to src/gossip. */
  readonly file: string
  /** The source text to replace. It must occur exactly once in the file, inside a function. */
  readonly right: string
  /** The faulty text that replaces it. */
  readonly wrong: string
}

export const gossipBugs: readonly PlantedBug[] = [
  {
    bug: 'a node does not refute a suspicion of itself',
    seed: 2,
    file: 'gossip/membership/local-member.ts',
    right: `members.set(SELF, 'alive', update.incarnation + 1, now)`,
    wrong: ``,
  },
  {
    bug: 'a refutation is accepted without a higher incarnation',
    seed: 19,
    file: 'gossip/precedence.ts',
    right: `switch (PRECEDENCE[incoming.state][current.state])`,
    wrong: `const isRefutation = incoming.state === 'alive' && ['suspect', 'down'].includes(current.state)
  switch (isRefutation ? 'as high' : PRECEDENCE[incoming.state][current.state])`,
  },
  {
    bug: 'an alive update overrides a leave',
    file: 'gossip/precedence.ts',
    right: `switch (PRECEDENCE[incoming.state][current.state])`,
    wrong: `const isReturn = incoming.state === 'alive' && current.state === 'left'
  switch (isReturn ? 'as high' : PRECEDENCE[incoming.state][current.state])`,
  },
  {
    bug: 'a direct ack does not clear a broken link',
    seed: 6,
    file: 'gossip/probes/broken-links.ts',
    right: `this.links.delete(sender)`,
    wrong: ``,
  },
  {
    bug: 'each failed probe restarts the suspicion',
    seed: 17,
    file: 'gossip/detector/failure-detector.ts',
    right: `if (this.members.state(index) === 'suspect') this.confirmSuspicion(index, [accusation], now)`,
    wrong: `if (this.members.state(index) === 'suspect') this.deps.suspicions.start(index, now)
    if (this.members.state(index) === 'suspect') this.confirmSuspicion(index, [accusation], now)`,
  },
  {
    bug: 'a relayed alive update clears a suspicion',
    seed: 1,
    file: 'gossip/detector/failure-detector.ts',
    right: `if (isSameState && current.state === 'suspect')
      return`,
    wrong: `if (current.state !== 'alive' && update.state === 'alive') return this.markAlive(index, update.incarnation, now, 'heard')
    if (isSameState && current.state === 'suspect') return`,
  },
  {
    bug: 'a member known only from gossip is admitted unverified',
    seed: 5,
    file: 'gossip/membership/admission.ts',
    right: `if (isPresent(state) && (isFirstHand || this.settings.trustsRumors))`,
    wrong: `if (isPresent(state))`,
  },
  {
    bug: 'a member tombstone is dropped before all members have it',
    file: 'gossip/table/tombstones.ts',
    right: `if (this.members.lastAgreedRevision(other) < revision) return false`,
    wrong: ``,
  },
  {
    bug: 'a banned host comes back in a new generation',
    seed: 1,
    file: 'gossip/membership/admission.ts',
    right: `if (isBanned(this.members.state(index))) return`,
    wrong: ``,
  },
  {
    bug: 'an update from an older generation is accepted',
    file: 'gossip/membership/admission.ts',
    right: `if (isOlder) return`,
    wrong: `if (isOlder) return this.handleNewInstance(introduction, isFirstHand, now)`,
  },
  {
    bug: 'a ban ignores later generations, so tables never converge',
    file: 'gossip/membership/admission.ts',
    right: `if (identity.generation <= current.identity.generation) {`,
    wrong: `if (identity.generation <= current.identity.generation || isBanned(current.state)) {`,
  },
  {
    bug: 'a suspicion never expires in a cluster of two',
    file: 'gossip/detector/silence-estimate.ts',
    right: `if (expected === 0) return 1`,
    wrong: `if (expected === 0) return Infinity`,
  },
  {
    bug: 'anti-entropy omits one metadata key',
    file: 'gossip/wire/metadata-set.ts',
    right: `if (entry.version > version)`,
    wrong: `if (entry.version > version && entry.key !== 'b')`,
  },
  {
    bug: 'the table digest ignores metadata versions',
    file: 'gossip/table/members.ts',
    right: `gone ? 0 : this.metadataVersion(index)`,
    wrong: `0`,
  },
  {
    bug: 'the generation is gossiped before it is persisted',
    seed: 1,
    file: 'gossip/membership/local-member.ts',
    right: `this.pendingWrites.add(this.deps.outbox.persist(key, encodeStoredNumber(value)))`,
    wrong: `this.deps.outbox.persist(key, encodeStoredNumber(value))`,
  },
  {
    bug: 'a restart within one second reuses the generation',
    seed: 18,
    file: 'gossip/table/generation.ts',
    right: `const next = Math.max(previousGeneration + 1, seconds)`,
    wrong: `const next = Math.max(previousGeneration, seconds)`,
  },
  {
    bug: 'packets do not carry the incarnation of their sender',
    seed: 1,
    file: 'gossip/dissemination/message-sender.ts',
    right: `incarnation: this.members.ownIncarnation`,
    wrong: `incarnation: 0`,
  },
  {
    bug: 'a nack counts as no response',
    seed: 4,
    file: 'gossip/probes/prober.ts',
    right: `probe.pendingRelays = probe.pendingRelays.filter((other) => other !== relay)
    this.isolation.recordConnectivity(now)`,
    wrong: ``,
  },
  {
    bug: 'a suspicion expires after a quarter of its timeout',
    seed: 1,
    file: 'gossip/detector/suspicions.ts',
    right: `silentSince + computeToleratedTotal(this.settings, this.estimate(index, now))`,
    wrong: `silentSince + computeToleratedTotal(this.settings, this.estimate(index, now)) / 4`,
  },
  {
    bug: 'a tombstone is not stored when its member was down already',
    file: 'gossip/membership/member-transitions.ts',
    right: `    else this.persist(index, now)
    this.deps.counters.add('tombstones.made')`,
    wrong: `    this.deps.counters.add('tombstones.made')`,
  },
  {
    bug: 'a ban is forgotten at a restart',
    seed: 2,
    file: 'gossip/membership/restore-members.ts',
    right: `} else restoreInactiveMember(member, deps, now)`,
    wrong: `} else if (member.state === 'down') restoreInactiveMember(member, deps, now)`,
  },
  {
    bug: 'a member that is marked down never recovers',
    seed: 19,
    file: 'gossip/detector/failure-detector.ts',
    right: `if (isGone(state)) return`,
    wrong: `if (isGone(state) || state === 'down') return`,
  },
  {
    bug: 'tables that differ are never compared',
    file: 'gossip/dissemination/anti-entropy.ts',
    right: `    this.startSync(index, via, now, fitsInDatagram ? 'digests' : 'buckets')`,
    wrong: ``,
  },
  {
    bug: 'anti-entropy keeps to datagrams although they repair nothing',
    seed: 146,
    file: 'gossip/dissemination/anti-entropy.ts',
    right: `if (earlier?.value === current.value) return { via: 'stream' }`,
    wrong: ``,
  },
  {
    bug: 'datagrams reserve no space for encryption',
    seed: 78,
    file: 'gossip/dissemination/message-sender.ts',
    right: `this.datagramLimit = settings.maxDatagramBytes - ENCRYPTION_OVERHEAD_BYTES`,
    wrong: `this.datagramLimit = settings.maxDatagramBytes`,
  },
  {
    bug: 'a new generation inherits the metadata of the previous one',
    seed: 69,
    file: 'gossip/table/members.ts',
    right: `    this.columns.setMetadata(index, NO_METADATA, 0)
    this.writeState(index`,
    wrong: `    this.writeState(index`,
  },
  {
    bug: 'refused connections mark a member down without a closed liveness connection',
    seed: 2,
    file: 'gossip/detector/crash-detector.ts',
    right: `if (reason === 'lost') return`,
    wrong: `if (reason === 'lost') return
    if (index !== NO_MEMBER) this.startInvestigation(index, now)`,
  },
  {
    bug: 'a single refused connection marks a member down',
    seed: 12,
    file: 'gossip/detector/crash-detector.ts',
    right: `if (evidence.refusedTwice || now - evidence.refusedAt < this.crashTimeout) return`,
    wrong: `if (evidence.refusedTwice) return`,
  },
  {
    bug: 'a response does not clear the evidence of a closed liveness connection',
    seed: 117,
    file: 'gossip/detector/crash-detector.ts',
    right: `if (
      evidence !== undefined &&
      now - evidence.closedAt >= this.crashTimeout / PINGS_BETWEEN_CONNECTS
    )
      this.evidenceByMember.delete(index)`,
    wrong: ``,
  },
  {
    bug: "one observer's evidence is enough to confirm a crash",
    seed: 191,
    file: 'gossip/detector/crash-detector.ts',
    right: `return evidence.nacked || present <= 2 || suspicions.accusers(index).some(hasProof)`,
    wrong: `return present > 0 || suspicions.accusers(index).some(hasProof)`,
  },
  {
    bug: 'a node that misses its own deadlines still trusts its timeouts',
    file: 'gossip/detector/pause-detector.ts',
    right: `if (lateness < pauseThreshold * TOLERATED_LATENESS_FRACTION || noPauseDetection) return 0`,
    wrong: `if (lateness < pauseThreshold) return 0`,
    also: [
      {
        file: 'gossip/detector/pause-detector.ts',
        right: `this.dueAt = wakeAt > now ? wakeAt : Math.min(this.dueAt, now)`,
        wrong: `this.dueAt = Math.max(wakeAt, now)`,
      },
      // Late acks would also make the nodes wait longer.
      {
        file: 'gossip/probes/overload.ts',
        right: `this.lateResponses.splice(position + 1, 0, response)`,
        wrong: ``,
      },
    ],
  },
  {
    bug: 'the overload detector is stuck at 4 s',
    seed: 4,
    file: 'gossip/probes/overload.ts',
    right: `if (this.lateResponses.length < minimum) return 0`,
    wrong: `if (minimum > 0) return 4000`,
  },
  {
    bug: 'the overload detector is stuck at 500 ms',
    seed: 34,
    file: 'gossip/probes/overload.ts',
    right: `if (this.lateResponses.length < minimum) return 0`,
    wrong: `if (minimum > 0) return 500`,
  },
  {
    bug: 'permanently slow members count as an overload',
    seed: 34,
    file: 'gossip/probes/overload.ts',
    right: `const rise = roundTrip - (level?.roundTrip ?? roundTrip)`,
    wrong: `const rise = roundTrip`,
  },
  {
    bug: 'the survivors of a mass loss blame themselves for each dead relay',
    seed: 24,
    file: 'gossip/detector/failure-detector.ts',
    right: `if (this.settings.lifeguardHealth)`,
    wrong: `if (this.countMissedNacks(probe) > 0)`,
  },
  {
    bug: 'a silent member is suspected 3 s too late',
    seed: 64,
    file: 'gossip/probes/prober.ts',
    right: `probe.pendingRelays = relays`,
    wrong: `probe.pendingRelays = relays
    probe.deadline += 3000`,
    also: [
      {
        file: 'gossip/detector/failure-detector.ts',
        right: `if (!this.settings.phiSuspicion) return`,
        wrong: `if (this.settings.phiSuspicion) return`,
      },
    ],
  },
  {
    bug: 'a down report is verified for 3 s too long',
    seed: 24,
    file: 'gossip/detector/failure-detector.ts',
    right: `this.sendVerification(purpose, now, Math.max(verifyTimeout, timeout))`,
    wrong: `this.sendVerification(purpose, now, Math.max(verifyTimeout, timeout) + 3000)`,
  },
  {
    bug: 'every suspicion and refutation restarts the wait of anti-entropy',
    seed: 279,
    file: 'gossip/membership/member-transitions.ts',
    right: `if (this.members.isPresent(index) !== isPresent(state) || isGone(state)) this.changedAt = now`,
    wrong: `this.changedAt = now`,
  },
  {
    bug: 'any node may respond for an address in a stale DNS answer',
    seed: 177,
    file: 'gossip/membership/seeds.ts',
    right: `if (now < seed.doubtfulFrom) return false`,
    wrong: `if (now < NEVER) return false`,
  },
  {
    bug: 'two new members complete the tables of each other',
    seed: 172,
    file: 'gossip/membership/initial-sync.ts',
    right: `if (now < this.awaitsSeedsUntil && this.deps.seeds.hasUntried) return`,
    wrong: ``,
  },
  {
    bug: 'a restarted node does not report a member that stays away',
    seed: 30,
    file: 'gossip/membership/member-transitions.ts',
    right: `this.emitStateEvent(index, 'down', [])`,
    wrong: ``,
  },
  {
    bug: 'the age of an ack after an absence of six hours is out of the range of exp',
    seed: 3,
    file: 'base/math.ts',
    right: `if (x < MIN_EXPONENT) return 0`,
    wrong: `if (x < -700) throw new RangeError('exp')`,
  },
]
