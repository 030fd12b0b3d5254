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
 */
import type { Millis } from '../../src/base/machine.js'
import { restoreRing, ringKeys, type RestoredRing } from '../../src/cluster/durable-ring.js'
import { createVoterRollback } from '../../src/cluster/changes/requests.js'
import { parseClusterSettings } from '../../src/cluster/cluster-settings.js'
import { getTokenRing } from '../../src/cluster/plan/layout.js'
import {
  getAffectedReplicas,
  getMovePlacements,
  computeMoveTransfers,
} from '../../src/cluster/plan/affected-ranges.js'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.js'
import {
  getKeyspaceLabel,
  majority,
  getRingVoters,
  type Move,
  type RingRecord,
} from '../../src/cluster/record/record.js'
import { Placement } from '../../src/ring/placement.js'
import { diffPlacements } from '../../src/ring/transfer.js'
import type { Token } from '../../src/ring/token.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { Excuses } from '../checks/excuses.js'
import type { VirtualHost } from '../host.js'
import type { RingCheck } from './ring-counts.js'

interface Listener {
  readonly excuses: Excuses
  now(): Millis
  count(what: string): void
  broken(check: RingCheck, host: VirtualHost, what: string): void
  /**
   * Called when a new record appears.
   * @returns the violations found in its removals
   */
  committed(held: EncodedRecord, parent: EncodedRecord): readonly string[]
}

export class RingWatch {
  private readonly hosts: () => readonly VirtualHost[]
  private readonly listener: Listener
  /** All agreed records, oldest first; bounded by the run. */
  readonly records: RingRecord[] = []
  readonly agreed: EncodedRecord[] = [] // bounded by the run
  /** The last record seen at each host; bounded by the hosts. */
  private readonly last = new Map<VirtualHost, { life: number; held: EncodedRecord }>()
  /**
   * Host IDs whose disks were lost or rolled back, with the latest epoch at that time; bounded by
   * the faults.
   */
  private readonly excused = new Map<string, number>()
  private setBack = false
  /** Bounded by the nodes of the run. */
  private readonly seen = new Map<string, Millis>()
  /** The last vote seen on each disk; bounded by the nodes of the run. */
  private readonly votes = new Map<string, Uint8Array | undefined>()
  /** When the first voter accepted a record, by its bytes; bounded by the ballots of one epoch. */
  private readonly accepted = new Map<string, Millis>()
  /** When the last record was agreed on. */
  private changedAt: Millis = 0
  /** The IDs of the operators' requests; bounded by the scenario. */
  private readonly asked = new Set<string>()

  constructor(hosts: () => readonly VirtualHost[], listener: Listener) {
    this.hosts = hosts
    this.listener = listener
  }

  /** Registers a record that was written to all disks directly, without consensus. */
  begin(held: EncodedRecord): void {
    this.agreed.push(held)
    this.records.push(held.record)
  }

  /** Records that a disk was lost or rolled back, so that its votes can no longer be checked. */
  excuse(hostId: string): void {
    this.excused.set(hostId, this.records.length)
  }

  /**
   * Whether the latest record is lost: a majority of its voters have lost their disks, and no live
   * node has it. No protocol can keep its guarantees then, so all further checks are skipped.
   */
  get isSetBack(): boolean {
    this.setBack ||= this.isForgotten()
    return this.setBack
  }

  private isForgotten(): boolean {
    const newest = this.agreed.at(-1)
    if (newest === undefined) return false
    const { epoch } = newest.record
    const voters = getRingVoters(newest.record)
    const forgot = voters.filter(({ hostId }) => (this.excused.get(hostId) ?? 0) >= epoch)
    const holds = ({ node }: VirtualHost): boolean => node?.record?.digest === newest.digest
    return forgot.length >= majority(voters.length) && !this.hosts().some(holds)
  }

