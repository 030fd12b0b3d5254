/**
 * Samples the keys of the client requests that this node coordinates. Each request has one coordinator,
 * so the samples of all nodes add up. Outside a sample, a request only finds the set of samples empty.
 */
import type { Scope } from '../../../agent/system/scope.js'
import {
  blob,
  decodeBytes,
  encodeToBytes,
  list,
  struct,
  text,
  varint,
} from '../../../base/codec.js'
import type { Infer } from '../../../base/codec.js'
import type { Millis } from '../../../base/machine.js'
import { unknownMethodError, type Service } from '../../../base/rpc.js'
import { MAX_SAMPLE_SECONDS } from '../../../base/key-sample-limits.js'
import { MAX_NAME_BYTES } from '../../../gossip/identity.js'
import { KeyCounts, MAX_COUNTED_BYTES, MAX_COUNTED_KEYS } from '../core/key-counts.js'
import type { GetRequest } from '../core/requests/client-request.js'
import type { KeyValue } from '../core/requests/key-value.js'
import { MAX_ROW_KEY_BYTES } from '../core/row.js'

export const SAMPLE_SERVICE = 'sample'
export const SAMPLE_METHOD = `${SAMPLE_SERVICE}/keys`
export const MAX_CONCURRENT_SAMPLES = 4

export const keySampleCodec = struct({
  requests: varint,
  keys: list(
    struct({ keyspace: text(MAX_NAME_BYTES), key: blob(MAX_ROW_KEY_BYTES), count: varint }),
    MAX_COUNTED_KEYS,
  ),
})

export type KeySample = Infer<typeof keySampleCodec>

export class KeySampler implements Pick<Service, 'answer'> {
  private readonly kv: Pick<KeyValue, 'requestListeners' | 'record'>
  private readonly scope: Pick<Scope, 'sleep'>

  constructor(kv: Pick<KeyValue, 'requestListeners' | 'record'>, scope: Pick<Scope, 'sleep'>) {
    this.kv = kv
    this.scope = scope
  }

  /** @throws if too many samples run, or the agent stops meanwhile */
  async sample(duration: Millis): Promise<KeySample> {
    const { requestListeners, record } = this.kv
    if (requestListeners.size >= MAX_CONCURRENT_SAMPLES)
      throw new Error(`it already runs ${MAX_CONCURRENT_SAMPLES} samples`)
    // A request for any other keyspace reaches no replica, and its name has no limit.
    const keyspaces = new Set(record?.keyspaces.map(({ name }) => name))
    const counts = new KeyCounts()
    let requests = 0
    const listener = ({ keyspace, key }: GetRequest): void => {
      if (!keyspaces.has(keyspace)) return
      requests++
      counts.add(keyspace, key)
    }
    requestListeners.add(listener)
    const isComplete = await this.scope.sleep(duration)
    requestListeners.delete(listener)
    if (!isComplete) throw new Error('it is stopping')
    return { requests, keys: counts.list() }
  }

  /** @param body the duration in milliseconds */
  async answer(method: string, body: Uint8Array): Promise<Uint8Array> {
    if (method !== SAMPLE_METHOD) throw unknownMethodError(method)
    const duration = decodeBytes(varint, body) ?? Infinity
    if (duration > MAX_SAMPLE_SECONDS * 1000) throw new Error('malformed duration of a sample')
    return encodeToBytes(keySampleCodec, await this.sample(duration), 2 * MAX_COUNTED_BYTES)
  }
}
