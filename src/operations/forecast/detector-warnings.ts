/** Warns of what a cluster-wide value of the failure detector, or its removal, does to the members. */
import { formatList } from '../../base/text/format-list.ts'
import type { RingChange } from '../../cluster/change-request.ts'
import { isDetectorSetting, parseDetectorOverrides } from '../../cluster/detector-overrides.ts'
import type { RingRecord } from '../../cluster/record/record.ts'
import { detectorSettings, type DetectorSettings } from '../../gossip/detector/detector-settings.ts'
import { isLiveMember } from '../../gossip/member-status.ts'
import { learnsRing } from '../../gossip/role.ts'
import { findSettingConflicts } from '../../gossip/setting-conflicts.ts'
import type { MemberView } from '../../gossip/view.ts'
import { toGossipSettings, type MemberSettings } from '../../reports/member-settings.ts'
import type { ClusterState } from '../request.ts'

/** The API returns this as JSON, so the field names and the codes are frozen. */
export interface DetectorWarning {
  readonly code: 'setting-conflict' | 'setting-lowered' | 'setting-not-followed' | 'own-values'
  readonly what: string
  readonly nodes: readonly string[]
}

type SettingName = keyof DetectorSettings
type Agent = MemberView & { readonly settings: MemberSettings | undefined }

export function warnOfDetectorChange(
  change: RingChange,
  record: RingRecord,
  { view, findSettings }: Pick<ClusterState, 'view' | 'findSettings'>,
): DetectorWarning[] {
  if (change.kind !== 'configure' || !isDetectorSetting(change.name)) return []
  const { name, value } = change
  const config = record.config.filter((entry) => entry.name !== name)
  const overrides = parseDetectorOverrides(value === '' ? config : [...config, { name, value }])
  const live = view.members.filter(isLiveMember)
  const followers = live
    .filter(learnsRing)
    .map((member) => ({ ...member, settings: findSettings(member) }))
  const wanted = overrides[name]
  const ofValue =
    wanted === undefined
      ? describeOwnValues(name, followers)
      : [
          ...describeReplacedValues(
            name,
            wanted,
            parseDetectorOverrides(record.config)[name],
            followers,
          ),
          ...warnOfOthers(
            name,
            live.filter((member) => !learnsRing(member)),
          ),
        ]
  return [...warnOfConflicts(overrides, followers), ...ofValue]
}

/** Reports the conflicts that involve the detector, each once with the agents that would have it. */
function warnOfConflicts(
  overrides: Partial<DetectorSettings>,
  agents: readonly Agent[],
): DetectorWarning[] {
  return [...Map.groupBy(agents, ({ settings }) => settings)].flatMap(([own, group]) =>
    (own ? findSettingConflicts({ ...toGossipSettings(own), ...overrides }) : [])
      .filter(({ settings }) => settings.some(isDetectorSetting))
      .map(({ description }) => ({
        code: 'setting-conflict',
        what:
          group.length < agents.length
            ? `on ${formatList(toNames(group))}, ${description}`
            : description,
        nodes: toNames(group),
      })),
  )
}

/**
 * Names the values in force that a new one replaces. The change itself shows a stored one, so that
 * needs a warning only if it is lowered.
 *
 * @param stored the cluster-wide value so far. Without one, each agent has its own in force
 */
function describeReplacedValues(
  name: SettingName,
  wanted: number,
  stored: number | undefined,
  agents: readonly Agent[],
): DetectorWarning[] {
  const format = (value: number): string => `${value} ${detectorSettings[name].unit}`.trim()
  const getInForce = ({ settings }: Agent): number | undefined =>
    stored ?? (settings && toGossipSettings(settings)[name])
  return [...Map.groupBy(agents, getInForce)].flatMap(([inForce, group]): DetectorWarning[] => {
    if (inForce === undefined || inForce === wanted) return []
    const nodes = toNames(group)
    const replaced = `the ${name} of ${format(inForce)} that is in force on ${formatList(nodes)}`
    if (inForce > wanted)
      return [
        {
          code: 'setting-lowered',
          what: `${format(wanted)} is less tolerant than ${replaced}`,
          nodes,
        },
      ]
    const what = `${format(wanted)} overrides ${replaced}`
    return stored === undefined ? [{ code: 'own-values', what, nodes }] : []
  })
}

function warnOfOthers(name: SettingName, others: readonly MemberView[]): DetectorWarning[] {
  if (others.length === 0) return []
  const nodes = toNames(others)
  const what =
    `${name} does not change on ${formatList(nodes)}: gossip-only members keep their own. ` +
    'The least tolerant member can still mark a node down, so restart these with the new value'
  return [{ code: 'setting-not-followed', what, nodes }]
}

function describeOwnValues(name: SettingName, agents: readonly Agent[]): DetectorWarning[] {
  const known = [...Map.groupBy(agents, ({ settings }) => settings)].flatMap(([own, group]) => {
    const value = own && toGossipSettings(own)[name]
    return value === undefined ? [] : group.map((agent) => ({ name: agent.name, value }))
  })
  const groups = [...Map.groupBy(known, ({ value }) => value)]
  if (groups.length === 0) return []
  const values = groups.map(([value, group]) =>
    groups.length === 1 ? `${value}` : `${value} on ${formatList(toNames(group))}`,
  )
  const what = `the agents return to their own ${name}, which ${groups.length === 1 ? 'is' : 'differs:'} ${values.join('; ')}`
  return [{ code: 'own-values', what, nodes: toNames(known) }]
}

function toNames(members: readonly Pick<MemberView, 'name'>[]): string[] {
  return members.map(({ name }) => name)
}
