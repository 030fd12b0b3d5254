/** The command's side of the local token. See `local-token-file.ts`. */
import type { LookupAddress } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { request as httpRequest, type ClientRequest, type RequestOptions } from 'node:http'
import { request as httpsRequest } from 'node:https'
import type { LookupFunction } from 'node:net'
import { networkInterfaces } from 'node:os'
import * as v from 'valibot'
import { readLocalToken } from '../../agent/disk/local-token-file.ts'
import { isLoopback, splitAddress } from '../../base/address.ts'
import { parseSocketPath } from '../../client/address.ts'
import { readJsonBody, type HttpTransport } from '../../client/request.ts'
import { createTransport, sendNodeRequest, toFetchResponse } from '../../client/socket.ts'
import { CommandFailure } from '../failure.ts'
import { RESPONSE_TIMEOUT_MS, type AgentCallOptions } from './api.ts'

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
    const access = await findLocalAccess(url).catch(() => undefined)
    if (access === undefined) throw error
    return call(access)
  }
}

/** An agent names the token's file when it rejects a request from its own host. */
async function findLocalAccess(url: string): Promise<AgentCallOptions | undefined> {
  const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS)
  const body = await readJsonBody(await createTransport(url)('/v1/access', { signal }))
  const found = v.is(RejectionSchema, body) ? await readLocalToken(body.localTokenFile) : undefined
  const transport = found && (await findTransportTo(url, found.api))
  return transport && { apiToken: found.token, transport }
}

/**
 * Returns a transport that reaches only the listener at `api`, or undefined if the URL does not lead
 * there. Any other server, even at another address of the same name, must not get its token.
 */
async function findTransportTo(url: string, api: string): Promise<HttpTransport | undefined> {
  const listener = splitAddress(api)
  if (listener === undefined || parseSocketPath(url) !== undefined)
    return url === api ? createTransport(url) : undefined
  const { hostname, port, protocol } = new URL(url)
  if (Number(port || (protocol === 'https:' ? 443 : 80)) !== listener.port) return undefined
  const addresses = await lookup(hostname.replace(/^\[|\]$/g, ''), { all: true })
  const address = addresses.find((each) => isListeningOn(listener.host, each))
  return address && createPinnedTransport(url, address)
}

function isListeningOn(host: string, { address, family }: LookupAddress): boolean {
  const isCoveredByWildcard = host === '::' || (host === '0.0.0.0' && family === 4)
  return isCoveredByWildcard ? isOwnAddress(address) : address === host
}

/** Connects to one address of the URL's host. TLS still verifies the certificate against the name. */
function createPinnedTransport(url: string, pinned: LookupAddress): HttpTransport {
  const request = url.startsWith('https:') ? httpsRequest : httpRequest
  const pinnedLookup: LookupFunction = (_, { all }, callback) =>
    callback(null, all === true ? [pinned] : pinned.address, pinned.family)
  return async (path, init) => {
    const send = (options: RequestOptions): ClientRequest =>
      request(`${url}${path}`, { ...options, lookup: pinnedLookup, agent: false })
    return toFetchResponse(await sendNodeRequest(send, init))
  }
}

function isOwnAddress(address: string): boolean {
  const own = Object.values(networkInterfaces()).flat()
  return isLoopback(address) || own.some((each) => each?.address === address)
}
