/**
 * Sends the requests that `fetch` cannot: over a Unix socket, or on a connection that the caller
 * needs access to.
 */
import { request, type ClientRequest, type IncomingMessage, type RequestOptions } from 'node:http'
import { Readable } from 'node:stream'
import { socketPathOf } from './address.js'
import type { Init, Via } from './request.js'

/**
 * Returns the transport for an agent's URL.
 * @param given a replacement for Node's `fetch`
 */
export function viaOf(url: string, given: typeof fetch = fetch): Via {
  const socketPath = socketPathOf(url)
  if (socketPath === undefined) return (path, init) => given(`${url}${path}`, init)
  return async (path, init) =>
    responseOf(await answered((options) => request({ ...options, socketPath, path }), init))
}

/**
 * Sends a request with Node's HTTP client.
 * @param begin creates the request, without sending it
 */
export async function answered(
  begin: (options: RequestOptions) => ClientRequest,
  { method = 'GET', headers = {}, body, signal }: Init,
): Promise<IncomingMessage> {
  const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }
  try {
    return await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = begin({ method, headers: { ...headers, ...length }, signal })
      // The error listener stays attached, because a connection that breaks later also emits here.
      sent.on('error', reject).on('response', resolve).end(body)
    })
  } catch (error) {
    // If the caller aborted, throw the caller's reason.
    signal.throwIfAborted()
    throw error
  }
}

export function responseOf(answer: IncomingMessage): Response {
  const { statusCode: status = 0, headers } = answer
  const isEmpty = status === 204 || status === 304
  // The connection can be reused only after the response has been read to its end.
  if (isEmpty) answer.resume()
  const type = headers['content-type'] ?? ''
  return new Response(isEmpty ? null : Readable.toWeb(answer), {
    status,
    headers: { 'content-type': type },
  })
}
