/**
 * Checks the chain of ring records whenever a node adopts a new one:
 *
 * - I1: each epoch has one record.
 * - I4: a new replica is read only once its streamed data is on disk.
 * - I5: no range is in two movements.
 * - I7: a majority of the voters accepted each record.
 * - I8: banned members never return.
 * - I10: the ring changes only on request.
 *
 * In addition, no movement may start that would wait for a dead node.
 *
 * A recovery starts a second chain. The lost nodes may continue the first, which must stay a chain.
 */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import {
  restoreRing,
  ringKeys,
  type RestoredRing,
} from '../../../../src/cluster/changes/wire/durable-ring.ts'
import { getAffectedReplicas } from '../../../../src/cluster/plan/affected-ranges.ts'
import {
  findMoveParts,
  getLastStreamId,
  listMoveParts,
} from '../../../../src/cluster/record/batch.ts'
import { digestHex, type RecordDigest } from '../../../../src/cluster/record/digest.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import { getRingVoters, type Move, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { majority } from './quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { listMovedRanges } from './moved-ranges.ts'
import type { OutageLog } from './outage-log.ts'
import { RequestedChangeCheck } from './requested-changes.ts'
import type { RingCheckName } from '../ring-counts.ts'
import { findSuccessorViolations } from './successor-checks.ts'

/** After this time all nodes know that a node is dead. */
const FAILURE_DETECTION_MS: Millis = 15_000

const END_COUNT_BY_STAGE = {
  prepare: 'aborts from prepare',
  'read-new': 'movements done',
  back: 'aborts from read-new',
} as const

interface ChainObserver {
  readonly outages: OutageLog
  now(): Millis
  count(what: string): void
  reportViolation(check: RingCheckName, host: VirtualHost, what: string): void
  /**
   * Called when a new record appears.
   * @returns the violations found in its removals
   */
  onRecordCommitted(encoded: EncodedRecord, parent: EncodedRecord): readonly string[]
  /** Called when a new record appears in any chain, including the first record of a recovery. */
  onChainExtended(encoded: EncodedRecord, parent: EncodedRecord): void
  /** Called when the first record of a recovery appears. */
  onRecovery(record: RingRecord): void
}

type Disk = ReadonlyMap<string, Uint8Array>

export class RecordChainChecks {
  private readonly hosts: () => readonly VirtualHost[]
  private readonly observer: ChainObserver
  /** All agreed records, oldest first; bounded by the run. */
  readonly records: RingRecord[] = []
  readonly agreed: EncodedRecord[] = [] // bounded by the run
  /** The chains that recoveries have abandoned, by generation; bounded by the run. */
  private readonly abandonedChains = new Map<number, EncodedRecord[]>()
  readonly requestCheck = new RequestedChangeCheck()
  /** The last record seen at each host; bounded by the hosts. */
  private readonly last = new Map<VirtualHost, { startCount: number; record: EncodedRecord }>()
  /**
   * Host IDs whose disks were lost or rolled back, with the latest epoch at that time; bounded by
   * the faults.
   */
  private readonly lostDisks = new Map<string, number>()
  /** What each of those disks held when it was lost or rolled back; bounded by the faults. */
  private readonly formerDisks = new Map<string, Disk[]>()
  private recordLost = false
  /** Bounded by the nodes of the run. */
  private readonly lastStepAt = new Map<string, Millis>()
  /** The last vote seen on each disk; bounded by the nodes of the run. */
  private readonly votes = new Map<string, Uint8Array | undefined>()
  /** When the first voter accepted a record, by its digest; bounded by the ballots of one epoch. */
  private readonly accepted = new Map<RecordDigest, Millis>()
  /** When the last record was agreed on that changed any tokens, or followed one with a movement. */
  private ownershipChangedAt: Millis = 0

  constructor(hosts: () => readonly VirtualHost[], observer: ChainObserver) {
    this.hosts = hosts
    this.observer = observer
  }

