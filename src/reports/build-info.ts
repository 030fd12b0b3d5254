/** Reads and groups the builds that the members gossip. */
import { BUILD_METADATA_KEY, findMetadataValue } from '../base/metadata-keys.ts'
import { decodeBuild, type BuildInfo } from '../cluster/changes/wire/build-metadata.ts'
import { findRingMember, type RingRecord } from '../cluster/record/record.ts'
import type { MemberView } from '../gossip/view.ts'

/** Returns null if the member has not gossiped its build. */
export function findBuild({ facts }: Pick<MemberView, 'facts'>): BuildInfo | null {
  return decodeBuild(findMetadataValue(facts, BUILD_METADATA_KEY))
}

/** Whether an agent outside the ring is known not to support its feature level, and so stays at an old record. */
export function isLeftBehind(agent: MemberView | undefined, record: RingRecord): boolean {
  if (agent === undefined || findRingMember(record, agent.hostId)) return false
  return (findBuild(agent)?.featureLevel ?? Infinity) < record.features
}

/** For example `0.12.0 (commit 1a2b3c4d, feature level 14)`. */
export function formatBuild({ version, commit, featureLevel }: BuildInfo): string {
  return `${version} (commit ${commit ?? 'unknown'}, feature level ${featureLevel})`
}

/** The names of the nodes that run one build. */
export interface BuildGroup {
  readonly build: BuildInfo | null
  readonly nodes: string[]
}

/** Groups the members by build, without those that have left the cluster. */
export function groupByBuild(
  members: readonly Pick<MemberView, 'name' | 'facts' | 'gone'>[],
): BuildGroup[] {
  const groups = new Map<string, BuildGroup>()
  for (const member of members.filter(({ gone }) => gone === null)) {
    const build = findBuild(member)
    const key = build === null ? '' : formatBuild(build)
    const group = groups.get(key) ?? { build, nodes: [] }
    group.nodes.push(member.name)
    groups.set(key, group)
  }
  for (const { nodes } of groups.values()) nodes.sort()
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group)
}
