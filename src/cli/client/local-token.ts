/** The command's side of the local token. See `local-token-file.ts`. */
import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import * as v from 'valibot'
import { readLocalToken } from '../../agent/disk/local-token-file.js'
import { isLoopback, splitAddress } from '../../base/address.js'
import { parseSocketPath } from '../../client/address.js'
import { readJsonBody } from '../../client/request.js'
import { createTransport } from '../../client/socket.js'
import { CommandFailure } from '../failure.js'
import { RESPONSE_TIMEOUT_MS, type AgentCallOptions } from './api.js'

const TOKEN_ERROR_CODES: readonly string[] = ['token.missing', 'token.unknown', 'token.role']

const RejectionSchema = v.object({ localTokenFile: v.string() })

/** Makes a call with the user's API token. If that is rejected, tries the agent's local token. */
export async function withLocalToken<T>(
  url: string,
  call: (options: AgentCallOptions) => Promise<T>,
): Promise<T> {
  try {
    return await call({})
  } catch (error) {
    if (!(error instanceof CommandFailure) || !TOKEN_ERROR_CODES.includes(error.code)) throw error
    const apiToken = await findLocalToken(url).catch(() => undefined)
    if (apiToken === undefined) throw error
    return call({ apiToken })
  }
}

/** An agent names the token's file when it rejects a request from its own host. */
async function findLocalToken(url: string): Promise<string | undefined> {
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS)
  const body = await readJsonBody(await createTransport(url)('/v1/access', { signal }))
  const found = v.is(RejectionSchema, body) ? await readLocalToken(body.localTokenFile) : undefined
  return found !== undefined && (await leadsTo(url, found.api)) ? found.token : undefined
}

/** Whether the URL leads to the listener at `api`. Any other server must not get its token. */
async function leadsTo(url: string, api: string): Promise<boolean> {
  const listener = splitAddress(api)
  if (listener === undefined || parseSocketPath(url) !== undefined) return url === api
  const { hostname, port, protocol } = new URL(url)
  if (Number(port || (protocol === 'https:' ? 443 : 80)) !== listener.port) return false
  const addresses = await lookup(hostname.replace(/^\[|\]$/g, ''), { all: true })
  const isWildcard = ['0.0.0.0', '::'].includes(listener.host)
  return addresses.some(({ address }) =>
    isWildcard ? isOwnAddress(address) : address === listener.host,
  )
}

function isOwnAddress(address: string): boolean {
  const own = Object.values(networkInterfaces()).flat()
  return isLoopback(address) || own.some((each) => each?.address === address)
}