  /** Registers a record that was written to all disks directly, without consensus. */
  preloadRecord(encoded: EncodedRecord): void {
    this.agreed.push(encoded)
    this.records.push(encoded.record)
  }

  /** Call before a disk is lost or rolled back. Keeps its content, as evidence of votes and streams. */
  recordDiskLoss({ hostId, disk }: VirtualHost): void {
    this.lostDisks.set(hostId, this.records.length)
    getOrCompute(this.formerDisks, hostId, () => []).push(new Map(disk))
  }

  /**
   * Whether the latest record is lost: a majority of its voters have lost their disks, and no live
   * node has it. No protocol can keep its guarantees then, so the result is latched and all
   * further checks are skipped.
   */
  checkRecordLoss(): boolean {
    this.recordLost ||= this.detectRecordLoss()
    return this.recordLost
  }

  private detectRecordLoss(): boolean {
    const newest = this.agreed.at(-1)
    if (newest === undefined) return false
    const { epoch } = newest.record
    const voters = getRingVoters(newest.record)
    const votersWithLostDisk = voters.filter(
      ({ hostId }) => (this.lostDisks.get(hostId) ?? 0) >= epoch,
    )
    const hasNewestRecord = ({ node }: VirtualHost): boolean =>
      node?.record?.digest === newest.digest
    return (
      votersWithLostDisk.length >= majority(voters.length) && !this.hosts().some(hasNewestRecord)
    )
  }

  // ANCHOR: look
  afterStep(host: VirtualHost): void {
    this.lastStepAt.set(host.hostId, this.observer.now())
    this.trackAcceptedValue(host)
    const encoded = host.node?.record
    const before = this.last.get(host)
    if (
      encoded === undefined ||
      (before?.record === encoded && before.startCount === host.startCount)
    )
      return
    if (this.checkRecordLoss()) return
    this.last.set(host, { startCount: host.startCount, record: encoded })
    const { epoch } = encoded.record
    if (before?.startCount === host.startCount && before.record.record.epoch >= epoch)
      this.report(host, `went back from epoch ${before.record.record.epoch}`)
    const agreed = this.getChain(encoded.record)[epoch - 1]
    if (agreed === undefined) this.checkNewRecord(host, encoded)
    else if (agreed.digest !== encoded.digest) this.report(host, `two records of epoch ${epoch}`)
  }
  // ANCHOR_END: look

  /** Returns the agreed record of an epoch, in the chain to which `descendant` belongs. */
  findAncestor(descendant: RingRecord, epoch: number): RingRecord | undefined {
    return this.getChain(descendant)[epoch - 1]?.record
  }

  /** Returns the chain that a record belongs to; an empty one if it is the first of a recovery. */
  private getChain({ generation }: RingRecord): readonly EncodedRecord[] {
    const isCurrent = generation === this.records.at(-1)?.generation
    return isCurrent ? this.agreed : (this.abandonedChains.get(generation) ?? [])
  }

  private trackAcceptedValue({ hostId, disk, node }: VirtualHost): void {
    const vote = disk.get(ringKeys.vote)
    if (vote === this.votes.get(hostId)) return
    this.votes.set(hostId, vote)
    // A single voter sends no proposal in which its requests could be seen.
    this.requestCheck.recordRequests(node?.lazyRingView().pendingRequests ?? [])
    const value = restoreRingKeys(disk, 'vote')?.vote.accepted?.value
    if (value !== undefined)
      getOrCompute(this.accepted, digestHex(value), () => this.observer.now())
  }

