import type { MemberRole } from '../gossip/role.ts'

/** The settings that give an agent its role. */
export interface RoleSettings {
  readonly tokens: number
  readonly standby?: boolean
  readonly ephemeral?: boolean
}

export function getConfiguredRole(settings: RoleSettings): Exclude<MemberRole, 'gossip-only'> {
  if (settings.standby === true && settings.ephemeral === true) return 'application-host'
  return settings.tokens === 0 ? 'tie-breaker' : 'storing'
}
