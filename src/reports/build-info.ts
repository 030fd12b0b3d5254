/**
 * The build that an agent runs. Each agent gossips its own, so that an operator can follow a
 * rolling upgrade from any node. The value is text, which `gossipinfo` of any version can show.
 */
import { BUILD_METADATA_KEY, findMetadataValue } from '../base/metadata-keys.js'
import { encodeUtf8, readUtf8 } from '../base/utf8.js'
import type { MemberView } from '../gossip/view.js'

/** Identifies a build of Murmuration. */
export interface BuildInfo {
  readonly version: string
  /** The abbreviated git commit, or null if the build was not made in a git checkout. */
  readonly commit: string | null
  /** The highest feature level that the build supports. */
  readonly featureLevel: number
}

const NO_COMMIT = '-'
/** Later versions may append further fields, each after a space. */
const ENCODED_BUILD = /^([\w.+-]{1,64}) ([\da-f]{1,40}|-) (\d{1,6})(?: |$)/

export function encodeBuild({ version, commit, featureLevel }: BuildInfo): Uint8Array {
  return encodeUtf8(`${version} ${commit ?? NO_COMMIT} ${featureLevel}`)
}

/** Returns null if the member has not gossiped its build. */
export function findBuild({ facts }: Pick<MemberView, 'facts'>): BuildInfo | null {
  const value = findMetadataValue(facts, BUILD_METADATA_KEY)
  const [, version, commit, level] = ENCODED_BUILD.exec((value && readUtf8(value)) ?? '') ?? []
  if (version === undefined || commit === undefined) return null
  return { version, commit: commit === NO_COMMIT ? null : commit, featureLevel: Number(level) }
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
