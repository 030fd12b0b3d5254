/**
 * Test fixture: three key-value services that replicate one row in virtual time, on disks that can
 * corrupt it.
 */
import { assertDefined } from '../../../../src/base/assert.js'
import type { Rpc } from '../../../../src/base/rpc.js'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.js'
import { getKeyspaceLabel, findRingMember } from '../../../../src/cluster/record/record.js'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import {
  KeyValue,
  type GetResult,
  type PutResult,
} from '../../../../src/features/kv/core/requests/key-value.js'
import { decodeReplicaRequest } from '../../../../src/features/kv/core/requests/request-codec.js'
import type { ReplicaCommand } from '../../../../src/features/kv/core/requests/request.js'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.js'
import { CorruptRowError, type Change, type Entry } from '../../../../src/base/storage.js'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.js'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.js'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.js'
import { VirtualTime } from '../../../harness/virtual-time.js'

export const NOON = 1_800_000_000_000
const ring = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const record = { ...ring.record, features: 4 }
export const APPLE = { keyspace: 'shop', key: encodeUtf8('apple'), level: 'QUORUM' } as const

export function createRow(millis: number, text: string | null): Entry {
  return encodeRowEntry({
    keyspace: getKeyspaceLabel(assertDefined(record.keyspaces[0], 'a keyspace')),
    key: APPLE.key,
    stamp: { millis, counter: 0, hostId: hostIdFor('n1') },
    value: text === null ? null : encodeUtf8(text),
  })
}

/**
 * A store in which the test row is unreadable while `isCorrupt` is set. Rewriting the row clears
 * the flag.
 */
class CorruptibleDisk extends MemoryStorage {
  isCorrupt = false

  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (!this.isCorrupt || !isTestRow({ key })) return super.get(key)
    return Promise.reject(new CorruptRowError(key, 'The checksum is wrong.'))
  }

  override write(changes: readonly Change[]): Promise<void> {
    if (changes.some(isTestRow)) this.isCorrupt = false
    return super.write(changes)
  }
}

const isTestRow = ({ key }: Pick<Entry, 'key'>): boolean =>
  key.join() === createRow(0, null).key.join()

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
  const virtualTime = new VirtualTime()
  const time = { ...virtualTime.clock(), after: virtualTime.after.bind(virtualTime) }
  const down = new Set<string>()
  const ids = record.members.map(({ hostId }) => hostId)
  const lastReadReplica = hostIdFor('n3')
  const ask: Rpc['ask'] = async (to, method, body) => {
    const millis = delay?.(to, assertDefined(decodeReplicaRequest(body), 'a request').ask)
    await time.sleep(millis ?? (to === lastReadReplica ? 1 : 2))
    return assertDefined(replicas[ids.indexOf(to)], 'a replica').kv.answer(method, body)
  }
  const node = {
    records: [{ ...layout, record: { ...layout.record, features } }],
    isPresent: (hostId: string) => !down.has(hostId),
    isCurrent: (hostId: string) => hostId !== lastReadReplica,
    addressOf: (hostId: string) => hostId,
    time: (now: number) => NOON + now,
  }
  const noop = (): void => undefined
  const missedLog = { recordMissWhileDown: noop, recordMissWhileUp: noop, onWriteAccepted: noop }
  const replicas = ids.map((id) => {
    const storage = new CorruptibleDisk()
    const store = new VersionedStore(storage)
    const nodeState = { ...node, trusted: true }
    const cluster = new ClusterView(
      nodeState,
      id,
      assertDefined(findRingMember(layout.record, id), 'a member').dc,
    )
    const deps = {
      storage,
      store,
      cluster,
      time,
      missedLog,
      sendCommand: noop,
      startupGraceMs: 0,
    }
    return { id, node: nodeState, storage, store, kv: new KeyValue({ ...deps, rpc: { ask } }) }
  })
  const getReplica = (name: string) =>
    assertDefined(replicas[ids.indexOf(hostIdFor(name))], 'a replica')
  /**
   * Runs a request to completion and returns the value read, the outcome kind or the error code.
   */
  const runToCompletion = async (
    request: Promise<GetResult | PutResult>,
  ): Promise<string | null | undefined> => {
    await virtualTime.until(() => false, virtualTime.now + 100)
    const result = await request
    if (result.kind !== 'ended') return result.kind
    const { outcome } = result
    if (outcome.kind !== 'row') return outcome.kind === 'failed' ? outcome.trouble : outcome.kind
    const value = outcome.value && decodeRowVersion(outcome.value)?.value
    return value ? readUtf8(value) : null
  }
  const a = getReplica('n1')
  const put = (text: string, overrides = {}) =>
    runToCompletion(
      a.kv.put({ ...APPLE, value: encodeUtf8(text), seen: MIN_HLC_TIME, ...overrides }, 90),
    )
  const get = (overrides = {}) => runToCompletion(a.kv.get({ ...APPLE, ...overrides }, 90))
  return { a, b: getReplica('n2'), c: getReplica('n3'), down, put, get, runToCompletion }
}
