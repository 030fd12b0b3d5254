/**
 * An external store's view of the ring, derived only from the last response to `GET /v1/ranges`.
 * The rules for such stores are in docs/own-data.md.
 */
import { assertDefined } from '../../../../src/base/assert.js'
import type {
  ReplicaSet,
  ReplicaPlan,
  RowLocation,
} from '../../../../src/cluster/plan/replica-plan.js'
import type { RingReader } from '../../../../src/features/kv/core/requests/coordinator.js'
import type { EpochFenceDecision } from '../../../../src/features/kv/core/requests/epoch-fence.js'
import { decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import type { RingAccess } from '../../../../src/features/kv/core/requests/replica.js'
import {
  getCommandKey,
  type ReplicaRowRequest,
} from '../../../../src/features/kv/core/requests/request.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import type { KeyspaceRanges } from '../../../../src/reports/ranges.js'
import type { ServedRange } from '../../../../src/reports/served-ranges.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { Member } from '../../../../src/ring/member.js'
import { rangeContains, type Range } from '../../../../src/ring/range.js'
import { networkTopologyStrategy, simpleStrategy } from '../../../../src/ring/replication.js'
import { parseToken } from '../../../../src/ring/token.js'

/** Of a real record, a store learns only the epoch, the feature level and its keyspace. */
const EMPTY_RECORD: RingRecord = {
  epoch: 0,
  parent: '',
  clusterId: '',
  generation: 0,
  attempt: 0,
  features: 0,
  members: [],
  banned: [],
  moves: [],
  keyspaces: [],
  config: [],
  committee: [],
  locks: null,
  settled: [],
  horizon: 0,
  why: [],
}

/** The response to `GET /v1/ranges`, with the feature level from `GET /v1/cluster`. */
export interface SimulatedRangesResponse {
  readonly ranges: KeyspaceRanges
  readonly features: number
}

interface RingSegment extends ReplicaPlan {
  readonly range: Range
  readonly since: number
}

export class StoreRing implements RingReader, RingAccess {
  readonly self: HostId
  /** Always empty, and so bounded, because a store retains no earlier records. */
  readonly history: readonly RingRecord[] = []
  /**
   * Whether the agent has confirmed that the store may serve. Until then the store responds to no
   * request.
   */
  trusted = false
  record: RingRecord | undefined
  private readonly liveness: Pick<RingReader, 'dc' | 'isPresent'>
  /** The label of the keyspace; '' before there is one. */
  private keyspace = ''
  /** Bounded by the tokens of the ring. */
  private segments: readonly RingSegment[] = []

  /** @param liveness which nodes are up, as in `GET /v1/status` */
  constructor(self: HostId, liveness: Pick<RingReader, 'dc' | 'isPresent'>) {
    this.self = self
    this.liveness = liveness
  }

  get dc(): string {
    return this.liveness.dc
  }

  get epoch(): number {
    return this.record?.epoch ?? 0
  }

  isPresent(hostId: HostId): boolean {
    return this.liveness.isPresent(hostId)
  }

  /** Adopts the view of a store that outlived its agent. */
  restoreFrom({ keyspace, segments, record, trusted }: StoreRing): void {
    this.keyspace = keyspace
    this.segments = segments
    this.record = record
    this.trusted = trusted
  }

  /**
   * Applies a response from the agent if it has a newer epoch.
   * @returns whether it was applied
   */
  update({ ranges, features }: SimulatedRangesResponse): boolean {
    const { epoch, label, keyspace: name } = ranges
    if (epoch === null || epoch <= this.epoch) return false
    this.keyspace = label ?? ''
    this.segments = toSegments(ranges)
    const [segment] = this.segments
    const replication = segment?.reads.replication ?? simpleStrategy(1)
    const born = Number(this.keyspace.split('@')[1])
    const keyspaces = label === null ? [] : [{ name, replication, born }]
    this.record = { ...EMPTY_RECORD, epoch, features, keyspaces }
    return true
  }

  placesOf(location: RowLocation): ReplicaPlan | undefined {
    return this.findSegment(location)
  }

  /** Decides how the store handles a request. */
  rule({ epoch, to, ask }: ReplicaRowRequest): EpochFenceDecision {
    if (to !== this.self) return { kind: 'refuse', why: `it is meant for ${to}` }
    if (epoch > this.epoch) return { kind: 'behind' }
    const location = decodeRowLocation(getCommandKey(ask))
    const segment = location && this.findSegment(location)
    if (segment === undefined) return { kind: 'refuse', why: 'it knows no such keyspace' }
    if (epoch < segment.since) return { kind: 'stale', epoch: this.epoch }
    const replicaSets = ask.kind === 'read' ? [segment.reads] : segment.writes
    return replicaSets.some(({ members }) => members.some(({ id }) => id === this.self))
      ? { kind: 'serve' }
      : { kind: 'refuse', why: `this node does not keep the key at epoch ${this.epoch}` }
  }

  private findSegment({ keyspace, token }: RowLocation): RingSegment | undefined {
    if (keyspace !== this.keyspace) return undefined
    return this.segments.find(({ range }) => rangeContains(range, token))
  }
}

function toSegments({ served, writers, replication }: KeyspaceRanges): RingSegment[] {
  const members = new Map(writers.map(({ hostId: id, dc, rack }) => [id, { id, dc, rack }]))
  const memberOf = (hostId: HostId): Member => assertDefined(members.get(hostId), 'a writer')
  const dcs = [...new Set(writers.map(({ dc }) => dc))]
  // The replication factor is irrelevant here, because the replica sets are explicit.
  const strategy = replication.startsWith('Simple')
    ? simpleStrategy(1)
    : networkTopologyStrategy(Object.fromEntries(dcs.map((dc) => [dc, 1])))
  const toReplicaSet = (set: readonly HostId[]): ReplicaSet => ({
    members: set.map(memberOf),
    replication: strategy,
  })
  return served.map(({ range: [left, right], writes, reads, since }: ServedRange): RingSegment => {
    const sets = writes.map(toReplicaSet)
    const read = sets.find((_, i) => writes[i]?.join() === reads.join())
    const range = { left: requireToken(left), right: requireToken(right) }
    return { range, writes: sets, reads: assertDefined(read, 'a set that is read from'), since }
  })
}

function requireToken(text: string) {
  return assertDefined(parseToken(text), 'a token')
}
