/**
 * Test fixture: key-value services in several datacenters, in virtual time. Every node is a replica
 * of every row. The network delays requests by distance, can drop them, and logs them.
 */
import { assertDefined } from '../../../../src/base/assert.js'
import type { ConsistencyLevel } from '../../../../src/base/consistency-level.js'
import { errorMessage } from '../../../../src/base/error-details.js'
import { RpcError, type Rpc } from '../../../../src/base/rpc.js'
import { withTimeout } from '../../../../src/base/timers.js'
import { encodeUtf8, readUtf8 } from '../../../../src/base/utf8.js'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import { KeyValue } from '../../../../src/features/kv/core/requests/key-value.js'
import type { GetResult, PutResult } from '../../../../src/features/kv/core/requests/key-value.js'
import { encodeRowKey } from '../../../../src/features/kv/core/row.js'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.js'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.js'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.js'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.js'
import { networkTopologyStrategy } from '../../../../src/ring/replication.js'
import { applyChanges, bootstrapRing, hostIdFor } from '../../../cluster/fixture.js'
import { VirtualTime } from '../../../harness/virtual-time.js'

export const LOCAL_ROUND_TRIP_MS = 2
export const REMOTE_ROUND_TRIP_MS = 100
const CLIENT_TIMEOUT_MS = 5000
const NOON = 1_800_000_000_000

/** One request, with the size of its body and of its response. */
interface LoggedCall {
  readonly from: string
  readonly to: string
  readonly isRemote: boolean
  bytes: number
}

/** The outcome of a client's request: the value read, the outcome kind or the error code. */
interface TimedOutcome {
  readonly outcome: string | null
  readonly millis: number
}

interface TestNode {
  readonly kv: KeyValue
  readonly store: VersionedStore
  readonly storage: MemoryStorage
  readonly ring: { records: readonly EncodedRecord[]; trusted: boolean }
}

/** Node n23 is the third node of dc2. */
const getDatacenter = (name: string): string => `dc${name[1]}`

export class DatacenterCluster {
  readonly time = new VirtualTime()
  readonly calls: LoggedCall[] = []
  /** The nodes that gossip reports as down. */
  readonly down = new Set<string>()
  /** Each hint as `replica key`. */
  readonly hints = new Set<string>()
  /** Whether a message is lost. Its sender learns of that only through a timeout. */
  drops: (from: string, to: string) => boolean = () => false
  /** Whether the response to a call of this method is lost. */
  losesReply: (method: string) => boolean = () => false
  /** Whether a connection is refused. */
  refuses: (from: string, to: string) => boolean = () => false
  /** Additional time that a node takes to respond to another node. */
  getExtraDelay: (name: string) => number = () => 0
  /** What gossip knows about broken links; see `Node.findRelays`. */
  findRelays: (from: string, to: string) => readonly string[] | undefined = () => undefined
  /** A timestamp for rows that a test stores directly. */
  readonly timestamp = { millis: NOON, counter: 0, hostId: hostIdFor('n11') }
  readonly names: readonly string[]
  private readonly clock = { ...this.time.clock(), after: this.time.after.bind(this.time) }
  private readonly nodes = new Map<string, TestNode>()
  private readonly label: string

  /**
   * Creates a cluster whose stores already know their latest timestamps.
   * @param sizes the number of nodes in each datacenter
   */
  static async start(
    sizes: readonly number[],
    features: number = MAX_FEATURE_LEVEL,
  ): Promise<DatacenterCluster> {
    const cluster = new DatacenterCluster(sizes, features)
    for (const { store } of cluster.nodes.values()) await store.getLatestTimestamp()
    await cluster.advance(0)
    return cluster
  }

  private constructor(sizes: readonly number[], features: number) {
    this.names = sizes.flatMap((size, dc) =>
      Array.from({ length: size }, (_, i) => `n${dc + 1}${i + 1}`),
    )
    const factors = Object.fromEntries(sizes.map((size, dc) => [`dc${dc + 1}`, size]))
    const ring = applyChanges(
      bootstrapRing(...this.names.map((name) => `${name}@${getDatacenter(name)}/rack1`)),
      [{ kind: 'create', name: 'shop', replication: networkTopologyStrategy(factors) }],
    )
    this.label = getKeyspaceLabel(assertDefined(ring.record.keyspaces[0], 'a keyspace'))
    const records = [{ ...ring, record: { ...ring.record, features } }]
    const toName = (hostId: string): string => `n${hostId.slice(-2)}`
    const noop = (): void => undefined
    for (const name of this.names) {
      const node = {
        records,
        trusted: true,
        isPresent: (hostId: string) => !this.down.has(toName(hostId)),
        addressOf: toName,
        findRelays: (hostId: string) => this.findRelays(name, toName(hostId))?.map(hostIdFor),
        time: (now: number) => NOON + now,
      }
      const storage = new MemoryStorage()
      const store = new VersionedStore(storage)
      const kv = new KeyValue({
        storage,
        store,
        cluster: new ClusterView(node, hostIdFor(name), getDatacenter(name)),
        rpc: { ask: (...request) => this.call(name, ...request) },
        time: this.clock,
        missedLog: { recordMissWhileDown: noop, recordMissWhileUp: noop, onWriteAccepted: noop },
        hints: { add: (hostId, key) => this.hints.add(`${toName(hostId)} ${key.join()}`) },
        sendCommand: noop,
        startupGraceMs: 0,
      })
      this.nodes.set(name, { kv, store, storage, ring: node })
    }
  }

