/** Compresses large responses with gzip if the client accepts it (RFC 9110, 12.5.3). */
import type { IncomingMessage } from 'node:http'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { HttpAnswer } from './answer.js'

/** Smaller responses are not worth compressing. */
const WORTH_IT = 1024

export async function packed(
  answer: object,
  { headers }: Pick<IncomingMessage, 'headers'>,
): Promise<HttpAnswer> {
  const { status, body } = answer instanceof HttpAnswer ? answer : new HttpAnswer(200, answer)
  const text = JSON.stringify(body)
  const vary = { vary: 'accept-encoding' }
  if (
    text.length < WORTH_IT ||
    !/\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i.test(String(headers['accept-encoding']))
  )
    return new HttpAnswer(status, text, vary)
  return new HttpAnswer(status, await promisify(gzip)(text), {
    ...vary,
    'content-encoding': 'gzip',
  })
}
