/** How an agent treats the members in its view that never enter a ring. See `role.ts`. */
import type { GossipView, MemberView } from './view.ts'
import { entersRing, isApplicationHost, isExpectedBack } from './role.ts'

/** Returns the view without gossip-only members, which never take part in the ring. */
export function withoutGossipOnly<View extends Pick<GossipView, 'members'>>(view: View): View {
  const members = view.members.filter((member) => member.self || entersRing(member))
  return members.length === view.members.length ? view : { ...view, members }
}

/** Whether a member is gossip-only and down. Unlike an agent, it is not expected to return. */
export function isFailedGossipOnly(member: Pick<MemberView, 'role' | 'liveness'>): boolean {
  return member.liveness === 'down' && !isExpectedBack(member)
}

/** Whether the view is that of an application host. */
export function isOnApplicationHost({ members }: Pick<GossipView, 'members'>): boolean {
  return members.some((member) => member.self && isApplicationHost(member))
}
