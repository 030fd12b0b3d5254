/**
 * Sends chosen records to other members: a push when a record is applied, and replies to members
 * that are behind. A push is never repeated: a member that misses it learns of the epoch by gossip,
 * and fetches the record.
 */
import type { Address } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import { NO_DIGEST, type RecordDigest } from '../../record/digest.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { RingRecord, RecordMember } from '../../record/record.ts'
import { findMoveParticipants } from '../streaming/acks.ts'
import { createDeltasAfter } from './delta-messages.ts'
import type { Learner } from './learner.ts'
import type { RecordLog } from '../state/log.ts'
import { usesMemberGroups, findRelay, getMemberGroup, listRelays } from '../state/member-groups.ts'
import type { RingDeps } from '../state/ring-deps.ts'

/** How many members a proposer sends a newly chosen record to, besides the relays. */
const MAX_BROADCAST_RECIPIENTS = 128

interface BroadcastContext extends RingDeps {
  readonly self: HostId
  readonly log: RecordLog
}

export class RecordDistributor {
  private readonly context: BroadcastContext
  private readonly learner: Learner
  /**
   * Set if this node was the first to learn that the next record is chosen, and must broadcast it.
   */
  private mustBroadcast = false

  constructor(context: BroadcastContext, learner: Learner) {
    this.context = context
    this.learner = learner
  }

  /**
   * Adopts a record that this node saw chosen. No other node knows that yet, so it is broadcast
   * once persisted.
   */
  learnChosenRecord(record: EncodedRecord): void {
    this.mustBroadcast = true
    this.learner.learnRecords([record], this.context.self)
  }

  /** Pushes a record that was just applied, if this node saw it chosen or is a relay. */
  pushRecord(applied: EncodedRecord, previous: EncodedRecord | undefined): void {
    const { context } = this
    if (this.mustBroadcast) broadcastChosenRecord(applied, context)
    this.mustBroadcast = false
    relayToGroup(applied, previous, context)
  }

  /** Sends the records that follow the given one to a node that is behind. */
  sendRecordsAfter(epoch: number, digest: RecordDigest, to: HostId, address: Address): void {
    const { log, outbox } = this.context
    if (log.current === undefined) return
    const body = createDeltasAfter(log, digest) ?? {
      kind: 'records',
      records: log.getRecordsAfter(epoch, digest).map(({ bytes }) => bytes),
    }
    outbox.send(to, body, address)
  }
}

/** Sends the current record to the members that need it first. Its proposer calls this. */
function broadcastChosenRecord(
  { record, bytes }: EncodedRecord,
  { self, outbox, peers, log }: BroadcastContext,
): void {
  const body = createDeltasAfter(log, record.parent) ?? { kind: 'records', records: [bytes] }
  for (const member of listRecipients(record, self, peers))
    outbox.send(member.hostId, body, peers.getLastKnownAddress(member))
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
function relayToGroup(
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
