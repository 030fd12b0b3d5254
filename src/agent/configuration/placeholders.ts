/**
 * Warns of placeholders such as `${ZONE}`, which some programs expand in their configuration files.
 * The agent takes them literally, and a node keeps its cluster, datacenter and rack for life.
 */
import { msg, setting } from '../../base/message.js'
import { getVariableName } from './environment.js'
import { renderForOrigins, type Origins } from './origins.js'

const CHECKED_SETTINGS = ['name', 'cluster', 'dc', 'rack', 'dataDir'] as const
type CheckedSettings = Readonly<Record<(typeof CHECKED_SETTINGS)[number], string>>

/** Matches `${`, `$(`, `{{`, and a `$NAME` that follows no letter or digit. */
const PLACEHOLDER = /\$[{(]|\{\{|(?<![\p{L}\p{N}])\$[A-Za-z_]/u

/** Advises on new and existing nodes alike, because `--check` may run on another host. */
export function warnOfPlaceholders(
  configuration: CheckedSettings & { readonly origins: Origins },
): string[] {
  const { origins } = configuration
  return CHECKED_SETTINGS.filter((key) => PLACEHOLDER.test(configuration[key])).map((key) => {
    const removal = origins.of[key] === 'flag' ? ', and remove the flag' : ''
    const warning = msg`${setting(key)} contains a placeholder, which the agent does not expand. Keep
      it on a node that has already run. For a new node, put the value itself into the environment
      variable ${getVariableName(key)}${removal}.`
    return renderForOrigins(origins, warning)
  })
}
