/** The version and commit of this build. The build scripts define the two globals. */
import { readFileSync } from 'node:fs'
import { MAX_FEATURE_LEVEL } from '../../cluster/record/features.ts'
import type { BuildInfo } from '../../cluster/changes/wire/build-metadata.ts'

declare const MURMUR_VERSION: string | undefined
declare const MURMUR_COMMIT: string | null | undefined

/** The CLI and the library have the version built in. Only the sources read package.json. */
export function getVersion(): string {
  if (typeof MURMUR_VERSION === 'string') return MURMUR_VERSION
  const path = new URL('../../../package.json', import.meta.url)
  const content: unknown = JSON.parse(readFileSync(path, 'utf8'))
  const hasVersion = typeof content === 'object' && content !== null && 'version' in content
  return hasVersion && typeof content.version === 'string' ? content.version : 'unknown'
}

export function getLocalBuild(): BuildInfo {
  const commit = typeof MURMUR_COMMIT === 'string' ? MURMUR_COMMIT : null
  return { version: getVersion(), commit, featureLevel: MAX_FEATURE_LEVEL }
}
