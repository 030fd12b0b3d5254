/** Compresses large responses with gzip if the client accepts it (RFC 9110, 12.5.3). */
import type { IncomingMessage } from 'node:http'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { HttpResponse } from './http-response.ts'

/** Smaller responses are not worth compressing. */
const MIN_COMPRESSED_BYTES = 1024

export async function compressResponse(
  result: object,
  { headers }: Pick<IncomingMessage, 'headers'>,
): Promise<HttpResponse> {
  const { status, body } = result instanceof HttpResponse ? result : new HttpResponse(200, result)
  const text = JSON.stringify(body)
  const vary = { vary: 'accept-encoding' }
  if (
    text.length < MIN_COMPRESSED_BYTES ||
    !/\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i.test(String(headers['accept-encoding']))
  )
    return new HttpResponse(status, text, vary)
  return new HttpResponse(status, await promisify(gzip)(text), {
    ...vary,
    'content-encoding': 'gzip',
  })
}
