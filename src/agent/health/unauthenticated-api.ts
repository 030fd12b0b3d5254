/**
 * Guards against an API that other hosts can reach without a token, which lets anyone stop agents
 * and change the ring. A new node needs --api-open for that. A node that already ran that way may
 * continue, and the doctor reports it.
 */
import { isLoopback, splitAddress } from '../../base/address.js'
import type { Address } from '../../base/machine.js'
import { SECURE_API_ADVICE } from '../../reports/findings/security-findings.js'
import type { Configuration } from '../configuration/configuration.js'
import type { NodeManifest } from '../disk/node-manifest.js'
import { OperatorError } from '../failure.js'

/**
 * Whether other hosts can use the API without a token.
 * @param api the listen address, or '' if the API is disabled
 */
export function isUnauthenticatedApi(
  api: Address,
  { tokensFile }: Pick<Configuration, 'tokensFile'>,
): boolean {
  return tokensFile === '' && isBeyondLoopback(api)
}

/** Whether other hosts may be able to reach this listen address. */
export function isBeyondLoopback(api: Address): boolean {
  const endpoint = splitAddress(api)
  return endpoint !== undefined && !isLoopback(endpoint.host)
}

/** @throws {OperatorError} api.open */
export function checkApiExposure(
  api: Address,
  configuration: Pick<Configuration, 'apiOpen' | 'dataDir' | 'tokensFile'>,
  manifest: NodeManifest | undefined,
  hasRunBefore: boolean,
): void {
  const { apiOpen, dataDir } = configuration
  const wasOpenBefore = hasRunBefore && manifest?.openApi !== false
  if (!isUnauthenticatedApi(api, configuration) || apiOpen || wasOpenBefore) return
  throw new OperatorError(
    'api.open',
    `The API at ${api} has no authentication: anyone who can reach it could stop the node in ${dataDir} and change the ring.`,
    SECURE_API_ADVICE,
  )
}
