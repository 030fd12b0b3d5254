/**
 * `POST /v1/kv/KEYSPACE/writes`: several writes in one request, into which the Node client merges
 * concurrent calls. Each write has the guarantees and the response of its own PUT or DELETE.
 */
import * as v from 'valibot'
import { errorResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { tryParseJson } from '../../../base/wire/json.ts'
import { MAX_API_BATCH_ROWS, requestSchemas } from '../../../client/api/request-schemas.ts'
import { getWriteCost, type RowLimits } from './write-admission.ts'

/**
 * Executes the writes concurrently, and responds with one result for each, in order.
 * @param writeRow writes one row, or deletes it if the value is null
 * @returns undefined if the limits left no capacity, in which case nothing was written
 */
export async function serveIndependentWrites(
  body: string,
  { inProgress, slicer }: Pick<RowLimits, 'inProgress' | 'slicer'>,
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
  const execute = (write: (typeof writes)[number]): Promise<HttpResponse> =>
    writeRow(write.key, 'delete' in write ? null : Buffer.from(write.value, write.encoding))
  return inProgress.runWithPermit(cost, async () => {
    const responses = await slicer.run(writes, (slice) => Promise.all(slice.map(execute)))
    return new HttpResponse(200, { results: responses.map(toResult) })
  })
}

/** An error also carries the HTTP status that it would have had. */
function toResult({ status, body }: HttpResponse): unknown {
  return status === 200 ? body : Object.assign({ status }, body)
}
