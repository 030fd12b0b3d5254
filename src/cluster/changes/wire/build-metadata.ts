/**
 * The build that an agent runs. Each agent gossips its own, so that an operator can follow a
 * rolling upgrade from any node. The value is text, which `gossipinfo` of any version can show.
 */
import { encodeUtf8, readUtf8 } from '../../../base/utf8.ts'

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

export function decodeBuild(value: Uint8Array | null | undefined): BuildInfo | null {
  const [, version, commit, level] = ENCODED_BUILD.exec((value && readUtf8(value)) ?? '') ?? []
  if (version === undefined || commit === undefined) return null
  return { version, commit: commit === NO_COMMIT ? null : commit, featureLevel: Number(level) }
}
