/** The current user's API token, for applications that call the HTTP API. */
import { ClientError } from '../../client/client-error.ts'
import { readUserToken, type Environment } from '../../client/user-token.ts'
import { OperatorError } from '../failure.ts'

/**
 * Returns the authorization header for an agent's HTTP API, or no headers if the current user has
 * no token. The token file is read on every call, so that rotated tokens take effect.
 *
 * @example
 *   await fetch(`http://${agent.api}/v1/status`, { headers: apiHeaders() })
 *
 * @throws {OperatorError} if the token file cannot be read
 */
export function apiHeaders(env: Environment = process.env): Readonly<Record<string, string>> {
  const token = apiToken(env)
  return token === undefined ? {} : { authorization: `Bearer ${token}` }
}

/**
 * Returns the current user's API token, if any.
 *
 * @throws {OperatorError} if the token file cannot be read
 */
export function apiToken(env: Environment = process.env): string | undefined {
  try {
    return readUserToken(env)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    throw new OperatorError('token.unreadable', error.message, error.next, error)
  }
}
