/**
 * An API that other hosts reach and that asks for no token: whoever comes can end agents and change
 * the ring. No node begins with that by accident. One that did so before goes on, and the doctor
 * names it.
 */
import { isLoopback, splitAddress } from '../../base/address.js'
import type { Address } from '../../base/machine.js'
import { createFinding, type Finding } from '../../cluster/reports/finding.js'
import { SECURE_API } from '../../cluster/reports/findings/security-findings.js'
import type { Configuration } from '../configuration/configuration.js'
import type { Opened } from '../disk/data-directory.js'
import { OperatorError } from '../failure.js'

/** @param api where it listens: '' for an agent without one */
export function isOpenApi(
  api: Address,
  { tokensFile }: Pick<Configuration, 'tokensFile'>,
): boolean {
  return tokensFile === '' && isBeyondLoopback(api)
}

/** Whether other hosts may reach an API that listens there. */
export function isBeyondLoopback(api: Address): boolean {
  const place = splitAddress(api)
  return place !== undefined && !isLoopback(place.host)
}

/** @throws {OperatorError} api.open */
export function checkOpenApi(
  api: Address,
  configuration: Pick<Configuration, 'apiOpen' | 'dataDir' | 'tokensFile'>,
  { restored, witness }: Pick<Opened, 'restored' | 'witness'>,
): void {
  const { apiOpen, dataDir } = configuration
  const didBefore = restored !== null && witness?.openApi !== false
  if (!isOpenApi(api, configuration) || apiOpen || didBefore) return
  throw new OperatorError(
    'api.open',
    `The API at ${api} has no authentication: anyone who can reach it could stop the node in ${dataDir} and change the ring.`,
    SECURE_API,
  )
}

/** What the doctor says of an API that is open without --api-open, as released builds allowed. */
export function openApiFinding(api: Address): Finding {
  return createFinding('api.open', { address: api })
}
