/** Finds the nodes that own a key, for applications that partition their work by the ring. */
import { findClosestName } from '../base/closest-name.js'
import { findKeyspace, parseKeyspace, type Keyspace } from '../cluster/keyspace.js'
import type { Node } from '../node/node.js'
import type { EncodedRecord } from '../cluster/record/record-codec.js'
import { toEndpoint, type Endpoint } from '../reports/endpoints.js'
import type { HostId } from '../gossip/identity.js'
import { getPlacement, type Placement } from '../ring/placement.js'
import type { Ring } from '../ring/ring.js'
import { tokenOf } from '../ring/token.js'
import { monotonic } from './system/clock.js'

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

/**
 * Data derived from one membership view and one ring record. Cached until either changes, because
 * computing it takes a millisecond.
 */
interface OwnershipCache {
  /** The digest of the membership view. */
  readonly digest: number
  readonly record: EncodedRecord | undefined
  readonly ring: Ring
  readonly nodes: ReadonlyMap<HostId, ProgramNode>
  /** Nodes with a service that is not up. */
  readonly unhealthy: ReadonlySet<HostId>
  /** The replicas of each range under the default replication. */
  readonly defaultPlacement: Placement
}

export class KeyOwners {
  private readonly node: Node
  private readonly getUrls: () => ReadonlyMap<HostId, string> | undefined
  private cache: OwnershipCache | undefined

  /** @param getUrls returns the URLs that the members' applications have published */
  constructor(node: Node, getUrls: KeyOwners['getUrls']) {
    this.node = node
    this.getUrls = getUrls
  }

  /** The current ring. Returns the same object until the membership or the ring record changes. */
  get ring(): Ring {
    return this.refreshCache().ring
  }

  listNodes(): ProgramNode[] {
    return [...this.refreshCache().nodes.values()]
  }

  /** Returns the node with this host ID, or undefined if it is unknown. */
  findNode(hostId: HostId): ProgramNode | undefined {
    return this.refreshCache().nodes.get(hostId)
  }

  /**
   * Returns the replicas of a key: live nodes first, otherwise in ring order.
   * @throws {RangeError} for an unknown keyspace
   */
  findOwners(key: string | Uint8Array, keyspace?: string): readonly ProgramNode[] {
    const { ring, nodes, defaultPlacement, unhealthy } = this.refreshCache()
    const rank = ({ hostId, liveness }: ProgramNode): number =>
      LIVENESS_RANK[liveness] + (unhealthy.has(hostId) ? 0.5 : 0)
    const placement =
      keyspace === undefined
        ? defaultPlacement
        : getPlacement(ring, this.resolveKeyspace(ring, keyspace).replication)
    return placement
      .replicasOf(tokenOf(key))
      .flatMap(({ id }) => nodes.get(id) ?? [])
      .sort((a, b) => rank(a) - rank(b))
  }

  private refreshCache(): OwnershipCache {
    const { record, table } = this.node
    const { digest } = table
    if (this.cache?.digest === digest && this.cache.record === record) return this.cache
    const now = monotonic()
    const urls = this.getUrls()
    const statuses = this.node.status(now).nodes
    const nodes = statuses.map((node) => {
      const url = urls?.get(node.hostId) ?? ''
      return [node.hostId, url === '' ? toEndpoint(node) : { ...toEndpoint(node), url }] as const
    })
    const ring = this.node.ring(now)
    const defaultPlacement = getPlacement(
      ring,
      createDefaultKeyspace(ring, DEFAULT_KEYSPACE_PLACEHOLDER).replication,
    )
    const unhealthyNodes = statuses.filter(({ services = [] }) =>
      services.some(({ state }) => state !== 'up'),
    )
    const unhealthy = new Set(unhealthyNodes.map(({ hostId }) => hostId))
    return (this.cache = {
      digest,
      record,
      ring,
      nodes: new Map(nodes),
      unhealthy,
      defaultPlacement,
    })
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
