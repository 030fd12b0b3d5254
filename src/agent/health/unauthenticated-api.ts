/**
 * Guards against an API that other hosts can reach without a token, which lets anyone stop agents
 * and change the ring. An agent needs --api-open for that.
 */
import { isLoopback, splitAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import { msg, setting } from '../../base/text/message.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { OperatorError } from '../failure.ts'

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
): void {
  const { apiOpen, dataDir } = configuration
  if (!isUnauthenticatedApi(api, configuration) || apiOpen) return
  throw new OperatorError(
    'api.open',
    `The API at ${api} has no authentication: anyone who can reach it could stop the node in ${dataDir} and change the ring.`,
    msg`Set ${setting('tokensFile')}, or move the API to loopback or a Unix socket. To leave it open
      on purpose, set ${setting('apiOpen')}.`,
  )
}
