/**
 * Pushes a newly applied record to other members. A push is never repeated: a member that misses it
 * learns of the epoch by gossip, and fetches the record.
 */
import type { RingDeps } from './ring-deps.js'
import type { HostId } from '../../gossip/identity.js'
import type { Peers } from '../peers.js'
import { NO_DIGEST } from '../record/digest.js'
import type { EncodedRecord } from '../record/record-codec.js'
import type { RecordMember, RingRecord } from '../record/record.js'
import { findMoveParticipants } from './acks.js'
import { createDeltasAfter } from './delta-messages.js'
import type { RecordLog } from './log.js'
import { findRelay, getMemberGroup, listRelays, usesMemberGroups } from './member-groups.js'

/** How many members a proposer sends a newly chosen record to, besides the relays. */
const MAX_BROADCAST_RECIPIENTS = 128

interface BroadcastContext extends RingDeps {
  readonly self: HostId
  readonly log: RecordLog
}

/** Sends the current record to the members that need it first. Its proposer calls this. */
export function broadcastChosenRecord(
  { record, bytes }: EncodedRecord,
  { self, outbox, peers, log }: BroadcastContext,
): void {
  const body = createDeltasAfter(log, record.parent) ?? { kind: 'records', records: [bytes] }
  for (const { hostId, address } of listRecipients(record, self, peers))
    outbox.send(hostId, body, address)
}

/** The voters and the members involved in a movement come first. */
function listRecipients(record: RingRecord, self: HostId, peers: Peers): readonly RecordMember[] {
  const participants = findMoveParticipants(record)
  const others = record.members.filter(({ hostId }) => hostId !== self)
  const urgent = others.filter(({ hostId }) => participants.has(hostId))
  if (!usesMemberGroups(record)) {
    const rest = others.filter(({ hostId }) => !participants.has(hostId))
    return [...urgent, ...rest].slice(0, MAX_BROADCAST_RECIPIENTS)
  }
  const relayIds = new Set(listRelays(record, peers))
  const relays = others.filter(({ hostId }) => relayIds.has(hostId))
  return [...new Set([...urgent.slice(0, MAX_BROADCAST_RECIPIENTS), ...relays])]
}

/**
 * If this node is a relay, sends the records that it has just applied to its group.
 * @param previous the record that this node had before
 */
export function relayToGroup(
  { record, digest }: EncodedRecord,
  previous: EncodedRecord | undefined,
  { self, outbox, peers, log }: BroadcastContext,
): void {
  if (!usesMemberGroups(record) || findRelay(record, self, peers) !== self) return
  // A recovery spreads its own record. Members that lack it would report this node as foreign.
  if (previous !== undefined && previous.record.generation !== record.generation) return
  // Without deltas, the header alone makes the members that are behind fetch the record.
  const body = createDeltasAfter(log, previous?.digest ?? NO_DIGEST) ?? {
    kind: 'recordDeltas',
    base: digest,
    deltas: [],
  }
  for (const { hostId } of getMemberGroup(record, self))
    if (hostId !== self && peers.isPresent(hostId)) outbox.send(hostId, body)
}
