/** How an agent treats the gossip-only members in its view. See `isGossipOnly`. */
import type { GossipView, MemberView } from './view.js'

/** Returns the view without gossip-only members, which never take part in the ring. */
export function withoutGossipOnly<View extends Pick<GossipView, 'members'>>(view: View): View {
  const members = view.members.filter((member) => member.self || member.gossipOnly !== true)
  return members.length === view.members.length ? view : { ...view, members }
}

/** Whether a member is gossip-only and down. Unlike an agent, it is not expected to return. */
export function isFailedGossipOnly(member: Pick<MemberView, 'gossipOnly' | 'liveness'>): boolean {
  return member.liveness === 'down' && member.gossipOnly === true
}

/** Whether the view is that of an application host. */
export function isOnApplicationHost({ members }: Pick<GossipView, 'members'>): boolean {
  return members.some((member) => member.self && member.applicationHost === true)
}