  // ANCHOR: look
  look(host: VirtualHost): void {
    this.seen.set(host.hostId, this.listener.now())
    this.lookAtVote(host)
    const held = host.node?.record
    const before = this.last.get(host)
    if (held === undefined || (before?.held === held && before.life === host.life)) return
    if (this.isSetBack) return
    this.last.set(host, { life: host.life, held })
    const { epoch } = held.record
    if (before?.life === host.life && before.held.record.epoch >= epoch)
      this.say(host, `went back from epoch ${before.held.record.epoch}`)
    const agreed = this.agreed[epoch - 1]
    if (agreed === undefined) this.committed(host, held)
    else if (agreed.digest !== held.digest) this.say(host, `two records of epoch ${epoch}`)
  }
  // ANCHOR_END: look

  private lookAtVote({ hostId, disk }: VirtualHost): void {
    const vote = disk.get(ringKeys.vote)
    if (vote === this.votes.get(hostId)) return
    this.votes.set(hostId, vote)
    const value = restored(disk, 'vote')?.vote.accepted?.value
    if (value === undefined || this.accepted.has(String(value))) return
    this.accepted.set(String(value), this.listener.now())
  }

  private committed(host: VirtualHost, held: EncodedRecord): void {
    const { record } = held
    const parent = this.agreed.at(-1)
    if ((parent?.record.epoch ?? 0) + 1 !== record.epoch)
      return this.say(host, `epoch ${record.epoch} was never seen to be agreed on`)
    this.agreed.push(held)
    this.records.push(record)
    if (parent === undefined) return
    for (const what of this.listener.committed(held, parent))
      this.listener.broken('giving up', host, what)
    if (parent.digest !== record.parent) this.say(host, `epoch ${record.epoch} has another parent`)
    for (const what of successorProblems(parent.record, record)) this.say(host, what)
    const voters = getRingVoters(parent.record).map(({ hostId }) => hostId)
    const behind = voters.filter((hostId) => this.hasAccepted(hostId, held))
    if (behind.length < majority(voters.length))
      this.say(host, `epoch ${record.epoch} has ${behind.length} of ${voters.length} voters`)
    for (const what of [...this.unasked(parent.record, record), ...this.early(parent, record)])
      this.say(host, what)
    for (const what of this.vain(held)) this.listener.broken('liveness', host, what)
    this.accepted.clear()
    this.changedAt = this.listener.now()
    for (const move of record.moves)
      if (move.since === record.epoch) this.listener.count(`${move.kind} ${move.stage}`)
    for (const { id, stage } of parent.record.moves)
      if (record.moves.every((move) => move.id !== id)) this.listener.count(ENDED[stage])
  }

  intended(id: string): void {
    this.asked.add(id)
  }

  /**
   * Describes changes that have no request behind them. Besides operators, there are legitimate
   * automatic sources: joining and upgraded nodes, voters that roll back a movement blocked by a
   * dead node, and the removal and rebalancing policies.
   */
  private unasked(parent: RingRecord, record: RingRecord): string[] {
    const known = new Set([...parent.moves, ...parent.settled].map(({ id }) => id))
    const begun = [...record.moves, ...record.settled.filter(({ outcome }) => outcome === 'done')]
    const ids = new Set(begun.map(({ id }) => id).filter((id) => !known.has(id)))
    const turned = new Set(parent.moves.map(({ id }) => createVoterRollback(id).id))
    const unasked = [...ids].filter((id) => !this.asked.has(id) && !turned.has(id))
    const programs = new Map(parent.members.map((member) => [member.hostId, member.features]))
    const news = record.members.filter((member) => programs.get(member.hostId) !== member.features)
    // A node that takes over from an unfinished joiner also requests the cancellation of that join.
    // If the joiner is already being read from, its join is rolled back first.
    const cancelled = [
      ...record.banned.filter(({ as, epoch }) => as === 'cancelled' && epoch === record.epoch),
      ...record.moves.filter(({ stage, since }) => stage === 'back' && since === record.epoch),
    ]
    const due = this.due(parent, record)
    if (unasked.length <= news.length + cancelled.length + due.length) return []
    return [`no node requested some of ${unasked.join(', ')} of epoch ${record.epoch}`]
  }

