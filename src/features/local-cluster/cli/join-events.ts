/** Follows the events of a joining agent, for `murmur local add`. */
import * as v from 'valibot'
import { parseApiUrl } from '../../../cli/client/api.ts'
import { followAgent } from '../../../cli/client/follow.ts'
import type { LocalAgent } from '../../../cli/client/local-cluster-state.ts'
import { parseDisplayEvent } from '../../../cli/layout/event-text.ts'
import { buildHttpRequest } from '../../../client/api/route-types.ts'
import { steps } from '../../../client/api/common-schemas.ts'

const joinEventSchema = v.variant('event', [
  v.object({ event: v.literal('ring.refused'), reason: v.string(), steps }),
  v.object({ event: v.literal('ring.changed'), epoch: v.number(), why: v.array(v.string()) }),
  v.object({
    event: v.literal('ring.streamed'),
    sources: v.array(v.object({ name: v.string(), bytes: v.number() })),
  }),
])

export type JoinEvent = v.InferOutput<typeof joinEventSchema>

/** Yields the events since the agent started, because some may precede this call. */
export async function* followJoin(agent: LocalAgent, stop: AbortSignal): AsyncGenerator<JoinEvent> {
  const types = joinEventSchema.options.map(({ entries }) => entries.event.literal).join()
  const { path } = buildHttpRequest('GET /v1/events', { types })
  const url = parseApiUrl(agent.api)
  const events = followAgent({ url, path, stop, lastEventId: '0-0', onDisconnect: () => undefined })
  for await (const { data } of events) {
    const event = v.safeParse(joinEventSchema, parseDisplayEvent(data))
    if (event.success) yield event.output
  }
}
