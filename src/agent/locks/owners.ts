/** Who keeps a key, for a program that shares its work out by the ring. */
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

/** The order in which a program should try nodes: those that are up first, and of these the ones whose services are up. */
const LATER = { up: 0, suspect: 1, down: 2 }
/** The name of a keyspace that no record has: its rows have the usual copies, as where a program names none. */
const ANY = 'any'
const NOTHING = new Uint8Array()

/** Computed from one view of the members and one record, and kept until either changes: it takes a millisecond. */
interface Remembered {
  /** Of the view of the members. */
  readonly digest: number
  readonly record: EncodedRecord | undefined
  readonly ring: Ring
  readonly nodes: ReadonlyMap<HostId, ProgramNode>
  /** Nodes with a service that is not up. */
  readonly troubled: ReadonlySet<HostId>
  /** The replicas of each range where no keyspace is named. */
  readonly usual: Placement
}

export class Owners {
  private readonly node: Node
  private seen: Remembered | undefined

  constructor(node: Node) {
    this.node = node
  }

  /** The same object until something has changed. */
  get ring(): Ring {
    return this.look().ring
  }

  /** undefined where nobody of that host id is known. */
  endpoint(hostId: HostId): ProgramNode | undefined {
    return this.look().nodes.get(hostId)
  }

  /** The living first, else in the order of the ring. @throws {RangeError} for an unknown keyspace */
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

/** A keyspace of this name with the usual copies. @throws {RangeError} where no keyspace can be called so */
function usualIn(ring: Ring, name: string): Keyspace {
  const usual = keyspaceOf(ring, name, undefined)
  if (usual.kind === 'refused') throw new RangeError(usual.says)
  return usual.keyspace
}