  private checkNewRecord(host: VirtualHost, encoded: EncodedRecord): void {
    const { record } = encoded
    const parent = this.agreed.at(-1)
    const abandoned = this.abandonedChains.get(record.generation)
    if (abandoned !== undefined) return this.extendChain(host, abandoned, encoded)
    if (parent !== undefined && record.generation !== parent.record.generation)
      return this.startRecoveredChain(host, parent.record.generation, encoded)
    if ((parent?.record.epoch ?? 0) + 1 !== record.epoch)
      return this.report(host, `epoch ${record.epoch} was never seen to be agreed on`)
    this.agreed.push(encoded)
    this.records.push(record)
    if (parent === undefined) return
    this.checkAgreedRecord(host, parent, encoded)
    this.observer.onChainExtended(encoded, parent)
    this.countMovements(parent.record, record)
    this.accepted.clear()
    if (changesOwnership(parent.record, record)) this.ownershipChangedAt = this.observer.now()
  }

  /** Checks a record that extends the current chain. */
  private checkAgreedRecord(
    host: VirtualHost,
    parent: EncodedRecord,
    encoded: EncodedRecord,
  ): void {
    const { record } = encoded
    for (const what of this.observer.onRecordCommitted(encoded, parent))
      this.observer.reportViolation('giving up', host, what)
    if (parent.digest !== record.parent)
      this.report(host, `epoch ${record.epoch} has another parent`)
    for (const what of findSuccessorViolations(parent.record, record)) this.report(host, what)
    const voters = getRingVoters(parent.record).map(({ hostId }) => hostId)
    const acceptors = voters.filter((hostId) => this.hasAccepted(hostId, encoded))
    if (acceptors.length < majority(voters.length))
      this.report(host, `epoch ${record.epoch} has ${acceptors.length} of ${voters.length} voters`)
    const now = this.observer.now()
    const unrequested = this.requestCheck.findViolations(record, {
      parent: parent.record,
      hosts: this.hosts(),
      unchangedFor: now - this.ownershipChangedAt,
      getDowntime: (hostId) =>
        Math.max(
          now - (this.lastStepAt.get(hostId) ?? 0),
          this.observer.outages.getDowntime(hostId, now),
        ),
    })
    for (const what of unrequested) this.report(host, what)
    for (const what of this.findPrematureReads(parent, record)) this.report(host, what)
    for (const what of this.findMovementsToDeadNodes(encoded))
      this.observer.reportViolation('liveness', host, what)
  }

  /** Counts the movements that a record starts, advances or ends. */
  private countMovements(parent: RingRecord, record: RingRecord): void {
    for (const move of record.moves)
      if (move.since === record.epoch) this.observer.count(`${move.kind} ${move.stage}`)
    for (const { id, stage, whole } of listMoveParts(parent)) {
      if (findMoveParts(record, id).length > 0) continue
      this.observer.count(END_COUNT_BY_STAGE[stage])
      if (whole.batch === undefined) continue
      if (stage === 'read-new') this.observer.count('nodes moved in batches')
      else if (findMoveParts(record, whole.id).length > 0)
        this.observer.count(`withdrawals in ${stage}`)
    }
  }

  /** A recovery continues from the survivors' newest record, which the lost nodes may be past. */
  private startRecoveredChain(host: VirtualHost, generation: number, encoded: EncodedRecord): void {
    const { record } = encoded
    this.abandonedChains.set(generation, [...this.agreed])
    this.agreed.splice(record.epoch - 1)
    this.records.splice(record.epoch - 1)
    this.extendChain(host, this.agreed, encoded)
    this.records.push(record)
    this.accepted.clear()
    this.observer.onRecovery(record)
  }

  /** Adds a record that the voters of the current chain have not chosen. */
  private extendChain(host: VirtualHost, chain: EncodedRecord[], encoded: EncodedRecord): void {
    const parent = chain.at(-1)
    const { record } = encoded
    chain.push(encoded)
    if (parent?.digest !== record.parent)
      return this.report(host, `epoch ${record.epoch} has another parent`)
    this.observer.onChainExtended(encoded, parent)
    // A recovery rolls movements back from any stage.
    const isRecovery = record.generation !== parent.record.generation
    const before = isRecovery ? { ...parent.record, moves: [] } : parent.record
    for (const what of findSuccessorViolations(before, record)) this.report(host, what)
  }

