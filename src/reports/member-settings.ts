/** The settings that an agent has changed, as the other members know them. */
import {
  createGossipSettings,
  gossipSettings,
  type GossipSettings,
  type Profile,
} from '../gossip/settings.ts'

/** Values by setting name. */
export type UniformValues = Readonly<Record<string, string | number | boolean>>

export interface MemberSettings {
  readonly profile: Profile
  /** The values that differ from the defaults of the profile, and the profile unless it is `lan`. */
  readonly changed: UniformValues
}

export function toGossipSettings({ profile, changed }: MemberSettings): GossipSettings {
  const ofGossip = Object.entries(changed).filter(([name]) => name in gossipSettings)
  return createGossipSettings(profile, Object.fromEntries(ofGossip))
}
