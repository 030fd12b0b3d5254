/**
 * What gossip has told one agent about the pending requests. It is the evidence for the steps of a
 * ring change that precede the vote. No decision depends on it.
 */
import { formatChangeLabel, type ChangeRequest } from '../cluster/change-request.ts'
import { decodeRingState, hashRequestIds } from '../cluster/changes/wire/ring-metadata.ts'
import { findNamedNode, getRingVoters, type RingRecord } from '../cluster/record/record.ts'
import type { HostId } from '../gossip/identity.ts'

/** Returns what a member gossips under `RING_METADATA_KEY`, unless it is down. */
type RingMetadataLookup = (hostId: HostId) => Uint8Array | null | undefined

/** The API returns these fields. */
export interface KnownRequests {
  /** `by` names the request's author, if that is a member of the ring. */
  readonly requests: readonly { readonly id: string; readonly what: string; readonly by?: string }[]
  /** How many ring voters are up, and gossip the same epoch and pending requests as this agent has. */
  readonly views: { readonly agreeing: number; readonly voters: number }
}

export function describeKnownRequests(
  record: RingRecord,
  pending: readonly ChangeRequest[],
  getRingMetadata: RingMetadataLookup,
): KnownRequests {
  const requests = pending.map(({ id, change, author }) => {
    const by = findNamedNode(record, author)?.name
    return { id, what: formatChangeLabel(change, record), ...(by !== undefined && { by }) }
  })
  return { requests, views: countAgreeingViews(record, pending, getRingMetadata) }
}

export function countAgreeingViews(
  record: RingRecord,
  pending: readonly ChangeRequest[],
  getRingMetadata: RingMetadataLookup,
): KnownRequests['views'] {
  const voters = getRingVoters(record)
  const hash = hashRequestIds(pending)
  const agreeing = voters
    .map(({ hostId }) => decodeRingState(getRingMetadata(hostId) ?? null))
    .filter((state) => state?.epoch === record.epoch && state.requestsHash === hash)
  return { agreeing: agreeing.length, voters: voters.length }
}
