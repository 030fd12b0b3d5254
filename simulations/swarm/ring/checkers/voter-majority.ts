/**
 * Checks that no record costs the ring voters their live majority through deaths that were known
 * when it was proposed. Every other check excuses a ring without a quorum, whatever has cost it.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { digestHex, type RecordDigest } from '../../../../src/cluster/record/digest.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import { getRingVoters, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { majority } from './quorums.ts'
import type { RingCheckContext } from './ring-check-context.ts'

/** A death is known once a majority of the voters has shown the node as down for this long. */
const KNOWN_AFTER_MS: Millis = 15_000

export class VoterMajorityCheck {
  private readonly context: RingCheckContext
  /** When each record was first proposed; bounded by the ballots of the run. */
  private readonly proposedAt = new Map<RecordDigest, Millis>()

  constructor(context: RingCheckContext) {
    this.context = context
  }

  /** A record that the voters have accepted may have to be chosen much later, whoever has died. */
  recordProposal(value: Uint8Array): void {
    const digest = digestHex(value)
    if (!this.proposedAt.has(digest)) this.proposedAt.set(digest, this.context.now())
  }

  checkRecord(parent: RingRecord, { record, digest }: EncodedRecord): void {
    const { context } = this
    const before = listVoters(parent)
    const after = listVoters(record)
    if (before.join() === after.join()) return
    const knownBy = (this.proposedAt.get(digest) ?? context.now()) - KNOWN_AFTER_MS
    const dead = this.listKnownDeaths(before, knownBy)
    const hasMajority = (voters: readonly HostId[]): boolean =>
      voters.filter((hostId) => !dead.includes(hostId)).length >= majority(voters.length)
    if (hasMajority(after) || !hasMajority(before)) return
    context.reportClusterViolations('ring voters', [
      `epoch ${record.epoch} costs the voters their live majority`,
    ])
  }

  private listKnownDeaths(voters: readonly HostId[], knownBy: Millis): HostId[] {
    const hosts = this.context.hosts()
    const now = this.context.now()
    const reports = hosts.flatMap(({ hostId, node }) => {
      if (node === undefined || !voters.includes(hostId)) return []
      const limit = node.time(now) - (now - knownBy)
      const { members } = node.view(now)
      return members.filter(({ liveness, since }) => liveness === 'down' && since <= limit)
    })
    return hosts
      .filter(({ node }) => node === undefined)
      .map(({ hostId }) => hostId)
      .filter(
        (id) => reports.filter(({ hostId }) => hostId === id).length >= majority(voters.length),
      )
  }
}

function listVoters(record: RingRecord): HostId[] {
  return getRingVoters(record).map(({ hostId }) => hostId)
}
