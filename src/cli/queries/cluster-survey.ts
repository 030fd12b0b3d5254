/** Reads from one agent what `murmur simulate cluster` needs to know about its cluster. */
import { applyOverrides, parseSettings } from '../../agent/configuration/uniform-settings.ts'
import { SETTINGS_METADATA_KEY } from '../../base/metadata-keys.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { isDetectorSetting } from '../../cluster/detector-overrides.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import { gossipSettings, type Profile } from '../../gossip/settings.ts'
import { callAgent } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import type { CommandContext } from '../command-context.ts'
import { fetchClusterSettings } from './fetch-cluster-settings.ts'
import type { MemberSettings } from '../../reports/member-settings.ts'

export interface SurveyedMember {
  readonly name: string
  readonly dc: string
  readonly rack: string
  /** Whether this is the agent that was asked. */
  readonly isSelf: boolean
  /** From that agent, in ms; null if it has measured none. */
  readonly roundTrip: number | null
}

export interface ClusterSurvey {
  /** The running members, by name. The only application host among them can be the asked agent. */
  readonly members: readonly SurveyedMember[]
  readonly downCount: number
  /** The running application hosts that `members` leaves out. */
  readonly applicationHostCount: number
  /** The gossip settings in force on most agents: the profile, and the values that differ from it. */
  readonly settings: { readonly profile: Profile } & MemberSettings['changed']
  /** The members that have other settings, or whose settings are unknown. */
  readonly differing: readonly string[]
  /** Whether `config set` takes the settings of the failure detector. */
  readonly isTunable: boolean
}

export async function surveyCluster(
  api: string | undefined,
  context: CommandContext,
): Promise<ClusterSurvey> {
  const url = resolveTargetUrl(api, context)
  const { members } = await callAgent(url, 'GET /v1/gossip', {})
  const { features, settings: stored } = await fetchClusterSettings(url)
  const overrides = Object.fromEntries(
    stored.flatMap(({ name, value }) => (isDetectorSetting(name) ? [[name, value]] : [])),
  )
  const running = members.filter(isLiveMember)
  const live = running
    .filter(({ self, applicationHost }) => self || !applicationHost)
    .sort((a, b) => compareNatural(a.name, b.name))
  const known = live.flatMap(({ hostId, self, facts }) => {
    const entry = facts.find(({ key }) => key === SETTINGS_METADATA_KEY)
    const own = entry && parseSettings(entry.text ?? '')
    return own ? [{ hostId, self, settings: toSettings(applyOverrides(own, overrides)) }] : []
  })
  const [usual = []] = [
    ...Map.groupBy(known, ({ settings }) => JSON.stringify(settings)).values(),
  ].sort(
    (a, b) =>
      b.length - a.length || Number(b.some((it) => it.self)) - Number(a.some((it) => it.self)),
  )
  const alike = new Set(usual.map(({ hostId }) => hostId))
  return {
    members: live.map(({ name, dc, rack, self, rtt = null }) => ({
      name,
      dc,
      rack,
      isSelf: self,
      roundTrip: rtt,
    })),
    downCount: members.filter((it) => it.liveness === 'down' && !it.gone && !it.applicationHost)
      .length,
    applicationHostCount: running.length - live.length,
    settings: usual[0]?.settings ?? { profile: 'lan', ...overrides },
    differing: live.flatMap(({ name, hostId }) => (alike.has(hostId) ? [] : name)),
    isTunable: features !== null,
  }
}

/** Leaves out the settings of ring changes, and sorts the others so that they can be compared. */
function toSettings({ profile, changed }: MemberSettings): ClusterSurvey['settings'] {
  const ofGossip = Object.keys(gossipSettings).flatMap((name) => {
    const value = changed[name]
    return value === undefined ? [] : [[name, value] as const]
  })
  return { profile, ...Object.fromEntries(ofGossip) }
}