  /** Returns the changes in `record` that the automatic policies justify. */
  private due(parent: RingRecord, record: RingRecord): readonly unknown[] {
    const { autoReplace, autoReplaceAfter, autoRebalance, rebalancePause } = parseClusterSettings(
      parent.config,
    )
    const isLongAgo = (time: Millis, seconds: number): boolean =>
      this.listener.now() - time >= seconds * 1000 - APART
    const isDead = (hostId: HostId): boolean =>
      isLongAgo(this.seen.get(hostId) ?? 0, autoReplaceAfter)
    const begun = record.moves.filter(({ since }) => since === record.epoch)
    const removed = [
      ...begun.flatMap(({ kind, nodes }) => (kind === 'remove' ? [nodes] : [])),
      ...record.banned.flatMap(({ hostId, as, epoch }) =>
        as === 'removed' && epoch === record.epoch ? [[hostId]] : [],
      ),
    ]
    const levels = autoRebalance && isLongAgo(this.changedAt, rebalancePause)
    return [
      ...(autoReplace ? removed.filter((nodes) => nodes.every(isDead)) : []),
      ...removed.filter((nodes) => nodes.every((hostId) => this.isDeadEphemeral(hostId))),
      ...(levels ? begun.filter(({ kind }) => kind === 'rebalance') : []),
    ]
  }

  private isDeadEphemeral(hostId: HostId): boolean {
    const isAlive = this.hosts().some((host) => host.hostId === hostId && host.node !== undefined)
    return !isAlive && this.hosts().some(({ node }) => node?.isForgetful() === true)
  }

  /** Describes the nodes that a record makes readable before their streamed data is on disk. */
  private early(parent: EncodedRecord, record: RingRecord): string[] {
    return record.moves
      .filter(({ since, stage }) => since === record.epoch && stage === 'read-new')
      .flatMap((move) =>
        getAffectedReplicas(parent.record, move)
          .targets.filter((hostId) => !this.hasCopied(hostId, move.id))
          .map((hostId) => `${hostId} is read from before the streamed rows are on its disk`),
      )
  }

  /**
   * Describes movements whose streaming target was already dead when the first voter accepted them.
   * A later death is no violation, because from then on Paxos may be forced to choose this record.
   */
  private vain({ record, bytes }: EncodedRecord): string[] {
    const acceptedAt = this.accepted.get(String(bytes)) ?? this.listener.now()
    const isDead = (hostId: string): boolean => acceptedAt - (this.seen.get(hostId) ?? 0) > NOTICED
    const begun = record.moves.filter(
      ({ since, stage }) => since === record.epoch && stage === 'prepare',
    )
    return begun.flatMap((move) =>
      getAffectedReplicas(record, move)
        .targets.filter(isDead)
        .map((hostId) => `epoch ${record.epoch} begins to wait for ${hostId}, which is dead`),
    )
  }

  private hasCopied(hostId: string, move: string): boolean {
    const host = this.hosts().find((other) => other.hostId === hostId)
    const isOnDisk = restored(host?.disk, 'copied')?.copied.includes(move) === true
    return isOnDisk || this.hasLostDisk(hostId)
  }

  /** Whether the disk of a voter shows that it has accepted a record, or has this or a later one. */
  private hasAccepted(hostId: string, held: EncodedRecord): boolean {
    const host = this.hosts().find((other) => other.hostId === hostId)
    const stored = restored(host?.disk, 'vote', 'record')
    if (stored === undefined) return this.hasLostDisk(hostId)
    const { vote, record } = stored
    const value = vote.epoch === held.record.epoch ? vote.accepted?.value : undefined
    const same = value !== undefined && String(value) === String(held.bytes)
    return same || (record?.record.epoch ?? 0) >= held.record.epoch || this.hasLostDisk(hostId)
  }

  private hasLostDisk(hostId: string): boolean {
    return (
      this.excused.has(hostId) && this.listener.excuses.allow('the disk that showed it is lost')
    )
  }

  private say(host: VirtualHost, what: string): void {
    this.listener.broken('chain', host, what)
  }
}

