/**
 * Finds the defaults that an agent could not use because they were taken. Agents on loopback, and
 * the further instances of an application, are meant to take the next free ports and directory. Other
 * hosts expect any other agent at the default.
 */
import { isLoopback, joinAddress, splitAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import type { TakenDefault } from '../../reports/findings/node-findings.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { isExplicitlySet } from '../configuration/origins.ts'
import { coreAgentSettings } from '../configuration/settings.ts'
import type { BoundSockets } from '../net/sockets.ts'

/** @param api the address at which the API listens, or '' if it is off */
export function listTakenDefaults(
  configuration: Configuration,
  { host, port }: Pick<BoundSockets, 'host' | 'port'>,
  api: Address,
): TakenDefault[] {
  const { origins, bind, dataDir } = configuration
  if (isExplicitlySet(origins, 'bind') || isLoopback(host)) return []
  const boundAddress = joinAddress(splitAddress(bind)?.host ?? host, port)
  const all: TakenDefault[] = [
    { setting: 'bind', taken: bind, used: boundAddress },
    { setting: 'api', taken: coreAgentSettings.api.default, used: api },
    { setting: 'dataDir', taken: coreAgentSettings.dataDir.default, used: dataDir },
  ]
  const changed = all.filter(
    ({ setting, taken, used }) => used !== taken && !isExplicitlySet(origins, setting),
  )
  const isFurtherInstance =
    origins.usual === 'program' && changed.some(({ setting }) => setting === 'dataDir')
  return isFurtherInstance ? [] : changed
}