  /** The bytes of all requests and responses between datacenters. */
  get linkBytes(): number {
    return this.calls.reduce((sum, { isRemote, bytes }) => sum + (isRemote ? bytes : 0), 0)
  }

  getNode(name: string): TestNode {
    return assertDefined(this.nodes.get(name), 'a node')
  }

  /** Drops all messages between datacenters. Gossip does not notice. */
  cutLink(): void {
    this.drops = (from, to) => getDatacenter(from) !== getDatacenter(to)
  }

  /** Gives one node a newer ring record, in which another node is banned. */
  banAt(name: string, banned: string): void {
    const { ring } = this.getNode(name)
    const current = assertDefined(ring.records.at(-1), 'a record')
    const { epoch } = current.record
    const ban = { hostId: hostIdFor(banned), name: banned, as: 'removed', epoch } as const
    const record = { ...current.record, epoch: epoch + 1, banned: [ban] }
    ring.records = [...ring.records, { ...current, record }]
  }

  markDown(...names: string[]): void {
    for (const name of names) this.down.add(name)
    for (const { kv } of this.nodes.values()) kv.tick()
  }

  /** Sends a request through n11, and runs until it has ended. */
  request(
    kind: 'put' | 'batch' | 'get',
    level: ConsistencyLevel,
    key: string,
    value = '',
  ): Promise<TimedOutcome> {
    const { kv } = this.getNode('n11')
    const row = { keyspace: 'shop', key: encodeUtf8(key), level }
    if (kind === 'get') return this.run(kv.get(row, CLIENT_TIMEOUT_MS))
    const put = { ...row, value: encodeUtf8(value), seen: MIN_HLC_TIME }
    if (kind === 'put') return this.run(kv.put(put, CLIENT_TIMEOUT_MS))
    return this.run(
      kv.putAll([put], CLIENT_TIMEOUT_MS).then(([result]) => assertDefined(result, 'a result')),
    )
  }

  async run(request: Promise<GetResult | PutResult>): Promise<TimedOutcome> {
    const startedAt = this.time.now
    let hasEnded = false
    const ending = request.finally(() => (hasEnded = true))
    await this.time.until(() => hasEnded, Infinity)
    return { outcome: describeResult(await ending), millis: this.time.now - startedAt }
  }

  async advance(millis: number): Promise<void> {
    const end = this.time.now + millis
    await this.time.until(() => false, end)
    this.time.now = end
  }

  getStorageKey(key: string): Uint8Array {
    return encodeRowKey(this.label, encodeUtf8(key))
  }

  /** The nodes that store the row. */
  async listHolders(key: string): Promise<string[]> {
    const rows = await Promise.all(
      this.names.map((name) => this.getNode(name).storage.get(this.getStorageKey(key))),
    )
    return this.names.filter((_, i) => rows[i] !== undefined)
  }

  /** The nodes for which there is a hint of the row. */
  listHinted(key: string): string[] {
    const suffix = ` ${this.getStorageKey(key).join()}`
    const hints = [...this.hints].filter((hint) => hint.endsWith(suffix))
    return hints.map((hint) => hint.slice(0, -suffix.length)).sort()
  }

  private async call(
    from: string,
    ...[to, method, body, { timeout }]: Parameters<Rpc['ask']>
  ): Promise<Uint8Array> {
    const isRemote = getDatacenter(from) !== getDatacenter(to)
    const oneWayMs = (isRemote ? REMOTE_ROUND_TRIP_MS : LOCAL_ROUND_TRIP_MS) / 2
    const logged = { from, to, isRemote, bytes: body.length }
    this.calls.push(logged)
    const travel = (source: string, target: string, millis: number): Promise<unknown> =>
      this.drops(source, target) ? new Promise(() => undefined) : this.clock.sleep(millis)
    const exchange = async (): Promise<Uint8Array> => {
      await travel(from, to, oneWayMs)
      if (this.refuses(from, to)) throw new RpcError('unreachable', 'connection refused')
      const response = await this.getNode(to).kv.answer(method, body).catch(throwRefusal)
      logged.bytes += response.length
      if (this.losesReply(method)) throw new RpcError('broken', 'connection lost')
      await travel(to, from, oneWayMs + this.getExtraDelay(to))
      return response
    }
    const response = await withTimeout(exchange(), timeout, this.clock.after)
    if (response === undefined) throw new RpcError('timeout', 'no response')
    return response
  }
}

/** Reports a handler's error as the RPC layer does. */
function throwRefusal(error: unknown): never {
  throw new RpcError('refused', errorMessage(error))
}

function describeResult(result: GetResult | PutResult): string | null {
  if (result.kind !== 'ended') return result.kind
  const { outcome } = result
  if (outcome.kind !== 'row') return outcome.kind === 'failed' ? outcome.trouble : outcome.kind
  const value = outcome.value && decodeRowVersion(outcome.value)?.value
  return value ? (readUtf8(value) ?? null) : null
}
