/**
 * Test fixture: three key-value services that replicate one row in virtual time, on disks that can
 * corrupt it.
 */
import { assertDefined } from '../../src/base/assert.js'
import type { Rpc } from '../../src/base/rpc.js'
import { encodeUtf8, readUtf8 } from '../../src/base/utf8.js'
import { getKeyspaceLabel, findRingMember } from '../../src/cluster/record/record.js'
import { MIN_HLC_TIME } from '../../src/features/kv/core/hybrid-clock.js'
import { MemoryStorage } from '../../src/features/kv/core/memory-storage.js'
import { ClusterView } from '../../src/features/kv/core/cluster-view.js'
import {
  KeyValue,
  type GetResult,
  type PutResult,
} from '../../src/features/kv/core/requests/key-value.js'
import { decodeReplicaRequest } from '../../src/features/kv/core/requests/request-codec.js'
import type { ReplicaCommand } from '../../src/features/kv/core/requests/request.js'
import { encodeRowEntry } from '../../src/features/kv/core/row.js'
import { DamagedRow, type Change, type Entry } from '../../src/base/storage.js'
import { VersionedStore } from '../../src/features/kv/core/store/versioned-store.js'
import { decodeRowVersion } from '../../src/features/kv/core/version.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../cluster/fixture.js'
import { VirtualTime } from '../virtual-time.js'

export const NOON = 1_800_000_000_000
const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const record = { ...ring.record, features: 4 }
export const apple = { keyspace: 'shop', key: encodeUtf8('apple'), level: 'QUORUM' } as const

export function row(millis: number, text: string | null): Entry {
  return encodeRowEntry({
    keyspace: getKeyspaceLabel(assertDefined(record.keyspaces[0], 'a keyspace')),
    key: apple.key,
    stamp: { millis, counter: 0, hostId: hostIdFor('n1') },
    value: text === null ? null : encodeUtf8(text),
  })
}

/**
 * A store in which the test row is unreadable while `isDamaged` is set. Rewriting the row clears
 * the flag.
 */
class CorruptibleDisk extends MemoryStorage {
  isDamaged = false

  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (!this.isDamaged || !isTestRow({ key })) return super.get(key)
    return Promise.reject(new DamagedRow(key, 'The checksum is wrong.'))
  }

  override write(changes: readonly Change[]): Promise<void> {
    if (changes.some(isTestRow)) this.isDamaged = false
    return super.write(changes)
  }
}

const isTestRow = ({ key }: Pick<Entry, 'key'>): boolean => key.join() === row(0, null).key.join()

interface ThreeReplicaOptions {
  readonly layout?: typeof ring
  readonly features?: number
  /** Overrides the network delay of a request, in milliseconds. */
  readonly delay?: (to: string, ask: ReplicaCommand) => number | undefined
}

/** Creates replicas a, b and c. Reads contact c last, but messages to c are the fastest. */
export function createThreeReplicas({
  layout = ring,
  features = record.features,
  delay,
}: ThreeReplicaOptions = {}) {
  const virtual = new VirtualTime()
  const time = { ...virtual.clock(), after: virtual.after.bind(virtual) }
  const down = new Set<string>()
  const ids = record.members.map(({ hostId }) => hostId)
  const last = hostIdFor('n3')
  const ask: Rpc['ask'] = async (to, method, body) => {
    const millis = delay?.(to, assertDefined(decodeReplicaRequest(body), 'a request').ask)
    await time.sleep(millis ?? (to === last ? 1 : 2))
    return assertDefined(all[ids.indexOf(to)], 'a replica').kv.answer(method, body)
  }
  const node = {
    records: [{ ...layout, record: { ...layout.record, features } }],
    isPresent: (hostId: string) => !down.has(hostId),
    isCurrent: (hostId: string) => hostId !== last,
    addressOf: (hostId: string) => hostId,
    time: (now: number) => NOON + now,
  }
  const none = (): void => undefined
  const misses = { recordMissWhileDown: none, recordMissWhileUp: none, onWriteAccepted: none }
  const all = ids.map((id) => {
    const storage = new CorruptibleDisk()
    const versions = new VersionedStore(storage)
    const own = { ...node, trusted: true }
    const sight = new ClusterView(
      own,
      id,
      assertDefined(findRingMember(layout.record, id), 'a member').dc,
    )
    const parts = {
      storage,
      store: versions,
      cluster: sight,
      time,
      missedLog: misses,
      sendCommand: none,
      startupGraceMs: 0,
    }
    return { id, node: own, storage, versions, kv: new KeyValue({ ...parts, rpc: { ask } }) }
  })
  const named = (name: string) => assertDefined(all[ids.indexOf(hostIdFor(name))], 'a replica')
  /**
   * Runs a request to completion and returns the value read, the outcome kind or the error code.
   */
  const told = async (
    request: Promise<GetResult | PutResult>,
  ): Promise<string | null | undefined> => {
    await virtual.until(() => false, virtual.now + 100)
    const ended = await request
    if (ended.kind !== 'ended') return ended.kind
    const { outcome } = ended
    if (outcome.kind !== 'row') return outcome.kind === 'failed' ? outcome.trouble : outcome.kind
    const value = outcome.value && decodeRowVersion(outcome.value)?.value
    return value ? readUtf8(value) : null
  }
  const a = named('n1')
  const put = (text: string, more = {}) =>
    told(a.kv.put({ ...apple, value: encodeUtf8(text), seen: MIN_HLC_TIME, ...more }, 90))
  const get = (more = {}) => told(a.kv.get({ ...apple, ...more }, 90))
  return { a, b: named('n2'), c: named('n3'), down, put, get, told }
}