  /** Describes the nodes that a record makes readable before their streamed data is on disk. */
  private findPrematureReads(parent: EncodedRecord, record: RingRecord): string[] {
    return record.moves
      .filter(({ since, stage }) => since === record.epoch && stage === 'read-new')
      .flatMap((move) => {
        const added = listMovedRanges(parent.record, move).flatMap((range) => range.added)
        // The planner also has remaining replicas stream, if too few of them are left.
        return [...new Set([...added, ...getAffectedReplicas(parent.record, move).targets])]
          .filter((hostId) => !this.hasStreamed(hostId, move))
          .map((hostId) => `${hostId} is read from before the streamed rows are on its disk`)
      })
  }

  /**
   * Describes movements whose streaming target was already dead when the first voter accepted them.
   * A later death is no violation, because from then on Paxos may be forced to choose this record.
   */
  private findMovementsToDeadNodes({ record, digest }: EncodedRecord): string[] {
    const acceptedAt = this.accepted.get(digest) ?? this.observer.now()
    const isDead = (hostId: string): boolean =>
      acceptedAt - (this.lastStepAt.get(hostId) ?? 0) > FAILURE_DETECTION_MS
    const started = record.moves.filter(
      ({ since, stage, batch }) =>
        since === record.epoch && stage === 'prepare' && !batch?.withdrawn.length,
    )
    return started.flatMap((move) =>
      getAffectedReplicas(record, move)
        .targets.filter(isDead)
        .map((hostId) => `epoch ${record.epoch} begins to wait for ${hostId}, which is dead`),
    )
  }

  private hasStreamed(hostId: string, move: Move): boolean {
    const streamId = getLastStreamId(move)
    return this.listDisks(hostId).some(
      (disk) => restoreRingKeys(disk, 'streamedMoves')?.streamedMoves.includes(streamId) === true,
    )
  }

  /** Whether a disk of a voter shows that it has accepted a record, or has this or a later one. */
  private hasAccepted(hostId: string, encoded: EncodedRecord): boolean {
    return this.listDisks(hostId).some((disk) => {
      const stored = restoreRingKeys(disk, 'vote', 'record')
      if (stored === undefined) return false
      const { vote, record } = stored
      const value = vote.epoch === encoded.record.epoch ? vote.accepted?.value : undefined
      const same = value !== undefined && compareBytes(value, encoded.bytes) === 0
      return same || (record?.record.epoch ?? 0) >= encoded.record.epoch
    })
  }

  /** A node's disk, followed by those that it has lost. */
  private listDisks(hostId: string): Disk[] {
    const host = this.hosts().find((other) => other.hostId === hostId)
    return [...(host === undefined ? [] : [host.disk]), ...(this.formerDisks.get(hostId) ?? [])]
  }

  private report(host: VirtualHost, what: string): void {
    this.observer.reportViolation('chain', host, what)
  }
}

/**
 * Restores only the named keys from a disk, because a full restore would be slow; undefined if the
 * state is corrupt.
 */
function restoreRingKeys(
  disk: Disk,
  ...names: readonly (keyof typeof ringKeys)[]
): RestoredRing | undefined {
  const keys = names.map((name) => ringKeys[name])
  const entries = keys.flatMap((key) => {
    const bytes = disk.get(key)
    return bytes === undefined ? [] : [[key, bytes] as const]
  })
  const stored = restoreRing(new Map(entries))
  return stored.kind === 'restored' ? stored.ring : undefined
}

function changesOwnership(parent: RingRecord, record: RingRecord): boolean {
  const formatTokens = ({ members }: RingRecord): string =>
    JSON.stringify(members.map(({ hostId, tokens }) => [hostId, tokens]))
  return parent.moves.length > 0 || formatTokens(parent) !== formatTokens(record)
}
