/**
 * Converts the tasks of an external store (streaming, cleanup and repair) to their JSON form in the
 * API.
 */
import type { CopyTask, Droppable, PendingCopy } from '../../cluster/ring-event.js'
import { nameIn } from '../../cluster/record/record.js'
import type { Order } from '../../rows/repair/store-replica.js'
import type { HostId } from '../../gossip/identity.js'
import type { Range } from '../../ring/range.js'
import { formatToken } from '../../ring/token.js'
import type { ApiSources } from './sources.js'

export function copyAnswer({ move, epoch, tasks }: PendingCopy, sources: ApiSources) {
  const peer = peersOf(sources)
  return {
    move,
    epoch,
    tasks: tasks.map(({ keyspace, range, source, others, quorums, share, refills }: CopyTask) => ({
      keyspace,
      range: bounds(range),
      share,
      source: source === null ? null : peer(source),
      others: others.map(peer),
      quorums,
      ...(refills && { refills }),
    })),
  }
}

export function dropAnswer({ epoch, spares, keyspaces }: Droppable, sources: ApiSources) {
  const peer = peersOf(sources)
  return {
    epoch,
    ranges: spares.map(({ keyspace, range, owners }) => ({
      keyspace,
      range: bounds(range),
      owners: owners.map(peer),
    })),
    keyspaces,
  }
}

export function orderAnswer(order: Order, sources: ApiSources) {
  const { epoch, keyspace, range } = order
  const part = { epoch, keyspace, range: bounds(range), upTo: new Date(order.upTo).toISOString() }
  if (order.kind === 'raise') return part
  return { round: order.round, ...part, replicas: order.replicas.map(peersOf(sources)) }
}

/** Formats the token range (left, right] as decimal strings. */
function bounds({ left, right }: Range): readonly [string, string] {
  return [formatToken(left), formatToken(right)]
}

function peersOf(sources: ApiSources) {
  const members = new Map(sources.view().members.map((member) => [member.hostId, member]))
  const record = sources.record()?.record
  return (hostId: HostId) => {
    const member = members.get(hostId)
    const name = member?.name ?? (record === undefined ? hostId : nameIn(record, hostId))
    const address = member?.address ?? null
    return { name, hostId, address, liveness: member?.liveness ?? 'down' }
  }
}
