/**
 * Bugs in code that no swarm runs, or that need an order of events or a size that the swarm rarely or
 * never draws. Each names the test that must fail with it.
 */
import type { DirectedTest } from './directed-tests.ts'
import type { PlantedBug } from './planted.ts'

interface DirectedBug extends Omit<PlantedBug, 'seed' | 'scenarioFilter'> {
  readonly foundBy: DirectedTest
}

export const directedBugs: readonly DirectedBug[] = [
  {
    bug: 'voters accept a record that costs them their majority from a proposer that was paused',
    foundBy: [
      'cluster/simulated/ending-changes.medium.test.ts',
      'object to a proposer that was paused',
    ],
    file: 'cluster/changes/proposals/proposal-validator.ts',
    right: `localPlan.record, (id) => peers.isUnavailable(id))`,
    wrong: `localPlan.record, () => false)`,
  },
  {
    bug: 'a ring grants locks while the holders of a dissolved one may still work',
    foundBy: ['cluster/simulated/dissolution.medium.test.ts', 'has missed the dissolution'],
    file: 'locks/acceptor.ts',
    right: `previous !== undefined && configuration.cutoff !== previous.cutoff`,
    wrong: `false`,
  },
  {
    bug: 'a ring dissolves before the other has raised its fencing tokens',
    foundBy: ['cluster/simulated/dissolution.medium.test.ts', 'and every hold ends'],
    file: 'cluster/changes/dissolution.ts',
    right: `const above = rival.latestTokenTime`,
    wrong: `const above = 0`,
    also: [
      {
        file: 'cluster/changes/dissolution.ts',
        right: `this.getLatestTokenTime(record, now) <= rival.cutoff`,
        wrong: `true`,
      },
    ],
  },
  {
    bug: 'any ring with the same name counts as part of the cluster',
    foundBy: [
      'cluster/simulated/dissolution.medium.test.ts',
      'stays apart if a member has rejoined',
    ],
    file: 'cluster/changes/dissolution.ts',
    right: `record === undefined || !isRelated`,
    wrong: `record === undefined`,
  },
  {
    bug: 'a held report overwrites a later critical finding',
    foundBy: ['gossip/simulated/held-metadata.test.ts', 'does not overwrite a critical finding'],
    file: 'gossip/dissemination/node-metadata.ts',
    right: `this.budget.held.delete(key)`,
    wrong: ``,
  },
  {
    bug: 'a down report is accepted regardless of an overload and of local health',
    foundBy: [
      'gossip/simulated/silence-inputs.test.ts',
      'an overload delays the acceptance of a down report',
    ],
    file: 'gossip/detector/failure-detector.ts',
    right: `size: 0, confirmations: 0 }`,
    wrong: `size: 0, confirmations: 0, overload: 0, health: 0 }`,
  },
  {
    bug: 'a refutation is compared with the normal gossip interval, so an overload feeds itself',
    foundBy: ['gossip/simulated/silence-inputs.test.ts', 'do not prolong an overload'],
    file: 'gossip/detector/failure-detector.ts',
    right: `rounds.getInterval(now)`,
    wrong: `rounds.getInterval(Infinity)`,
  },
  {
    bug: 'the timers of suspicions are not shortened when an overload ends',
    foundBy: ['gossip/simulated/silence-inputs.test.ts', 'is shortened when an overload ends'],
    file: 'gossip/detector/silence-estimator.ts',
    right: `shared.overload === overload`,
    wrong: `true`,
  },
  {
    bug: 'an overload never lengthens the tolerated silence',
    foundBy: ['gossip/simulated/silence-inputs.test.ts', 'an overload lengthens a suspicion'],
    file: 'gossip/detector/silence-estimator.ts',
    right: `roundTripRise: overload.extraTime(now)`,
    wrong: `roundTripRise: 0`,
  },
  {
    bug: 'three late members are an overload at any size, so rare pauses keep a large cluster in one',
    foundBy: ['simulations/gossip-life.medium.test.ts', '150 members that only gossip'],
    file: 'gossip/probes/overload.ts',
    right: `Math.max(minimum, Math.ceil(present / MEMBERS_PER_LATE_MEMBER))`,
    wrong: `minimum`,
    also: [
      {
        file: 'gossip/probes/overload.ts',
        right: `isSampled ? MAX_SAMPLE_WINDOW_MS : MAX_WINDOW_MS`,
        wrong: `MAX_SAMPLE_WINDOW_MS`,
      },
    ],
  },
  {
    bug: 'the epoch fence checks only the first row of a batch',
    foundBy: [
      'features/kv/core/batch-ring-changes.medium.test.ts',
      'acknowledge no moving row of a batch',
    ],
    file: 'features/kv/core/requests/replica.ts',
    right: `for (const ask of batch) {
      const decision`,
    wrong: `for (const ask of batch.slice(0, 1)) {
      const decision`,
  },
  {
    bug: 'an attempt under a new ring record forgets that its row was sent',
    foundBy: [
      'features/kv/core/batch-ring-changes.medium.test.ts',
      'sent before a join split its batch',
    ],
    file: 'features/kv/core/requests/coordinator.ts',
    right: `this.attempts++`,
    wrong: `this.attempts++
    this.possiblyStoredCount = 0`,
  },
  {
    bug: 'repair compares the filters of only two replicas',
    foundBy: ['features/kv/core/repair-round.medium.test.ts', 'finds a row that only n3 lacks'],
    file: 'features/kv/core/repair/round.ts',
    right: `others.map((other) => first?.findDifferingTokens(other))`,
    wrong: `others.slice(0, 1).map((other) => first?.findDifferingTokens(other))`,
  },
  {
    bug: 'the overwrite filter ignores tombstones',
    foundBy: [
      'features/kv/core/overwrite-filter.medium.test.ts',
      'skipping reads changes no result',
    ],
    file: 'features/kv/core/store/overwrite-filter.ts',
    // Byte 25 of a plain version is 1 in a tombstone.
    right: `if (value === null || compareBytes(key, ALL_ROWS.from) < 0) continue`,
    wrong: `if (value === null || compareBytes(key, ALL_ROWS.from) < 0) continue
      if (isPlainVersion(value) && value[25] === 1) continue`,
  },
  {
    bug: 'a split batch drops the second write of a key',
    foundBy: ['features/kv/core/batch-row-identity.test.ts', 'carries both writes of a key'],
    file: 'features/kv/core/requests/forwarding-codec.ts',
    right: `batch.map((row) => getOrCompute(indexes, row, () => indexes.size)),`,
    wrong: `batch.map((row) => {
      const sameKey = [...indexes.keys()].find((each: any) => each.entry.key.join() === (row as any).entry.key.join())
      return getOrCompute(indexes, sameKey ?? row, () => indexes.size)
    }),`,
  },
  {
    bug: 'a row that is resent alone forgets that its batch was sent twice',
    foundBy: ['features/kv/core/batch-row-identity.test.ts', 'keeps its timestamp if its batch'],
    file: 'features/kv/core/requests/data-plane.ts',
    right: `this.queueCall(step, call, true, isRepeated)`,
    wrong: `this.queueCall(step, call, true)`,
  },
  {
    bug: 'a held write that expires keeps its bytes',
    foundBy: ['features/kv/core/byte-limit-release.medium.test.ts', 'after many have expired'],
    file: 'features/kv/core/requests/replica.ts',
    right: `this.reply(pending, createRejection('timed out`,
    wrong: `this.reply({ ...pending, bytes: 0 }, createRejection('timed out`,
  },
  {
    bug: 'a full disk hides lost rows',
    foundBy: ['features/kv/core/loss-while-serving.test.ts', 'while its disk is rejecting-writes'],
    file: 'features/kv/core/local-state.ts',
    right: `if (local.hasLostRows === true &&`,
    wrong: `if (local.getDiskFault?.() !== 'rejecting-writes' && local.hasLostRows === true &&`,
  },
  {
    bug: 'a stream ends normally after its source has lost rows',
    foundBy: ['features/kv/core/loss-while-serving.test.ts', 'a stream of rows fails'],
    file: 'features/kv/core/streaming/streaming-source.ts',
    right: `has lost its rows.
    this.validateRequest(body)`,
    wrong: `has lost its rows.`,
  },
  {
    bug: 'differences are sent after their source has lost rows',
    foundBy: ['features/kv/core/loss-while-serving.test.ts', 'a stream of differences fails'],
    file: 'features/kv/core/streaming/streaming-source.ts',
    right: `KEEPALIVE })
    this.validateRequest(decoded.request)`,
    wrong: `KEEPALIVE })`,
  },
  {
    bug: 'a snapshot ends normally after a replica has lost rows',
    foundBy: ['features/kv/core/loss-while-serving.test.ts', 'a snapshot fails if a replica loses'],
    file: 'features/kv/core/streaming/snapshot-scans.ts',
    right: `if (!acceptsLostRows && cluster`,
    wrong: `if (false && cluster`,
  },
  {
    bug: 'a recovery ends during a movement that began before the loss',
    foundBy: ['features/kv/core/catch-up.test.ts', 'waits for range movements that were in flight'],
    file: 'features/kv/core/repair/lost-rows-recovery.ts',
    right: `!hasOldMove() && `,
    wrong: ``,
  },
  {
    bug: 'a failed call keeps its share of the writes in flight to a replica',
    foundBy: ['features/kv/core/byte-limit-release.medium.test.ts', 'a coordinator sends writes'],
    file: 'features/kv/core/requests/key-value.ts',
    right: `semaphore?.release(bytes)`,
    wrong: `if (reply !== undefined) semaphore?.release(bytes)`,
  },
  {
    bug: 'a failed call keeps its share of the requests that a forwarder has in flight',
    foundBy: [
      'features/kv/core/byte-limit-release.medium.test.ts',
      'a forwarder passes requests on',
    ],
    file: 'features/kv/core/requests/forwarder.ts',
    right: `return await call(to, method, body, FORWARDED_TIMEOUT_MS)
    } finally {
      semaphore.release(bytes)`,
    wrong: `const reply = await call(to, method, body, FORWARDED_TIMEOUT_MS)
      if (reply !== undefined) semaphore.release(bytes)
      return reply
    } finally {`,
  },
  {
    bug: 'a handover is acknowledged without a check after its write',
    foundBy: ['features/kv/core/loss-while-serving.test.ts', 'a handover fails if its receiver'],
    file: 'features/kv/core/streaming/streaming-source.ts',
    right: `resend them.
    this.checkHandoverFence(entries, handover)`,
    wrong: `resend them.`,
  },
  {
    bug: 'a recovery keeps the purge watermarks of the lost rows',
    foundBy: [
      'features/kv/core/replica-states.medium.test.ts',
      'does not make the other delete them',
    ],
    file: 'features/kv/core/repair/lost-rows-recovery.ts',
    right: `({ writeBarrier }) => ({
        writeBarrier,
        purgeWatermark: 0,`,
    wrong: `({ writeBarrier, purgeWatermark }) => ({
        writeBarrier,
        purgeWatermark,`,
  },
  {
    bug: 'repairs share a batch, which makes them writes of a client',
    foundBy: ['features/kv/core/batch-row-identity.test.ts', 'the read repairs of a batch'],
    file: 'features/kv/core/requests/outbox.ts',
    right: `return ask.repairs !== true && `,
    wrong: `return `,
  },
  {
    bug: 'a batch that the store has failed keeps its bytes',
    foundBy: ['features/kv/core/byte-limit-release.medium.test.ts', 'a store takes writes after'],
    file: 'features/kv/core/store/commit-queue.ts',
    right: `        failures++
`,
    wrong: `        failures++
        for (const { task } of tasks) this.pendingBytes += estimateMemory(task)
`,
  },
  {
    bug: 'a snapshot is not marked for a corrupt row of a local quorum',
    foundBy: ['features/kv/core/snapshot-coverage.test.ts', 'corrupt on the only replica'],
    file: 'features/kv/core/streaming/snapshots.ts',
    right: `!hasCoverageGap(replicas, isUnreadable)`,
    wrong: `!replicas.members.every(({ id }) => isUnreadable(id))`,
  },
  {
    bug: 'a snapshot counts a hold that has expired',
    foundBy: ['features/kv/core/snapshot-barrier.medium.test.ts', 'a hold has expired'],
    file: 'features/kv/core/streaming/snapshot-barrier.ts',
    right: `unconfirmed.length > 0 || isOutdated`,
    wrong: `isOutdated`,
  },
  {
    bug: 'only one unread replica counts in the verdict on a row',
    foundBy: ['features/kv/core/snapshot-coverage.test.ts', 'two unreadable replicas of five'],
    file: 'features/kv/core/store/row-verdict.ts',
    right: `+ count('unknown'))`,
    wrong: `+ Math.min(count('unknown'), 1))`,
  },
  {
    bug: 'a later range clears the mark of a snapshot for a local quorum',
    foundBy: ['features/kv/core/snapshot-coverage.test.ts', 'wherever it lies on the ring'],
    file: 'features/kv/core/streaming/snapshot-coverage.ts',
    right: `isFound ||= hasCoverageGap`,
    wrong: `isFound = hasCoverageGap`,
  },
  {
    bug: 'a store deletes rows without checking the ring',
    foundBy: ['store/range-tasks.test.ts', 'if the ring has been replaced'],
    file: 'store/range-tasks.ts',
    right: `await routing.refresh()`,
    wrong: `await routing.reach(epoch)`,
  },
  {
    bug: 'a store with failing storage counts as caught up',
    foundBy: ['store/catch-up.test.ts', 'the local storage cannot be scanned'],
    file: 'store/catch-up.ts',
    right: `reached: [], errors: hostIds`,
    wrong: `reached: [...reached], errors: hostIds`,
  },
  {
    bug: 'a stream follows one source that takes a row for deleted',
    foundBy: [
      'features/kv/core/stream-disputes.medium.test.ts',
      'only n1 disagrees about lost rows',
    ],
    file: 'features/kv/core/streaming/disputed-rows.ts',
    right: `if (verdict === 'present') present`,
    wrong: `if (verdict !== 'present') present`,
  },
  {
    bug: "a read of Patroni's keys is served from the agent's cache",
    foundBy: ['features/consul/patroni-simulation.slow.test.ts', 'a leader keeps the leader key'],
    file: 'features/consul/agent/consul-store.ts',
    right: `if (isFresh) return`,
    wrong: `return`,
  },
  {
    bug: 'the catalogue is cached until the number of members changes',
    foundBy: [
      'features/services/convergence.medium.test.ts',
      'every catalogue converges after faults',
    ],
    file: 'features/services/agent/catalogue.ts',
    right: `this.snapshot?.digest === digest && this.snapshot.size === size`,
    wrong: `this.snapshot?.size === size`,
  },
]
