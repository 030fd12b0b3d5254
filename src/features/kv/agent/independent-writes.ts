/**
 * `POST /v1/kv/KEYSPACE/writes`: several writes in one request, into which the Node client merges
 * concurrent calls. Each write has the guarantees and the response of its own PUT or DELETE.
 */
import * as v from 'valibot'
import { errorResponse } from '../../../agent/api/error-response.js'
import { HttpResponse } from '../../../agent/api/http-response.js'
import type { ByteSemaphore } from '../core/byte-semaphore.js'
import { tryParseJson } from '../../../base/json.js'
import { MAX_API_BATCH_ROWS, requestSchemas } from '../../../client/request-schemas.js'
import { getWriteCost } from './write-admission.js'

const LONE_SURROGATE = errorResponse(
  400,
  'request.encoding',
  'The key contains a lone surrogate, which UTF-8 cannot represent.',
  'This row was not written. Use well-formed Unicode keys.',
)

/**
 * Executes the writes concurrently, and responds with one result for each, in order.
 * @param semaphore limits the client data in flight
 * @param writeRow writes one row, or deletes it if the value is null
 * @returns undefined if the semaphore had no capacity, in which case nothing was written
 */
export async function serveIndependentWrites(
  body: string,
  semaphore: ByteSemaphore,
  writeRow: (key: string, value: Uint8Array | null) => Promise<HttpResponse>,
): Promise<HttpResponse | undefined> {
  const parsed = v.safeParse(requestSchemas.writes, tryParseJson(body), { abortEarly: true })
  if (!parsed.success) {
    const field = v.getDotPath(parsed.issues[0]) ?? 'the body'
    const next = 'Nothing was changed. See docs/api.md for the format.'
    const isTooLong = parsed.issues[0].type === 'max_length'
    const problem = isTooLong ? `has more than ${MAX_API_BATCH_ROWS} entries` : 'is not valid'
    return errorResponse(400, 'kv.malformed', `Invalid request: ${field} ${problem}.`, next)
  }
  const { writes } = parsed.output
  const cost = getWriteCost(Buffer.byteLength(body), writes.length)
  return semaphore.runWithPermit(cost, async () => {
    const writing = writes.map((write) => {
      if (/\p{Cs}/u.test(write.key)) return Promise.resolve(LONE_SURROGATE)
      return writeRow(
        write.key,
        'delete' in write ? null : Buffer.from(write.value, write.encoding),
      )
    })
    return new HttpResponse(200, { results: (await Promise.all(writing)).map(toResult) })
  })
}

/** An error also carries the HTTP status that it would have had. */
function toResult({ status, body }: HttpResponse): unknown {
  return status === 200 ? body : Object.assign({ status }, body)
}
