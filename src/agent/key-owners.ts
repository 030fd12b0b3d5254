/** Finds the nodes that own a key, for applications that partition their work by the ring. */
import { getOrCompute, memoize } from '../base/collections/cache.ts'
import { findClosestName } from '../base/text/closest-name.ts'
import { findKeyspace, parseKeyspace, type Keyspace } from '../cluster/keyspace.ts'
import { getTokenRing } from '../cluster/plan/layout.ts'
import type { Node } from '../node/node.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import type { RingRecord } from '../cluster/record/record.ts'
import { listNodeStatuses } from '../reports/cluster-description.ts'
import { toEndpoint, type Endpoint } from '../reports/endpoints.ts'
import type { HostId } from '../gossip/identity.ts'
import { getPlacement } from '../ring/placement.ts'
import type { Ring } from '../ring/ring.ts'
import { tokenOf } from '../ring/token.ts'
import { monotonic } from './system/clock.ts'

/** A node, together with the application instance that embeds its agent. */
export interface ProgramNode extends Endpoint {
  /** The application's HTTP URL. Absent if it has published none or is not running. */
  readonly url?: string
}

/**
 * The order in which an application should try nodes. Within each liveness state, nodes whose
 * services are all up come first.
 */
const LIVENESS_RANK = { up: 0, suspect: 1, down: 2 }
/**
 * Placeholder keyspace name for computing the default replication, used if the application names no
 * keyspace.
 */
const DEFAULT_KEYSPACE_PLACEHOLDER = 'any'

/** After that many lookups of nodes that were not cached, it is cheaper to describe all at once. */
const MAX_MISSES = 4

const getDefaultPlacement = memoize((ring: Ring) =>
  getPlacement(ring, createDefaultKeyspace(ring, DEFAULT_KEYSPACE_PLACEHOLDER).replication),
)

interface RankedNode {
  readonly node: ProgramNode
  readonly rank: number
}

/**
 * Data derived from one membership view and one ring record, and cached until either changes. In a
 * large cluster, some metadata changes all the time, so a node is described only when it is needed.
 */
interface OwnershipCache {
  /** The digest of the membership view. */
  readonly digest: number
  readonly record: EncodedRecord | undefined
  readonly namedRecord: RingRecord | undefined
  readonly ring: Ring
  readonly nodes: Map<HostId, RankedNode>
  misses: number
  /** Set once `nodes` is complete. */
  all?: readonly ProgramNode[]
}

export class KeyOwners {
  private readonly node: Node
  readonly getUrl: (hostId: HostId) => string | undefined
  private cache: OwnershipCache | undefined

  /** @param getUrl returns the URL that a member's application has published */
  constructor(node: Node, getUrl: KeyOwners['getUrl']) {
    this.node = node
    this.getUrl = getUrl
  }

  /** The current ring. Returns the same object until the membership or the ring record changes. */
  get ring(): Ring {
    return this.refreshCache().ring
  }

  listNodes(): ProgramNode[] {
    return [...this.describeAll(this.refreshCache())]
  }

  /** Returns the node with this host ID, or undefined if it is unknown. */
  findNode(hostId: HostId): ProgramNode | undefined {
    return this.findRanked(this.refreshCache(), [hostId])[0]?.node
  }

  /**
   * Returns the replicas of a key: live nodes first, otherwise in ring order.
   * @throws {RangeError} for an unknown keyspace
   */
  findOwners(key: string | Uint8Array, keyspace?: string): readonly ProgramNode[] {
    const cache = this.refreshCache()
    const { ring } = cache
    const placement =
      keyspace === undefined
        ? getDefaultPlacement(ring)
        : getPlacement(ring, this.resolveKeyspace(ring, keyspace).replication)
    const hostIds = placement.replicasOf(tokenOf(key)).map(({ id }) => id)
    return this.findRanked(cache, hostIds)
      .sort((a, b) => a.rank - b.rank)
      .map(({ node }) => node)
  }

  private refreshCache(): OwnershipCache {
    const { record, table } = this.node
    const { digest } = table
    if (this.cache?.digest === digest && this.cache.record === record) return this.cache
    const ring = record ? getTokenRing(record.record) : this.node.ring(monotonic())
    const namedRecord = this.node.namedRecord?.record
    return (this.cache = { digest, record, namedRecord, ring, nodes: new Map(), misses: 0 })
  }

  /** Leaves out the hosts that are unknown. */
  private findRanked(cache: OwnershipCache, hostIds: readonly HostId[]): RankedNode[] {
    if (cache.all === undefined && !hostIds.every((hostId) => cache.nodes.has(hostId))) {
      if (cache.misses++ < MAX_MISSES) this.describe(cache, hostIds)
      else this.describeAll(cache)
    }
    return hostIds.map((hostId) => cache.nodes.get(hostId)).filter((each) => each !== undefined)
  }

  private describeAll(cache: OwnershipCache): readonly ProgramNode[] {
    return (cache.all ??= this.describe(cache).map(({ node }) => node))
  }

  /** Describes some nodes, or all, and adds them to the cache. */
  private describe(
    { nodes, namedRecord: record }: OwnershipCache,
    only?: readonly HostId[],
  ): RankedNode[] {
    const awaitsRecord = record === undefined && this.node.lazyRingView().awaitsRecord
    const view = this.node.view(monotonic(), only)
    return listNodeStatuses(view, record, awaitsRecord, only).map((status) =>
      getOrCompute(nodes, status.hostId, (hostId) => {
        const url = this.getUrl(hostId) ?? ''
        const isHealthy = (status.services ?? []).every(({ state }) => state === 'up')
        return {
          node: { ...toEndpoint(status), ...(url !== '' && { url }) },
          rank: LIVENESS_RANK[status.liveness] + (isHealthy ? 0 : 0.5),
        }
      }),
    )
  }

  private resolveKeyspace(ring: Ring, name: string): Keyspace {
    const { record } = this.node.record ?? {}
    const keyspace = record && findKeyspace(record, name)
    if (keyspace !== undefined) return keyspace
    const names = record?.keyspaces.map((each) => each.name) ?? []
    if (names.length > 0) {
      const closest = findClosestName(name, names)
      const hint =
        closest === undefined ? `the keyspaces are ${names.join(', ')}` : `did you mean ${closest}?`
      throw new RangeError(`unknown keyspace ${JSON.stringify(name)}: ${hint}`)
    }
    return createDefaultKeyspace(ring, name)
  }
}

/**
 * Creates a keyspace with the default replication.
 * @throws {RangeError} if the name is not a valid keyspace name
 */
function createDefaultKeyspace(ring: Ring, name: string): Keyspace {
  const parsed = parseKeyspace(ring, name, undefined)
  if (parsed.kind === 'refused') throw new RangeError(parsed.says)
  return parsed.keyspace
}
