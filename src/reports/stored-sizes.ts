/** The sizes of the keyspaces on disk, by node and in total, as the nodes gossip them. */
import { compareNatural } from '../base/text/natural-order.ts'
import { getMemberLoads, hashKeyspace } from '../cluster/changes/wire/load-metadata.ts'
import type { RingRecord } from '../cluster/record/record.ts'
import type { HostId } from '../gossip/identity.ts'
import type { MemberView } from '../gossip/view.ts'

type Members = readonly Pick<MemberView, 'hostId' | 'name' | 'facts'>[]

/** The API returns these fields as JSON. */
export interface NodeSizes {
  readonly name: string
  readonly hostId: HostId
  /** Null if the node reports no load. */
  readonly load: number | null
  /** The keyspaces whose size the node reports, largest first. */
  readonly keyspaces: readonly { readonly name: string; readonly bytes: number }[]
  /** The rest of the load. */
  readonly otherBytes: number | null
}

/** The API returns these fields as JSON. */
export interface KeyspaceSize {
  /** The sum over all replicas; null if no node reports the keyspace. */
  readonly bytes: number | null
  /** Set if the sum leaves out a node that does not report the keyspace. */
  readonly partial?: true
}

/** Lists the ring members that have tokens or report a load, sorted by name. */
export function listNodeSizes(members: Members, record: RingRecord): NodeSizes[] {
  const loads = getMemberLoads({ members })
  const nodeNames = new Map(members.map(({ hostId, name }) => [hostId, name]))
  const keyspaceNames = new Map(record.keyspaces.map((each) => [hashKeyspace(each), each.name]))
  return record.members
    .filter(({ hostId, tokens }) => tokens.length > 0 || loads.has(hostId))
    .map(({ hostId, name: joinedAs }) => {
      const load = loads.get(hostId)
      // A node may still report a keyspace that has been dropped.
      const keyspaces = [...(load?.keyspaces ?? [])].flatMap(([hash, bytes]) => {
        const name = keyspaceNames.get(hash)
        return name === undefined ? [] : { name, bytes }
      })
      const listedBytes = keyspaces.reduce((sum, { bytes }) => sum + bytes, 0)
      return {
        name: nodeNames.get(hostId) ?? joinedAs,
        hostId,
        load: load?.bytes ?? null,
        keyspaces,
        otherBytes: load === undefined ? null : Math.max(0, load.bytes - listedBytes),
      }
    })
    .sort((a, b) => compareNatural(a.name, b.name))
}

/** Returns a function that gives the size of a keyspace, by its name. */
export function sumKeyspaceSizes(nodes: readonly NodeSizes[]): (name: string) => KeyspaceSize {
  const sums = new Map<string, { readonly bytes: number; readonly nodeCount: number }>()
  for (const { name, bytes } of nodes.flatMap(({ keyspaces }) => keyspaces)) {
    const sum = sums.get(name) ?? { bytes: 0, nodeCount: 0 }
    sums.set(name, { bytes: sum.bytes + bytes, nodeCount: sum.nodeCount + 1 })
  }
  return (name) => {
    const sum = sums.get(name)
    if (sum === undefined) return { bytes: null }
    return { bytes: sum.bytes, ...(sum.nodeCount < nodes.length && { partial: true }) }
  }
}
