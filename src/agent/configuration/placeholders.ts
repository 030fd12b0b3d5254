/**
 * Rejects placeholders such as `${ZONE}`, which some programs expand in their configuration files.
 * The agent takes them literally, and a node keeps its cluster, datacenter and rack for life.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { msg, setting } from '../../base/text/message.ts'
import { OperatorError } from '../failure.ts'
import type { Configuration } from './configuration.ts'
import { getVariableName } from './environment.ts'

const CHECKED_SETTINGS = ['name', 'cluster', 'dc', 'rack', 'dataDir'] as const

/** Matches `${`, `$(`, `{{`, and a `$NAME` that follows no letter or digit. */
const PLACEHOLDER = /\$[{(]|\{\{|(?<![\p{L}\p{N}])\$[A-Za-z_]/u

/**
 * A node that has run keeps its names. So does a cluster whose name comes from a join token, which
 * is not yet part of the requested configuration.
 *
 * @throws {OperatorError} setting.placeholder
 */
export function checkNoPlaceholder(requested: Configuration): void {
  const { origins, ephemeral, dataDir } = requested
  const key = CHECKED_SETTINGS.find((each) => PLACEHOLDER.test(requested[each]))
  if (key === undefined || (!ephemeral && existsSync(join(dataDir, 'state')))) return
  const removal = origins.of[key] === 'flag' ? ', and remove the flag' : ''
  const caution =
    key === 'cluster'
      ? msg` That starts another cluster. To join one that has the literal name, use ${setting('join', 'FILE')} without ${setting('cluster')}.
        If its agents are ephemeral, you can instead stop them all first.`
      : ''
  throw new OperatorError(
    'setting.placeholder',
    msg`${setting(key)} contains a placeholder, which the agent does not expand.`,
    origins.of[key] === 'program'
      ? msg`Pass the value itself.${caution}`
      : msg`Put the value itself into the environment variable ${getVariableName(key)}${removal}.${caution}`,
  )
}
