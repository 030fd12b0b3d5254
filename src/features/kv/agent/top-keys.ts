/** `GET /v1/top-keys`: adds up the samples of all agents that take requests for rows. */
import { errorResponse, noRingResponse } from '../../../agent/api/error-response.js'
import type { HttpResponse } from '../../../agent/api/http-response.js'
import type { AgentSources } from '../../../agent/feature.js'
import { decodeBytes, encodeToBytes, varint } from '../../../base/codec.js'
import { errorMessage } from '../../../base/error-details.js'
import type { Millis } from '../../../base/machine.js'
import { msg, setting } from '../../../base/message.js'
import {
  DEFAULT_SAMPLE_SECONDS,
  DEFAULT_TOP_KEYS,
  MAX_SAMPLE_SECONDS,
  MAX_TOP_KEYS,
} from '../../../base/key-sample-limits.js'
import type { TopKeysResponse } from '../../../client/row-schemas.js'
import { getStoreKinds } from '../../../cluster/changes/wire/streaming-metadata.js'
import { getTokenRing } from '../../../cluster/plan/layout.js'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.js'
import { isLiveMember } from '../../../gossip/member-status.js'
import type { MemberView } from '../../../gossip/view.js'
import { listDownMembers } from '../../../reports/cluster-description.js'
import { getPlacement } from '../../../ring/placement.js'
import { tokenOf } from '../../../ring/token.js'
import { KeyCounts, type KeyCount } from '../core/key-counts.js'
import { keySampleCodec, SAMPLE_METHOD, type KeySample, type KeySampler } from './key-sampler.js'

/** How long after the sample's end an agent may respond. */
const RESPONSE_TIMEOUT_MS: Millis = 3000

interface SampleSources extends Pick<AgentSources, 'view' | 'record' | 'features'> {
  readonly keySampler?: KeySampler | undefined
}

export async function serveTopKeys(
  query: { readonly seconds?: string; readonly count?: string },
  sources: SampleSources,
): Promise<TopKeysResponse | HttpResponse> {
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
  const view = sources.view()
  const storeKinds = getStoreKinds(view)
  const agents = view.members.filter((it) => isLiveMember(it) && storeKinds.get(it.hostId) === 'kv')
  if (agents.length === 0)
    return errorResponse(
      409,
      'kv.off',
      msg`No agent that is up runs with ${setting('kv')}.`,
      'Requests to an external store do not pass the agents, so sample them in that store.',
    )
  const counts = new KeyCounts()
  let requests = 0
  const missing = listDownMembers(record, view).map(({ name }) => ({ name, why: 'it is down' }))
  const addSample = async (agent: MemberView): Promise<void> => {
    const sample = await fetchSample(agent, seconds * 1000, sources)
    requests += sample.requests
    for (const each of sample.keys) counts.add(each.keyspace, each.key, each.count)
  }
  await Promise.all(
    agents.map((agent) =>
      addSample(agent).catch((error: unknown) => {
        missing.push({ name: agent.name, why: errorMessage(error) })
      }),
    ),
  )
  const keys = counts.list().slice(0, count)
  return {
    seconds,
    requests,
    keys: keys.map((each) => describeKey(each, requests, record)),
    missing,
  }
}

function isFromOneTo(max: number, value: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= max
}

async function fetchSample(
  { self, address }: MemberView,
  duration: Millis,
  { keySampler, features }: SampleSources,
): Promise<KeySample> {
  if (self && keySampler !== undefined) return keySampler.sample(duration)
  const rpc = features.states.find((state) => state.peerRpc)?.peerRpc
  const body = encodeToBytes(varint, duration, 8)
  const response = await rpc?.call(address, SAMPLE_METHOD, body, duration + RESPONSE_TIMEOUT_MS)
  const sample = response && decodeBytes(keySampleCodec, response)
  if (sample === undefined) throw new Error('it sent no valid sample')
  return sample
}

function describeKey({ keyspace, key, count }: KeyCount, total: number, record: RingRecord) {
  const replication = record.keyspaces.find(({ name }) => name === keyspace)?.replication
  const placement = replication && getPlacement(getTokenRing(record), replication)
  const replicas =
    placement?.replicasOf(tokenOf(key)).map(({ id }) => getNodeName(record, id)) ?? []
  return {
    keyspace,
    key: new TextDecoder().decode(key),
    requests: count,
    share: count / total,
    replicas,
  }
}