/**
 * Restores only the named keys from a disk, because a full restore would be slow; undefined if the
 * state is corrupt.
 */
function restored(
  disk: ReadonlyMap<string, Uint8Array> | undefined,
  ...names: readonly (keyof typeof ringKeys)[]
): RestoredRing | undefined {
  const keys = names.map((name) => ringKeys[name])
  const held = keys.flatMap((key) => {
    const bytes = disk?.get(key)
    return bytes === undefined ? [] : [[key, bytes] as const]
  })
  const stored = restoreRing(new Map(held))
  return stored.kind === 'restored' ? stored.ring : undefined
}

/** Nodes may notice the same failure or record this far apart. */
const APART: Millis = 60_000
/** After this time all nodes know that a node is dead. */
const NOTICED: Millis = 15_000

const ENDED = {
  prepare: 'aborts from prepare',
  'read-new': 'movements done',
  back: 'aborts from read-new',
} as const

function successorProblems(before: RingRecord, after: RingRecord): string[] {
  const banned = new Set(after.banned.map(({ hostId }) => hostId))
  return [
    ...before.banned
      .filter(({ hostId }) => !banned.has(hostId))
      .map(({ name }) => `${name} unbanned`),
    ...after.members
      .filter(({ hostId }) => banned.has(hostId))
      .map(({ name }) => `${name} is back`),
    ...before.moves.flatMap((move) => stageProblem(move, after)),
    ...replicaProblems(before, after),
    ...sharedRanges(after),
  ]
}

/** Checks that a movement only advances to a permitted stage. */
function stageProblem(move: Move, after: RingRecord): string[] {
  const next = after.moves.find(({ id }) => id === move.id)?.stage ?? 'gone'
  const lawful = {
    prepare: ['prepare', 'read-new', 'gone'],
    'read-new': ['read-new', 'back', 'gone'],
    back: ['back', 'gone'],
  }
  return lawful[move.stage].includes(next) ? [] : [`a movement from ${move.stage} to ${next}`]
}

/** Describes the new replicas in a record to which no movement has streamed the range. */
function replicaProblems(before: RingRecord, after: RingRecord): string[] {
  const done = before.moves.filter(
    ({ id, stage }) => stage === 'read-new' && after.moves.every((move) => move.id !== id),
  )
  return before.keyspaces.flatMap((keyspace) => {
    const { name } = keyspace
    const then = after.keyspaces.find(
      (each) => getKeyspaceLabel(each) === getKeyspaceLabel(keyspace),
    )
    if (then === undefined) return []
    const copied = done.flatMap((move) =>
      computeMoveTransfers(before, move, keyspace).map(({ target }) => target.id),
    )
    const old = new Placement(getTokenRing(before), keyspace.replication)
    const changed = [...diffPlacements(old, new Placement(getTokenRing(after), then.replication))]
    return changed.flatMap(({ replicas: { oldReplicas, newReplicas } }) =>
      newReplicas
        .filter(({ id }) => oldReplicas.every((member) => member.id !== id) && !copied.includes(id))
        .map(({ id }) => `${id} is read from in ${name} without having streamed the range`),
    )
  })
}

/**
 * Describes ranges that are in two movements, by brute force: it compares all movements at all
 * tokens.
 */
function sharedRanges(record: RingRecord): string[] {
  if (record.moves.length < 2) return []
  return record.keyspaces.flatMap((keyspace) => {
    const pairs = record.moves.map((move) => getMovePlacements(record, move, keyspace))
    const tokens = pairs
      .flat()
      .flatMap(({ ring }) => Array.from({ length: ring.size }, (_, i) => ring.tokenAt(i)))
    const isShared = tokens.some((token) => {
      const moved = pairs.filter(([old, next]) => replicas(old, token) !== replicas(next, token))
      return moved.length > 1
    })
    return isShared ? [`two movements share a range of ${keyspace.name}`] : []
  })
}

function replicas(placement: Placement, token: Token): string {
  return placement
    .replicasOf(token)
    .map(({ id }) => id)
    .sort()
    .join()
}
