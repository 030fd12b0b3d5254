/** Detects that a ring of ephemeral nodes has lost its majority for good. */
import { NEVER } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import { majority, findRingMember, getRingVoters, type RecordMember } from '../../record/record.ts'
import type { RuleContext } from './rule-inputs.ts'

/**
 * Whether an ephemeral node should abandon its ring, which has no majority of present voters. It
 * should if most voters were ephemeral too and are gone, so that the ring can never change again.
 *
 * Dead voters cannot be told from partitioned ones. A member therefore also requires another ring
 * to join, or enough new nodes to bootstrap one, as evidence that they were started deliberately.
 * A node that is only waiting to join has nothing to lose, and abandons the ring without that
 * evidence.
 *
 * @param expect how many nodes bootstrap a ring together; 0 for a node that only joins
 */
export function shouldAbandonRing(
  { record, hasForeignRing, now }: RuleContext,
  self: HostId,
  peers: Peers,
  expect: number,
): boolean {
  const voters = getRingVoters(record)
  const needed = majority(voters.length)
  const isGone = ({ hostId }: RecordMember): boolean =>
    (peers.getEphemeralDeadline(hostId) ?? NEVER) <= now
  const gone = voters.filter(isGone).length
  if (voters.length - gone >= needed) return false
  // A durable member preserves the ring, and new nodes must wait for it.
  const presentMembers = record.members.filter(
    ({ hostId }) => hostId === self || peers.isPresent(hostId),
  )
  if (presentMembers.some(({ hostId }) => !peers.isEphemeral(hostId))) return false
  if (hasForeignRing || findRingMember(record, self) === undefined) return true
  const waitingNodes = [...peers.getBootstrapCandidates().values()].filter(
    (each) => peers.isPresent(each.hostId) && each.bootstrapOffer?.expect === expect,
  )
  // A single new node may just be the next step of a rolling deployment. Subtract one, because a
  // lost voter may have been such a surplus instance.
  const replacing = Math.min(expect, gone - 1)
  return expect > 0 && waitingNodes.length >= Math.max(1, replacing, expect - presentMembers.length)
}
