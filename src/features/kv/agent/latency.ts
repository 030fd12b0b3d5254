/**
 * `GET /v1/latency`: collects from all agents how their recent requests for rows went. The figures are
 * sent only on request, so they cost no gossip.
 */
import { noRingResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { RECENT_SECONDS, type Throughput } from '../../../agent/api/responses/throughput.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import {
  encodeToBytes,
  list,
  mapCodec,
  nullable,
  pair,
  roundedVarint,
  SHARED_WRITER_BYTES,
  struct,
  text,
} from '../../../base/wire/codec.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { unknownMethodError, type Service } from '../../../base/rpc.ts'
import type { LatencyResponse } from '../../../client/api/row-schemas.ts'
import { hasReported } from '../../../reports/metadata/findings-metadata.ts'
import { callPeer, surveyAgents } from './agent-survey.ts'

export const LATENCY_SERVICE = 'latency'
export const LATENCY_METHOD = `${LATENCY_SERVICE}/recent`

/** Milliseconds, sent as microseconds. */
const percentile = nullable(
  mapCodec(
    roundedVarint,
    (millis: number) => millis * 1000,
    (micros) => micros / 1000,
  ),
)
const latencies = struct({
  requests: roundedVarint,
  medianMs: percentile,
  p95Ms: percentile,
  p99Ms: percentile,
})
export const summaryCodec = struct({
  reads: latencies,
  writes: latencies,
  /** The failed rows, by error code. */
  failures: list(pair(text(64), roundedVarint), 32),
})

export function createLatencyService(throughput: Throughput): Pick<Service, 'answer'> {
  return {
    answer: (method) =>
      method === LATENCY_METHOD
        ? Promise.resolve(encodeToBytes(summaryCodec, throughput.summarize(), SHARED_WRITER_BYTES))
        : Promise.reject(unknownMethodError(method)),
  }
}

export async function serveLatency(
  sources: Pick<AgentSources, 'view' | 'record' | 'features' | 'throughput'>,
): Promise<LatencyResponse | HttpResponse> {
  const record = sources.record()?.record
  if (record === undefined) return noRingResponse('there are no requests to report')
  const body = new Uint8Array()
  const call = { method: LATENCY_METHOD, body, response: summaryCodec, durationMs: 0 }
  const survey = await surveyAgents(record, sources.view(), async (agent) => {
    const { self, address, name, hostId } = agent
    const summary = self ? sources.throughput.summarize() : await callPeer(sources, address, call)
    const failures = Object.fromEntries(summary.failures)
    const isStalled = hasReported(agent, 'node.stalled')
    return { name, hostId, ...summary, failures, ...(isStalled && { stalled: true as const }) }
  })
  if (survey instanceof HttpResponse) return survey
  const nodes = survey.results.sort((a, b) => compareNatural(a.name, b.name))
  return { seconds: RECENT_SECONDS, nodes, missing: survey.missing }
}
