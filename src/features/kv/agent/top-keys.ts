/** `GET /v1/top-keys`: adds up the samples of all agents that take requests for rows. */
import { errorResponse, noRingResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { RouteRequest } from '../../../agent/api/route-handler.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import { encodeToBytes, SHARED_WRITER_BYTES } from '../../../base/wire/codec.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { command, msg } from '../../../base/text/message.ts'
import {
  DEFAULT_SAMPLE_SECONDS,
  DEFAULT_TOP_KEYS,
  KEY_MEASURES,
  MAX_SAMPLE_SECONDS,
  MAX_TOP_KEYS,
} from '../../../base/settings/key-sample-limits.ts'
import type { TopKeysResponse } from '../../../client/api/row-schemas.ts'
import { getTokenRing } from '../../../cluster/plan/layout.ts'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { getPlacement } from '../../../ring/placement.ts'
import { tokenOf } from '../../../ring/token.ts'
import { addUsage, KeyCounts, NO_USAGE, type KeyCount } from '../core/key-counts.ts'
import { callPeer, surveyAgents } from './agent-survey.ts'
import {
  keySampleCodec,
  sampleRequestCodec,
  USAGE_METHOD,
  type KeySample,
  type KeySampler,
  type SampleRequest,
} from './key-sampler.ts'

interface SampleSources extends Pick<AgentSources, 'view' | 'record' | 'features'> {
  readonly keySampler?: KeySampler | undefined
}

export async function serveTopKeys(
  query: RouteRequest<'GET /v1/top-keys'>['query'],
  sources: SampleSources,
): Promise<TopKeysResponse | HttpResponse> {
  const { keyspace = null } = query
  const by = KEY_MEASURES.find((each) => each === (query.by ?? 'requests'))
  if (by === undefined)
    return errorResponse(
      400,
      'kv.malformed',
      `Keys cannot be ranked by ${JSON.stringify(query.by)}.`,
      `Use ${formatList(KEY_MEASURES, 'or')}.`,
    )
  const seconds = Number(query.seconds ?? DEFAULT_SAMPLE_SECONDS)
  const count = Number(query.count ?? DEFAULT_TOP_KEYS)
  if (!isFromOneTo(MAX_SAMPLE_SECONDS, seconds) || !isFromOneTo(MAX_TOP_KEYS, count))
    return errorResponse(
      400,
      'kv.malformed',
      'The parameter seconds or count is out of range.',
      `Use 1 to ${MAX_SAMPLE_SECONDS} seconds, and a count of 1 to ${MAX_TOP_KEYS}.`,
    )
  const record = sources.record()?.record
  if (record === undefined) return noRingResponse('there are no requests to sample')
  if (keyspace !== null && !record.keyspaces.some(({ name }) => name === keyspace))
    return errorResponse(
      404,
      'kv.no-keyspace',
      `Unknown keyspace ${JSON.stringify(keyspace)}.`,
      msg`List the keyspaces with ${command('keyspace list')}.`,
    )
  const counts = new KeyCounts(by)
  // Each sample is merged when it arrives, so that memory does not grow with the agents.
  const survey = await surveyAgents(record, sources.view(), async (agent) => {
    const sample = await fetchSample(agent, { durationMs: seconds * 1000, by, keyspace }, sources)
    for (const each of sample.keys) counts.add(each.keyspace, each.key, each.usage)
    return sample.total
  })
  if (survey instanceof HttpResponse) return survey
  const total = survey.results.reduce(addUsage, NO_USAGE)
  const keys = counts.list().slice(0, count)
  return {
    seconds,
    ...total,
    keys: keys.map((each) => ({
      keyspace: each.keyspace,
      key: new TextDecoder('utf-8', { ignoreBOM: true }).decode(each.key),
      ...each.usage,
      share: each.usage[by] / total[by],
      replicas: listReplicaNames(each, record),
    })),
    missing: survey.missing,
  }
}

function isFromOneTo(max: number, value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= max
}

async function fetchSample(
  { self, address }: MemberView,
  request: SampleRequest,
  sources: SampleSources,
): Promise<KeySample> {
  if (self && sources.keySampler !== undefined) return sources.keySampler.sample(request)
  const { durationMs } = request
  const body = encodeToBytes(sampleRequestCodec, request, SHARED_WRITER_BYTES)
  return callPeer(sources, address, {
    method: USAGE_METHOD,
    body,
    response: keySampleCodec,
    durationMs,
  })
}

function listReplicaNames({ keyspace, key }: KeyCount, record: RingRecord): string[] {
  const replication = record.keyspaces.find(({ name }) => name === keyspace)?.replication
  const placement = replication && getPlacement(getTokenRing(record), replication)
  return placement?.replicasOf(tokenOf(key)).map(({ id }) => getNodeName(record, id)) ?? []
}
