/** Reads the cluster-wide settings that the caller may see. */
import type { ConfigResponse } from '../../client/api/change-schemas.ts'
import { callAgent } from '../client/api.ts'
import { CommandFailure } from '../failure.ts'

/** The response names the application settings that are withheld. */
export function fetchClusterSettings(url: string): Promise<ConfigResponse> {
  return callAgent(url, 'GET /v1/config', {}).catch((error: unknown) => {
    // Only an agent that withholds settings knows this parameter.
    if (!(error instanceof CommandFailure) || error.code !== 'token.role') throw error
    return callAgent(url, 'GET /v1/config', { partial: 'true' })
  })
}
