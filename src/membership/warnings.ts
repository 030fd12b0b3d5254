/** Turns the gossip events that point to a misconfiguration into warnings for the application. */
import type { GossipEvent } from '../gossip/event.ts'

/** A problem that does not stop the member. */
export interface MembershipWarning {
  /** A stable code, such as `seed.silent`, `cluster.foreign` or `traffic.rejected`. */
  readonly code: string
  readonly message: string
}

export function toWarning(event: GossipEvent): MembershipWarning | undefined {
  const message = describeProblem(event)
  return message === undefined ? undefined : { code: event.kind, message }
}

function describeProblem(event: GossipEvent): string | undefined {
  switch (event.kind) {
    case 'seed.silent':
      return `The seed ${event.address} does not respond. Check that it runs and has the same key.`
    case 'cluster.foreign':
      return event.cluster === event.own
        ? `${event.address} belongs to another ring with the same cluster name, and is ignored.`
        : `${event.address} belongs to the cluster ${event.cluster}, not ${event.own}.`
    case 'clock.differs':
      return `The clock of ${event.member.name} is off by ${Math.round(event.ahead / 1000)} s.`
    case 'member.refused':
      return `${event.member.name} is ignored, because it started with a clock far in the future.`
    case 'members.full':
      return event.by === undefined
        ? `${event.member.name} is ignored, because gossip.maxMembers is ${event.membersMax}.`
        : `${event.by} does not admit this member, because its maxMembers is ${event.membersMax}. Retrying.`
    default:
      return undefined
  }
}
