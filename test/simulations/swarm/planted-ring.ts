/**
 * Bugs for mutation tests of the ring and the data plane. Each removes one safeguard that preserves
 * rows across ring changes. They are applied only to test bundles.
 */
import type { PlantedBug } from './planted.js'
import {
  hasLongDeadNode,
  changesDuringDiskFailure,
  exchangesHosts,
  followsAdvice,
  hasSlowBootstrap,
  hasFullMetadata,
  hasFullSettings,
  isOutage,
  isUnattended,
  losesDatacenter,
  movesAfterMisses,
  movesInBatches,
  movesPastSlowDisks,
  lowersReplicationAfterMisses,
  hasReturningNode,
  hasReturnAndProposerCrash,
  revises,
  streamsFromLaggingSource,
} from './scenario-filters.js'

export const ringBugs: readonly PlantedBug[] = [
  {
    bug: 'a range is streamed from any single replica',
    scenarioFilter: movesAfterMisses,
    file: 'features/kv/core/streaming/source-selection.ts',
    right: `if (source !== null && done.has(source)) return { kind: 'complete' }`,
    wrong: `if (done.size > 0) return { kind: 'complete' }
  const near = others.find((hostId) => !isDown(hostId))
  if (near !== undefined) return { kind: 'stream', hostId: near }`,
  },
  {
    bug: 'a consistency level is counted over old and new replicas together',
    file: 'features/kv/core/requests/coordinator.ts',
    right: `const requirements =
        writes.length === 1 ? getRequirements(reads) : writes.flatMap(getRequirements)`,
    wrong: `const all = [...new Set(writes.flatMap(({ members }) => members.map(({ id }) => id)))]
      const requirements = writes.slice(0, 1).flatMap((replicaSet) =>
        getAckRequirements(level, replicaSet, dc).map(({ count }) => ({ count, from: all })))`,
  },
  {
    bug: 'agents ignore the failures that gossip-only members report',
    seed: 70,
    scenarioFilter: ({ gossipOnlyMembers = 0 }) => gossipOnlyMembers >= 10,
    file: 'gossip/dispatch/rumor-handler.ts',
    right: `? !isAgent || index === SELF : !isBanned(rumor.state)`,
    wrong: `? !isAgent || index === SELF : index === SELF && !isBanned(rumor.state)`,
  },
  {
    bug: 'an online recovery does not wait for the other survivors',
    scenarioFilter: ({ removesDatacenter }) => removesDatacenter === true,
    file: 'cluster/changes/recovery/online-recovery.ts',
    right: `unconfirmed.length === 0 && this.isSurvivor(this.self)`,
    wrong: `this.isSurvivor(this.self)`,
  },
  {
    bug: 'a vote is sent before it is persisted',
    seed: 7,
    file: 'cluster/changes/paxos/ring-acceptor.ts',
    right: `    this.pendingReplies.set(ticket, { to, body, vote })`,
    wrong: `    this.pendingReplies.set(ticket, { to, body, vote })
    this.outbox.send(to, body)`,
  },
  {
    bug: 'replicas serve requests without an epoch check',
    seed: 4,
    file: 'features/kv/core/requests/epoch-fence.ts',
    right: `if (hasPlanChangedSince(history, location, request.epoch))`,
    wrong: `if (request.epoch < 0)`,
  },
  {
    bug: 'the epoch check accepts the previous placement',
    seed: 4,
    file: 'features/kv/core/requests/epoch-fence.ts',
    right: `history.slice(last + 1)`,
    wrong: `history.slice(last + 1, -1)`,
  },
  {
    bug: 'the old replicas are dropped without a barrier',
    file: 'cluster/plan/barriers.ts',
    right: `    const missing = sortUnique([...behind(oldSurvivors), ...behind(newGroups)])`,
    wrong: `    const missing = sortUnique([])`,
  },
  {
    bug: 'new replicas are read before streaming has finished',
    file: 'cluster/plan/barriers.ts',
    right: `!acks.hasStreamed(streamId, hostId)`,
    wrong: `!acks.hasStreamed(streamId, hostId) && acks.getAppliedEpoch(hostId) < 0`,
  },
  {
    bug: 'the ranges that a withdrawal from a batch affects are not streamed',
    scenarioFilter: movesInBatches,
    file: 'cluster/changes/streaming/batch-streams.ts',
    right: `taskLists.unshift(tasks.filter(isAffected))`,
    wrong: `taskLists.unshift([])`,
  },
  {
    bug: 'a decommission goes on although the join that it relies on is cancelled',
    scenarioFilter: exchangesHosts,
    file: 'cluster/plan/withdrawal.ts',
    right: `joining.includes(hostId) || departing.includes(hostId)`,
    wrong: `joining.includes(hostId) || leaving.includes(hostId)`,
  },
  {
    bug: 'an exchange streams nothing',
    scenarioFilter: exchangesHosts,
    file: 'cluster/changes/streaming/batch-streams.ts',
    right: `let tasks = planTasks(record, move)`,
    wrong: `let tasks = move.kind === 'exchange' ? [] : planTasks(record, move)`,
  },
  {
    bug: 'a successor joins although its exchange is cancelled',
    scenarioFilter: exchangesHosts,
    file: 'cluster/record/batch.ts',
    right: `by !== '' ? [...nodes, by] : nodes`,
    wrong: `by !== '' ? [...nodes] : nodes`,
  },
  {
    bug: 'no successor takes over the vote of a lock voter in time',
    scenarioFilter: exchangesHosts,
    file: 'cluster/plan/lock-voters.ts',
    right: `const substitutes = listSubstitutes(record, context)`,
    wrong: `const substitutes: HostId[] = []`,
  },
  {
    bug: 'the repair of a dead lock voter leaves a joining node as the only voter',
    scenarioFilter: exchangesHosts,
    file: 'cluster/plan/lock-voters.ts',
    right: `const avoidsJoiners = !mayRelyOnJoiners(record, usual)`,
    wrong: `const avoidsJoiners = false`,
  },
  {
    bug: 'a waiting command takes a movement that a recovery rolled back for done',
    scenarioFilter: ({ removesDatacenter }) => removesDatacenter === true,
    file: 'client/change-tracker.ts',
    right: `stage === 'read-new' && !isRecovery`,
    wrong: `stage === 'read-new'`,
  },
  {
    bug: 'a successor inherits the share of a lowered weight',
    scenarioFilter: exchangesHosts,
    file: 'ring/inherit.ts',
    right: `Math.max(count, MAX_HEIR_TOKENS)`,
    wrong: `count`,
  },
  {
    bug: 'a cancel in the read-new stage skips the rollback stage',
    seed: 395,
    file: 'cluster/plan/stages.ts',
    right: `withStage(record, cancelled, 'back')`,
    wrong: `revertMove(record, move)`,
  },
  {
    bug: 'reads go to the new replicas from the beginning',
    seed: 4,
    file: 'cluster/plan/replica-plan.ts',
    right: `reads: move.stage === 'read-new' ? newReplicas : oldReplicas`,
    wrong: `reads: newReplicas`,
  },
  {
    bug: 'a write goes to the old replicas alone until the movement is done',
    seed: 4,
    file: 'cluster/plan/replica-plan.ts',
    right: `return {
      writes: [oldReplicas, newReplicas],
      reads`,
    wrong: `return { writes: [oldReplicas], reads`,
  },
  {
    bug: 'obsolete ranges are handed over and deleted before all nodes confirm the record',
    scenarioFilter: movesPastSlowDisks,
    file: 'cluster/changes/streaming/range-cleanup.ts',
    right: `getAppliedEpoch(id, this.peers, localAcks) < record.epoch`,
    wrong: `getAppliedEpoch(id, this.peers, localAcks) < 0`,
    also: [
      {
        file: 'features/kv/core/cluster-view.ts',
        right: `if (decision.kind === 'behind') return`,
        wrong: `if (decision.kind === 'behind' && epoch < 0) return`,
      },
    ],
  },
  {
    bug: 'a single node counts as a majority',
    seed: 1,
    file: 'cluster/record/record.ts',
    right: `return Math.floor(count / 2) + 1`,
    wrong: `return Math.min(count, 1)`,
  },
  {
    bug: 'remaining replicas stream nothing when a range loses a replica',
    scenarioFilter: lowersReplicationAfterMisses,
    file: 'ring/refill.ts',
    right: `return toleratedFailures(newCount) < toleratedFailures(oldCount)`,
    wrong: `return newCount + 99 < oldCount`,
  },
  {
    bug: 'an altered keyspace is written to the old replicas alone',
    seed: 24,
    file: 'cluster/plan/replica-plan.ts',
    right: `getMovePlacements(record, move, keyspace)`,
    wrong: `getMovePlacements(record, { ...move, alters: null }, keyspace)`,
  },
  {
    // test/cluster/range-movement-model.medium.test.ts finds this bug by exhaustive search.
    bug: 'neither side of a stream checks that the source has applied the movement',
    scenarioFilter: streamsFromLaggingSource,
    file: 'cluster/changes/streaming/range-streaming.ts',
    right: `return ready.length >= majority(replicas.length)`,
    wrong: `return ready.length >= 0`,
    also: [
      {
        file: 'features/kv/core/streaming/streaming-source.ts',
        right: `  if (node.epoch < epoch) return \`this node is still at epoch \${node.epoch}\`
  return node.isMoveInProgress(move)`,
        wrong: `  return node.isMoveInProgress(move) || node.epoch > 0`,
      },
    ],
  },
  {
    bug: 'neither replica nor coordinator rechecks the record after a write',
    file: 'features/kv/core/requests/replica.ts',
    right: `else this.reply(pending, toFenceResponse(decision))`,
    wrong: `else this.reply(pending, response, results)`,
    also: [
      {
        file: 'features/kv/core/requests/coordinator.ts',
        right: `if (outdated ? epoch >= this.requiredEpoch : !this.isPlanCurrent(current))
      this.startAttempt(now)`,
        wrong: `if (outdated && epoch >= this.requiredEpoch) this.startAttempt(now)`,
      },
    ],
  },
  {
    bug: 'a proposer ignores previously accepted values',
    scenarioFilter: hasSlowBootstrap,
    file: 'cluster/changes/paxos/ring-proposer.ts',
    right: `if (findPossiblyChosenValue(promises, voters.length) !== undefined)`,
    wrong: `if (findPossiblyChosenValue(new Map(), voters.length) !== undefined)`,
  },
  {
    bug: 'change requests are planned in arrival order',
    seed: 1,
    file: 'cluster/plan/plan.ts',
    right: `const sorted = [...requests].sort(
    (a, b) => rank(a) - rank(b) || a.stamp - b.stamp || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0),
  )`,
    wrong: `const sorted = [...requests].sort((a, b) => rank(a) - rank(b))`,
  },
  {
    bug: 'a cached plan is reused after the acknowledgements have changed',
    seed: 12,
    file: 'cluster/plan/plan.ts',
    right: `return a.every(([key, value], i) => key === b[i]?.[0] && value === b[i]?.[1])`,
    wrong: `return true`,
  },
  {
    bug: 'a proposal skips validation, and any accepted value is adopted',
    scenarioFilter: hasReturnAndProposerCrash,
    file: 'cluster/changes/paxos/ring-proposer.ts',
    right: `    attempt.stage = 'validate'
    for (const voter of promises.keys()) this.sendValidationRequest(attempt, voter)`,
    wrong: `    attempt.stage = 'accept'
    attempt.value = proposal.value
    const body = { kind: 'accept', ballot, ...proposal } as const
    this.outbox.send(this.self, body)
    this.sendToOtherVoters(attempt, body)`,
    also: [
      {
        file: 'cluster/changes/paxos/ring-proposer.ts',
        right: `return holders + silentCount >= majority(voters) ? value : undefined`,
        wrong: `return holders + silentCount >= 0 ? value : undefined`,
      },
    ],
  },
  {
    bug: 'voters do not report their objections to a proposal',
    seed: 1640,
    scenarioFilter: hasReturningNode,
    file: 'cluster/changes/proposals/paxos-instance.ts',
    right: `inputs === null ? undefined : validator`,
    wrong: `inputs !== undefined ? undefined : validator`,
  },
  {
    bug: 'a generation from a wrong clock is never revalidated',
    seed: 18,
    file: 'gossip/dispatch/message-handler.ts',
    right: `    localMember.revalidateGeneration(now)`,
    wrong: `    localMember.wake(now)`,
  },
  {
    bug: 'a removal outlives the return of its node',
    seed: 26,
    file: 'cluster/changes/requests/removal-requests.ts',
    right: 'if (!this.idsWithAbsentTargets.has(id) && !isGraceOver) return',
    wrong: `if (!this.idsWithAbsentTargets.has('')) return`,
  },
  {
    bug: 'the planner applies a delayed request after a later one',
    seed: 177,
    scenarioFilter: revises('a drop of a recreated keyspace'),
    file: 'cluster/plan/record-draft.ts',
    right: `this.rejectIfSuperseded(request) ?? this.evaluateChange(request)`,
    wrong: `this.evaluateChange(request)`,
  },
  {
    bug: 'voters do not resubmit the request of a dead agent',
    seed: 10,
    scenarioFilter: revises('a decommission whose agent dies'),
    file: 'cluster/changes/requests/request-outcomes.ts',
    right: 'if (author !== self && !canStandIn) return',
    wrong: 'if (author !== self) return',
  },
  {
    bug: 'a removal does not roll back movements that wait for its node',
    file: 'cluster/plan/barriers.ts',
    right: `if (gone.size === 0) return false`,
    wrong: `if (gone.size >= 0) return false`,
  },
  {
    bug: 'a change starts although it needs a dead node',
    seed: 76,
    file: 'cluster/changes/preview/absence-checks.ts',
    right: 'if (missing.length === 0) return []',
    wrong: 'if (missing.length >= 0) return []',
  },
  {
    bug: 'a failed write of ring state counts as persisted',
    seed: 188,
    scenarioFilter: changesDuringDiskFailure,
    file: 'cluster/changes/state/ring-outbox.ts',
    right: `    if (ok) return this.completeWrites(key, write, ticket)`,
    wrong: `    return this.completeWrites(key, write, ticket)`,
  },
  {
    bug: 'the agent of a decommissioned node is not notified',
    file: 'cluster/changes/paxos/departure.ts',
    right: `if (left?.as === 'left' &&`,
    wrong: `if (left?.as === 'removed' &&`,
  },
  {
    bug: 'a failed ballot is retried without backoff',
    file: 'cluster/changes/proposals/proposals.ts',
    right: `const wait = this.settings.proposerDelay * this.failures`,
    wrong: `const wait = 0 * this.failures`,
  },
  {
    bug: 'the doctor advises restarting a node with a stale disk',
    scenarioFilter: followsAdvice,
    file: 'features/common/core/diagnosis/member-advice.ts',
    right: `return [{ do: 'stop', node: member.name }, ...replacementSteps]`,
    wrong: `return [{ do: 'restart', node: member.name }]`,
  },
  {
    bug: 'autoReplace removes a down node without waiting',
    seed: 190,
    scenarioFilter: hasLongDeadNode,
    file: 'cluster/changes/rules/rules.ts',
    right: `wait: autoReplaceAfter * SECOND_MS - downFor }]`,
    wrong: `wait: -downFor }]`,
    also: [
      {
        file: 'cluster/changes/rules/policy-objections.ts',
        right: `(peers.downtime.countedFor(hostId, now) ?? 0) < minDowntime`,
        wrong: `(peers.downtime.countedFor(hostId, now) ?? 0) < 0`,
      },
    ],
  },
  {
    bug: 'a record is decided with more settings than decoders accept',
    seed: 78,
    scenarioFilter: hasFullSettings,
    file: 'cluster/plan/record-size.ts',
    right: `  const fullList = findOversizedList(record)`,
    wrong: `  const fullList = record.config.length > 0 ? undefined : findOversizedList(record)`,
    also: [
      {
        file: 'cluster/plan/setting-changes.ts',
        right: `if (value !== '' && !hasSpaceInRecord(`,
        wrong: `if (value === '' && !hasSpaceInRecord(`,
      },
    ],
  },
  {
    bug: 'application metadata can exhaust the quota for ring metadata',
    seed: 65,
    scenarioFilter: hasFullMetadata,
    file: 'gossip/dissemination/node-metadata.ts',
    right: `const quota = isReserved ? reservedQuota : this.quota`,
    wrong: `const quota = this.quota`,
    also: [
      {
        file: 'gossip/dissemination/node-metadata.ts',
        right: `metadataSize(
      entries.filter((entry) => RESERVED_METADATA_KEYS.has(entry.key) === isReserved),
    )`,
        wrong: `metadataSize(entries)`,
      },
    ],
  },
  {
    bug: 'downtime includes the time during which the voters were off',
    scenarioFilter: isUnattended,
    file: 'cluster/changes/state/downtime.ts',
    right: `return Math.max(since ?? this.observedFrom, this.observedFrom)`,
    wrong: `return since ?? this.observedFrom`,
    also: [
      {
        file: 'cluster/changes/state/downtime.ts',
        right: `return this.getProgress(hostId, now)`,
        wrong: `return downFor`,
      },
    ],
  },
  {
    bug: 'the rules do not run again when other changes become blocked',
    scenarioFilter: isUnattended,
    file: 'cluster/changes/ring-consensus.ts',
    right: `if (blocked.length + proposals.blocked.length > 0)`,
    wrong: `if (blocked.length + proposals.blocked.length < 0)`,
  },
  {
    bug: 'a dead replacement blocks autoReplace for ever',
    seed: 100,
    scenarioFilter: isUnattended,
    file: 'cluster/changes/rules/rules.ts',
    right: `if (!autoReplace || move.loseData ||`,
    wrong: `if (autoReplace || move.loseData ||`,
  },
  {
    bug: 'autoReplace removes the rest of an outage as soon as its first node returns',
    seed: 312,
    scenarioFilter: isOutage,
    file: 'cluster/changes/state/downtime.ts',
    right: `return this.getProgress(hostId, now)`,
    wrong: `return downFor`,
  },
  {
    bug: 'a rack that autoReplace holds back keeps dead nodes of other datacenters in the ring',
    seed: 292,
    scenarioFilter: isOutage,
    file: 'cluster/changes/rules/auto-replace.ts',
    right: `predictRisks([...hostIds, ...rack])`,
    wrong: `predictRisks(candidates)`,
  },
  {
    bug: 'an automatic removal completes although its target has returned',
    seed: 802,
    scenarioFilter: isOutage,
    file: 'cluster/changes/rules/rules.ts',
    right: `if (!isAutoRemoval(move)) return false`,
    wrong: `if (isAutoRemoval(move)) return false`,
  },
  {
    bug: 'a node with an empty disk looks for its predecessor at an outdated address',
    seed: 129,
    scenarioFilter: isUnattended,
    file: 'cluster/changes/rules/join-rule.ts',
    right: `const address = peers.getLastKnownAddress(member)`,
    wrong: `const { address } = member`,
  },
  {
    bug: 'all members vote although one of three datacenters has most of them',
    seed: 33,
    scenarioFilter: losesDatacenter,
    file: 'cluster/plan/committee.ts',
    right: `!spansThreeDatacenters(eligible) || survivesDatacenterLoss(eligible)`,
    wrong: `true`,
  },
]
