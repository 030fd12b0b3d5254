/** Finds the nodes that own a key, for applications that partition their work by the ring. */
import { nearest } from '../../base/nearest.js'
import { encodeUtf8 } from '../../base/utf8.js'
import { keyspaceIn, keyspaceOf, type Keyspace } from '../../cluster/keyspace.js'
import type { Node } from '../../cluster/node.js'
import type { EncodedRecord } from '../../cluster/record/record-bytes.js'
import { endpointOf } from '../../cluster/reports/endpoints.js'
import type { HostId } from '../../gossip/identity.js'
import { placed, type Placement } from '../../ring/placement.js'
import type { Ring } from '../../ring/ring.js'
import { described } from '../../base/described.js'
import { mistaken } from '../../client/mistaken.js'
import { tokenOf } from '../../ring/token.js'
import { monotonic } from '../system/clock.js'
import { PROGRAM_FACT, readProgram } from '../programs/channel-bytes.js'
import type { ProgramNode } from '../programs/channels.js'

/**
 * The order in which an application should try nodes. Within each liveness state, nodes whose
 * services are all up come first.
 */
const LATER = { up: 0, suspect: 1, down: 2 }
/**
 * Placeholder keyspace name for computing the default replication, used if the application names no
 * keyspace.
 */
const ANY = 'any'
const NOTHING = new Uint8Array()

/**
 * Data derived from one membership view and one ring record. Cached until either changes, because
 * computing it takes a millisecond.
 */
interface Remembered {
  /** The digest of the membership view. */
  readonly digest: number
  readonly record: EncodedRecord | undefined
  readonly ring: Ring
  readonly nodes: ReadonlyMap<HostId, ProgramNode>
  /** Nodes with a service that is not up. */
  readonly troubled: ReadonlySet<HostId>
  /** The replicas of each range under the default replication. */
  readonly usual: Placement
}

export class Owners {
  private readonly node: Node
  private seen: Remembered | undefined

  constructor(node: Node) {
    this.node = node
  }

  /** The current ring. Returns the same object until the membership or the ring record changes. */
  get ring(): Ring {
    return this.look().ring
  }

  /** Returns the node with this host ID, or undefined if it is unknown. */
  endpoint(hostId: HostId): ProgramNode | undefined {
    return this.look().nodes.get(hostId)
  }

  /**
   * Returns the replicas of a key: live nodes first, otherwise in ring order.
   * @throws {RangeError} for an unknown keyspace
   */
  of(key: string | Uint8Array, name?: string): readonly ProgramNode[] {
    if (typeof key.length !== 'number')
      mistaken(
        'key',
        `A key must be a string or a Uint8Array, not ${described(key)}. All such keys map to the same owner.`,
      )
    const { ring, nodes, usual, troubled } = this.look()
    const rank = ({ hostId, liveness }: ProgramNode): number =>
      LATER[liveness] + (troubled.has(hostId) ? 0.5 : 0)
    const placement = name === undefined ? usual : placed(ring, this.named(ring, name).replication)
    return placement
      .replicasOf(tokenOf(typeof key === 'string' ? encodeUtf8(key) : key))
      .flatMap(({ id }) => nodes.get(id) ?? [])
      .sort((a, b) => rank(a) - rank(b))
  }

  private look(): Remembered {
    const { record, table } = this.node
    const { digest } = table
    if (this.seen?.digest === digest && this.seen.record === record) return this.seen
    const now = monotonic()
    const programs = this.node.said(PROGRAM_FACT)
    const all = this.node.status(now).nodes
    const nodes = all.map((node) => {
      const { url = '' } = readProgram(programs.get(node.hostId) ?? NOTHING) ?? {}
      return [node.hostId, url === '' ? endpointOf(node) : { ...endpointOf(node), url }] as const
    })
    const ring = this.node.ring(now)
    const usual = placed(ring, usualIn(ring, ANY).replication)
    const fails = all.filter(({ services = [] }) => services.some(({ state }) => state !== 'up'))
    const troubled = new Set(fails.map(({ hostId }) => hostId))
    return (this.seen = { digest, record, ring, nodes: new Map(nodes), troubled, usual })
  }

  private named(ring: Ring, name: string): Keyspace {
    const { record } = this.node.record ?? {}
    const found = record && keyspaceIn(record, name)
    if (found !== undefined) return found
    const names = record?.keyspaces.map((each) => each.name) ?? []
    if (names.length > 0) {
      const near = nearest(name, names)
      const meant =
        near === undefined ? `the keyspaces are ${names.join(', ')}` : `did you mean ${near}?`
      throw new RangeError(`unknown keyspace ${JSON.stringify(name)}: ${meant}`)
    }
    return usualIn(ring, name)
  }
}

/**
 * Creates a keyspace with the default replication.
 * @throws {RangeError} if the name is not a valid keyspace name
 */
function usualIn(ring: Ring, name: string): Keyspace {
  const usual = keyspaceOf(ring, name, undefined)
  if (usual.kind === 'refused') throw new RangeError(usual.says)
  return usual.keyspace
}
