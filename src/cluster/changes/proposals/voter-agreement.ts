/**
 * What gossip says about the ring voters: which are up, whether they agree, and whose turn it is to
 * propose. This only decides when to start a ballot. Safety does not depend on it.
 */
import { BUILD_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { ChangeRequest } from '../../change-request.ts'
import type { Peers } from '../state/peers.ts'
import { rankHash } from '../../plan/member-rank.ts'
import { BASE_FEATURE_LEVEL } from '../../record/features.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { majority, findRingMember, getRingVoters, type RingRecord } from '../../record/record.ts'
import { decodeBuild } from '../wire/build-metadata.ts'
import { hashRequestIds } from '../wire/ring-metadata.ts'

export interface QuorumStatus {
  /** The voters that are up. */
  readonly present: readonly HostId[]
  /** The size of a majority of all voters, including those that are down. */
  readonly needed: number
}

/** How far the voters agree on the record and the pending requests, according to gossip. */
export interface VoterAgreement extends QuorumStatus {
  /** How many present voters have the same record as this node. */
  readonly agreeing: number
  /** Present voters that have a different record or different pending requests. */
  readonly laggards: readonly HostId[]
  /** Summarizes the voters' states. A change restarts the debounce window. */
  readonly fingerprint: string
}

export function getQuorumStatus(record: RingRecord, self: HostId, peers: Peers): QuorumStatus {
  const voters = getRingVoters(record).map(({ hostId }) => hostId)
  const present = voters.filter((id) => id === self || peers.isPresent(id))
  return { present, needed: majority(voters.length) }
}

/**
 * Whether voters of the last release would reject every record that this build plans. Below the base
 * level they keep the ring's own rules, whereas this build first raises the level. Both releases may
 * support the same levels, so only the version tells them apart.
 */
export function isOutvotedByLastRelease(record: RingRecord, self: HostId, peers: Peers): boolean {
  if (record.features >= BASE_FEATURE_LEVEL) return false
  const findVersion = (hostId: HostId): string | undefined =>
    decodeBuild(peers.getPublishedValue(hostId, BUILD_METADATA_KEY))?.version
  const localVersion = findVersion(self)
  const voters = getRingVoters(record)
  const alike = voters.filter(
    ({ hostId }) => (findVersion(hostId) ?? localVersion) === localVersion,
  )
  return alike.length < majority(voters.length)
}

// ANCHOR: agreement
export function measureAgreement(
  { record, digest }: EncodedRecord,
  pending: readonly ChangeRequest[],
  self: HostId,
  peers: Peers,
): VoterAgreement {
  const requestsHash = hashRequestIds(pending)
  const localState = { epoch: record.epoch, digest, requestsHash }
  const { present, needed } = getQuorumStatus(record, self, peers)
  const states = present.map((hostId) => {
    const other = peers.get(hostId)?.ring ?? { epoch: 0, digest: '', requestsHash: 0 }
    return { ...(hostId === self ? localState : other), hostId }
  })
  const agreeing = states.filter((each) => each.digest === digest)
  const fullyAgreeing = agreeing.filter((each) => each.requestsHash === requestsHash)
  const summaries = states.map(
    ({ hostId, epoch, requestsHash: known }) => `${hostId} ${epoch} ${known}`,
  )
  return {
    present,
    needed,
    agreeing: agreeing.length,
    laggards: states.filter((each) => !fullyAgreeing.includes(each)).map(({ hostId }) => hostId),
    fingerprint: `${digest} ${requestsHash} ${summaries.join()}`,
  }
}
// ANCHOR_END: agreement

/**
 * Counts the present voters whose turn comes before this node's. The order depends on the record.
 */
export function countVotersAhead(
  { record, digest }: EncodedRecord,
  present: readonly HostId[],
  self: HostId,
  peers: Peers,
): number {
  const localRank = rankHash(self, digest)
  // A leaving ephemeral voter goes first, because it has only a second to leave.
  const isEphemeralLeaver = (hostId: HostId): boolean =>
    findRingMember(record, hostId)?.state === 'leaving' && peers.isEphemeral(hostId)
  return present.filter((id) => rankHash(id, digest) < localRank || isEphemeralLeaver(id)).length
}

/**
 * Rounds that gossip needs to reach this many members: the base-2 logarithm, rounded up, at least
 * 1.
 */
export function estimateGossipRounds(members: number): number {
  let rounds = 1
  for (let reached = 2; reached < members; reached *= 2) rounds++
  return rounds
}
