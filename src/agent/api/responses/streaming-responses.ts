/**
 * Converts a node's streaming and cleanup tasks to their JSON form in the API. The field names are
 * public: `move` is the ID of a range movement. `spares` are ranges that the node no longer owns.
 */
import type {
  RangeStreamTask,
  CleanupPermission,
  PendingStream,
} from '../../../cluster/ring-event.ts'
import { getNodeName } from '../../../cluster/record/record.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Range } from '../../../ring/range.ts'
import { formatToken } from '../../../ring/token.ts'
import type { ApiSources } from '../sources.ts'
import { findMemberStore } from '../../../reports/metadata/store-metadata.ts'

/** What is needed to describe the nodes that a task names. */
export type PeerSources = Pick<ApiSources, 'view' | 'record'>

export function toStreamingResponse({ move, epoch, tasks }: PendingStream, sources: PeerSources) {
  const peer = createPeerLookup(sources)
  return {
    move,
    epoch,
    tasks: tasks.map(
      ({ keyspace, range, source, others, quorums, share, refills }: RangeStreamTask) => ({
        keyspace,
        range: formatRangeBounds(range),
        share,
        source: source === null ? null : peer(source),
        others: others.map(peer),
        quorums,
        ...(refills && { refills }),
      }),
    ),
  }
}

export function toCleanupResponse(
  { epoch, spares, keyspaces, dropped }: CleanupPermission,
  sources: PeerSources,
) {
  const peer = createPeerLookup(sources)
  return {
    epoch,
    ranges: spares.map(({ keyspace, range, owners }) => ({
      keyspace,
      range: formatRangeBounds(range),
      owners: owners.map(peer),
    })),
    keyspaces,
    ...(dropped && { dropped }),
  }
}

/** Formats the token range (left, right] as decimal strings. */
export function formatRangeBounds({ left, right }: Range): readonly [string, string] {
  return [formatToken(left), formatToken(right)]
}

export function createPeerLookup(sources: PeerSources) {
  const members = new Map(sources.view().members.map((member) => [member.hostId, member]))
  const record = sources.record()?.record
  return (hostId: HostId) => {
    const member = members.get(hostId)
    const name = member?.name ?? (record === undefined ? hostId : getNodeName(record, hostId))
    const address = member?.address ?? null
    const store = member && findMemberStore(member)
    return { name, hostId, address, liveness: member?.liveness ?? 'down', ...(store && { store }) }
  }
}
