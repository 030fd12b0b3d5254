/**
 * Recovery from the permanent loss of a majority of the voters. No ballot can succeed any more, so
 * an operator names the survivors, and they continue with a record that starts a new cluster. Its
 * ID differs, so a lost node that returns cannot merge with it. Lost members stay in the ring,
 * without a vote, until their ranges have been re-replicated from the surviving replicas.
 */
import { manualStep } from '../../base/advice.js'
import { command, msg } from '../../base/message.js'
import { grouped } from '../../base/grouped.js'
import { encodeUtf8 } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import type { Member } from '../../ring/member.js'
import { placed, placeOf } from '../../ring/placement.js'
import { undo, withState } from '../plan/stages.js'
import { ringOf } from '../plan/layout.js'
import { seatedAnew } from '../plan/committee.js'
import { movement } from '../plan/membership.js'
import { refused, type Refusal } from '../plan/step.js'
import { digestHex } from '../record/digest.js'
import { encodeRecord, type EncodedRecord } from '../record/record-bytes.js'
import { clusterIdOf, listNames, majority, votersOf, type RingRecord } from '../record/record.js'
import { withReasons } from '../record/record-reasons.js'

type Recovery =
  | { readonly kind: 'recovered'; readonly sealed: EncodedRecord; readonly lost: readonly HostId[] }
  | Refusal

/** What a keyspace loses by a recovery, counted in ranges of the ring. */
export interface KeyspaceLoss {
  readonly keyspace: string
  readonly ranges: number
  /** Ranges with no surviving replica. */
  readonly gone: number
  /**
   * Ranges that have lost the majority of their replicas in some datacenter, and may lack recent
   * writes.
   */
  readonly thin: number
}

/** The ID of the re-replication movement is a prefix of the new cluster ID, of this length. */
const ID_DIGITS = 16

/**
 * Builds the record with which the survivors continue.
 * @param survivors host IDs; all other members are permanently removed
 */
export function recoverRing(held: EncodedRecord, survivors: readonly HostId[]): Recovery {
  const { record } = held
  const problem = problemWith(record, survivors)
  if (problem !== undefined) return problem
  const still = record.moves.reduce(undo, record)
  const lost = still.members
    .map(({ hostId }) => hostId)
    .filter((hostId) => !survivors.includes(hostId))
  const sealed = encodeRecord(recordWithout(still, held, lost))
  if (sealed !== undefined) return { kind: 'recovered', sealed, lost }
  return refused('the record would be too large', 'Report this as a bug')
}

function recordWithout(
  still: RingRecord,
  held: EncodedRecord,
  lost: readonly HostId[],
): RingRecord {
  const generation = still.generation + 1
  const epoch = still.epoch + 1
  const before = clusterIdOf(held.record, held.digest)
  const said = [before, held.digest, String(generation), ...lost].join(' ')
  const clusterId = digestHex(encodeUtf8(said))
  const id = clusterId.slice(0, ID_DIGITS)
  const left = withState(still, lost, 'lost')
  // Lost lock voters may still be running and granting locks among themselves, so the survivors
  // reset the lock state.
  const { record } = still.locks === null ? { record: left } : seatedAnew(left, epoch, held.digest)
  const recovered = {
    ...record,
    epoch,
    parent: held.digest,
    clusterId,
    generation,
    moves: [{ ...movement(still, id, 'remove', lost), loseData: true }],
    committee: still.committee.filter((hostId) => !lost.includes(hostId)),
    // Invalidate earlier requests, which the lost majority may have decided in records that are
    // lost too.
    horizon: epoch,
  }
  const reason = { code: 'cluster.recovered', lost: listNames(still, lost) } as const
  return withReasons(recovered, [{ outcome: 'done', reason }])
}

function problemWith(record: RingRecord, survivors: readonly HostId[]): Recovery | undefined {
  const owners = record.members.filter(({ tokens }) => tokens.length > 0)
  const there = owners.filter(({ hostId }) => survivors.includes(hostId))
  if (there.length === 0 || there.length < new Set(survivors).size) {
    const names = owners.map(({ name }) => name).join(', ')
    return refused('a survivor must be a member with tokens', `Choose from ${names}.`)
  }
  const voters = votersOf(record)
  const left = voters.filter(({ hostId }) => survivors.includes(hostId)).length
  if (left < majority(voters.length)) return undefined
  return refused(
    `${left} of ${voters.length} voters survive, and ${majority(voters.length)} form a quorum, so no recovery is needed`,
    manualStep(msg`Start them, then run ${command('doctor')} for advice on the others. If it reports
      some of them as voter.mute, their disks are stale: name only the most recent node as the
      survivor.`),
  )
}

/** Returns what each keyspace loses if the members in `lost` are removed. */
export function givenUp(record: RingRecord, lost: readonly HostId[]): KeyspaceLoss[] {
  const ring = ringOf(record)
  const leftOf = (replicas: readonly Member[]): number =>
    replicas.filter(({ id }) => !lost.includes(id)).length
  return record.keyspaces.map(({ name, replication }) => {
    const placement = placed(ring, replication)
    let [gone, thin] = [0, 0]
    for (let i = 0; i < ring.size; i++) {
      const replicas = placement.replicasAt(i)
      const places = [...grouped(replicas, (member) => placeOf(member, replication).dc).values()]
      if (leftOf(replicas) === 0) gone++
      else if (places.some((group) => leftOf(group) < majority(group.length))) thin++
    }
    return { keyspace: name, ranges: ring.size, gone, thin }
  })
}

/**
 * Returns why a node whose current record is `own` must not adopt a record recovered on another
 * node, or undefined if it may.
 */
export function mayAdopt(
  own: EncodedRecord,
  { record, digest }: EncodedRecord,
  self: HostId,
): Refusal | undefined {
  const again = 'Recover on the node with the highest epoch, and use its record.'
  if (own.digest === digest)
    return refused('this node already has that record', 'Start the survivors once all have it.')
  // A recovery made on a node with too low an epoch may be redone, as long as the recovered ring
  // has decided nothing.
  const isRedone = record.generation === own.record.generation && isMadeByRecovery(own.record)
  if (!isRedone && record.generation !== own.record.generation + 1)
    return refused(
      `this node is at recovery generation ${own.record.generation}, but the record is at ${record.generation}`,
      again,
    )
  if (own.record.epoch >= record.epoch)
    return refused(`this node is already at epoch ${own.record.epoch}`, again)
  const member = record.members.find(({ hostId }) => hostId === self)
  if (member !== undefined && member.state !== 'lost') return undefined
  return refused("this node is not among the record's survivors", { do: 'join' })
}

/** Whether this record was produced directly by a recovery; see `recordWithout`. */
function isMadeByRecovery({ epoch, horizon, members }: RingRecord): boolean {
  return horizon === epoch && members.some(({ state }) => state === 'lost')
}
