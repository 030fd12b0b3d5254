/**
 * Sends the requests that `fetch` cannot: over a Unix socket, or on a connection that the caller
 * needs access to.
 */
import { request, type ClientRequest, type IncomingMessage, type RequestOptions } from 'node:http'
import { Readable } from 'node:stream'
import { parseSocketPath } from './address.js'
import type { TransportInit, HttpTransport } from './request.js'

/**
 * Returns the transport for an agent's URL.
 * @param fetchImpl a replacement for Node's `fetch`
 */
export function createTransport(url: string, fetchImpl: typeof fetch = fetch): HttpTransport {
  const socketPath = parseSocketPath(url)
  if (socketPath === undefined) return (path, init) => fetchImpl(`${url}${path}`, init)
  return async (path, init) =>
    toFetchResponse(
      await sendNodeRequest((options) => request({ ...options, socketPath, path }), init),
    )
}

/**
 * Sends a request with Node's HTTP client.
 * @param createRequest creates the request, without sending it
 */
export async function sendNodeRequest(
  createRequest: (options: RequestOptions) => ClientRequest,
  { method = 'GET', headers = {}, body, signal }: TransportInit,
): Promise<IncomingMessage> {
  const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }
  try {
    return await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = createRequest({ method, headers: { ...headers, ...length }, signal })
      // The error listener stays attached, because a connection that breaks later also emits here.
      sent.on('error', reject).on('response', resolve).end(body)
    })
  } catch (error) {
    // If the caller aborted, throw the caller's reason.
    signal.throwIfAborted()
    throw error
  }
}

export function toFetchResponse(message: IncomingMessage): Response {
  const { statusCode: status = 0, headers } = message
  const isEmpty = status === 204 || status === 304
  // The connection can be reused only after the response has been read to its end.
  if (isEmpty) message.resume()
  const type = headers['content-type'] ?? ''
  return new Response(isEmpty ? null : Readable.toWeb(message), {
    status,
    headers: { 'content-type': type },
  })
}
