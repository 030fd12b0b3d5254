/** Derives a member's status from a view, and finds the members that a user refers to. */
import { matchesAddress, splitAddress } from '../base/address.ts'
import type { HostId } from './identity.ts'
import type { MemberView } from './view.ts'

/** A member is up, suspected or down until it departs in one of three ways. */
export type MemberStatus = 'up' | 'suspect' | 'down' | 'left' | 'removed' | 'replaced'

type StatusFields = Pick<MemberView, 'liveness' | 'gone'>

/** Distinguishes a departed member from one that has failed. The liveness of both is `down`. */
export function getMemberStatus({ liveness, gone }: StatusFields): MemberStatus {
  return gone ?? liveness
}

/** Whether a member counts as running. A suspected member does, until it is declared down. */
export function isLiveMember(member: StatusFields): boolean {
  switch (getMemberStatus(member)) {
    case 'up':
    case 'suspect':
      return true
    case 'down':
    case 'left':
    case 'removed':
    case 'replaced':
      return false
  }
}

/** A node as gossip, the ring record or a lock describes it. */
export interface NodeIdentifiers extends Partial<Pick<MemberView, 'address' | 'gone'>> {
  readonly hostId: HostId
  readonly name: string
  /** A ring member that stopped gracefully has left gossip, but is still part of the cluster. */
  readonly isRingMember?: boolean
  /** Whether it is down and never returns under its host ID, like a dead application host. */
  readonly isPastInstance?: boolean
}

/**
 * Returns the nodes that a user may mean by a host ID, a name, or an address with or without its
 * port. Only host IDs are unique. Nodes that have left the cluster, and past instances, match
 * only if no other does.
 */
export function findMatchingNodes<N extends NodeIdentifiers>(
  nodes: readonly N[],
  reference: string,
): readonly N[] {
  const byId = nodes.filter(({ hostId }) => hostId === reference.toLowerCase())
  if (byId.length > 0) return byId
  const hasName = ({ name }: N): boolean => name === reference
  const hasAddress = ({ address = '' }: N): boolean => matchesAddress(address, reference)
  // A node that is named after its own IP address is not confused with others on its host.
  const isNamedAfterHost =
    splitAddress(reference) === undefined && nodes.some((node) => hasName(node) && hasAddress(node))
  const matches = nodes.filter((node) => hasName(node) || (!isNamedAfterHost && hasAddress(node)))
  const current = matches.filter(
    ({ gone = null, isRingMember, isPastInstance }) =>
      (gone === null && !isPastInstance) || isRingMember,
  )
  return current.length > 0 ? current : matches
}
