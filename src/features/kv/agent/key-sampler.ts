/**
 * Samples the keys of the client requests that this node coordinates. Each request has one coordinator,
 * so the samples of all nodes add up. Outside a sample, a request only finds the set of samples empty.
 */
import type { Scope } from '../../../agent/system/scope.ts'
import {
  blob,
  choice,
  decodeBytes,
  encodeToBytes,
  list,
  nullable,
  roundedVarint,
  struct,
  text,
  varint,
} from '../../../base/wire/codec.ts'
import type { Codec, Infer } from '../../../base/wire/codec.ts'
import { unknownMethodError, type Service } from '../../../base/rpc.ts'
import { KEY_MEASURES, MAX_SAMPLE_SECONDS } from '../../../base/settings/key-sample-limits.ts'
import { MAX_NAME_BYTES } from '../../../gossip/identity.ts'
import {
  addUsage,
  KeyCounts,
  MAX_COUNTED_BYTES,
  MAX_COUNTED_KEYS,
  NO_USAGE,
  type Usage,
} from '../core/key-counts.ts'
import type { KeyValue, RequestListener } from '../core/requests/key-value.ts'
import { MAX_ROW_KEY_BYTES } from '../core/row.ts'

export const SAMPLE_SERVICE = 'sample'
export const USAGE_METHOD = `${SAMPLE_SERVICE}/usage`
export const MAX_CONCURRENT_SAMPLES = 4

const keyFields = { keyspace: text(MAX_NAME_BYTES), key: blob(MAX_ROW_KEY_BYTES) }
const usageCodec: Codec<Usage> = struct({
  requests: roundedVarint,
  reads: roundedVarint,
  writes: roundedVarint,
  bytes: roundedVarint,
})

export const sampleRequestCodec = struct({
  durationMs: varint,
  by: choice(...KEY_MEASURES),
  /** null stands for all keyspaces. */
  keyspace: nullable(text(MAX_NAME_BYTES)),
})
export const keySampleCodec = struct({
  total: usageCodec,
  keys: list(struct({ ...keyFields, usage: usageCodec }), MAX_COUNTED_KEYS),
})

export type SampleRequest = Infer<typeof sampleRequestCodec>
export type KeySample = Infer<typeof keySampleCodec>

export class KeySampler implements Pick<Service, 'answer'> {
  private readonly kv: Pick<KeyValue, 'requestListeners' | 'record'>
  private readonly scope: Pick<Scope, 'sleep'>

  constructor(kv: Pick<KeyValue, 'requestListeners' | 'record'>, scope: Pick<Scope, 'sleep'>) {
    this.kv = kv
    this.scope = scope
  }

  /** @throws if too many samples run, or the agent stops meanwhile */
  async sample({ durationMs, by, keyspace: only }: SampleRequest): Promise<KeySample> {
    const { requestListeners, record } = this.kv
    if (durationMs > MAX_SAMPLE_SECONDS * 1000) throw new Error('the sample is too long')
    if (requestListeners.size >= MAX_CONCURRENT_SAMPLES)
      throw new Error(`it already runs ${MAX_CONCURRENT_SAMPLES} samples`)
    // A request for any other keyspace reaches no replica, and its name has no limit.
    const keyspaces = new Set(only === null ? record?.keyspaces.map(({ name }) => name) : [only])
    const counts = new KeyCounts(by)
    let total = NO_USAGE
    const listener: RequestListener = ({ keyspace, key }, kind, valueBytes) => {
      if (!keyspaces.has(keyspace)) return
      const reads = kind === 'read' ? 1 : 0
      const usage = { requests: 1, reads, writes: 1 - reads, bytes: key.length + valueBytes }
      total = addUsage(total, usage)
      counts.add(keyspace, key, usage)
    }
    requestListeners.add(listener)
    const isComplete = await this.scope.sleep(durationMs)
    requestListeners.delete(listener)
    if (!isComplete) throw new Error('it is stopping')
    return { total, keys: counts.list() }
  }

  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== USAGE_METHOD) throw unknownMethodError(method)
    const request = decodeBytes(sampleRequestCodec, body)
    if (request === undefined) throw new Error('malformed request for a sample')
    return encodeToBytes(keySampleCodec, await this.sample(request), 2 * MAX_COUNTED_BYTES)
  }
}
