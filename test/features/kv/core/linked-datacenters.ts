/**
 * Runs the row services of a ring's members in virtual time, without gossip or consensus. The test
 * supplies the ring records. Counts the bytes that cross between datacenters.
 */
import { createHash } from 'node:crypto'
import { assertDefined } from '../../../../src/base/assert.js'
import {
  CLEANED_METADATA_KEY,
  REPLICA_STATE_METADATA_KEY,
} from '../../../../src/base/metadata-keys.js'
import { readUtf8 } from '../../../../src/base/utf8.js'
import { encodeNumberMetadata } from '../../../../src/features/kv/core/repair/cleanup-metadata.js'
import { RpcError, type Rpc, type Service } from '../../../../src/base/rpc.js'
import type { Entry } from '../../../../src/base/storage.js'
import type { ServiceClock } from '../../../../src/base/timers.js'
import { planStreamTasks } from '../../../../src/cluster/changes/streaming/stream-tasks.js'
import { createFirstRecord } from '../../../../src/cluster/plan/first-record.js'
import { getReplicaPlan, includesReplica } from '../../../../src/cluster/plan/replica-plan.js'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.js'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.js'
import { findRingMember, getKeyspaceLabel } from '../../../../src/cluster/record/record.js'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.js'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.js'
import { Hints } from '../../../../src/features/kv/core/repair/hints.js'
import { MissedLog } from '../../../../src/features/kv/core/requests/missed-log.js'
import { RowServices } from '../../../../src/features/kv/core/row-services.js'
import { ALL_ROWS, decodeRowLocation } from '../../../../src/features/kv/core/row.js'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.js'
import type { RangeStreamerSettings } from '../../../../src/features/kv/core/streaming/range-streamer.js'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.js'
import { networkTopologyStrategy } from '../../../../src/ring/replication.js'
import { MemoryWal } from '../agent/streaming-fixtures.js'
import { applyChanges, createJoiningNode, hostIdFor } from '../../../cluster/fixture.js'
import { VirtualTime } from '../../../harness/virtual-time.js'

const LINK_ROUND_TRIP_MS = 100
const LOCAL_ROUND_TRIP_MS = 1
const TOKENS_PER_NODE = 2
const HOUR_MS = 3_600_000

const createSha256 = () => createHash('sha256')

export interface LinkedNode {
  readonly cluster: ClusterView
  readonly storage: MemoryStorage
  readonly store: VersionedStore
  readonly hints: Hints
  readonly missedLog: MissedLog
  readonly services: RowServices
}

type Factors = Readonly<Record<string, number>>

export class LinkedDatacenters {
  readonly time = new VirtualTime()
  /** The host IDs of the nodes that gossip reports as down. */
  readonly down = new Set<string>()
  /** The host IDs of the nodes that have finished streaming. */
  readonly streamed = new Set<string>()
  /** Payload bytes in both directions, between datacenters and in total. */
  readonly bytes = { link: 0, total: 0 }
  readonly records: EncodedRecord[]
  /** Whether nodes see the metadata that others have published. */
  hasGossip = true
  /** The published values, by key and host ID. */
  private readonly metadata = new Map<string, Map<string, Uint8Array>>()
  private readonly nodes = new Map<string, LinkedNode>()
  private readonly servers = new Map<string, Service>()
  private readonly clock: ServiceClock = {
    ...this.time.clock(),
    after: (delayMs, callback) => this.time.after(delayMs, callback),
  }

  /** @param sizes the number of nodes in each datacenter, which are named n1, n2 and so on */
  constructor(sizes: Factors, replication: Factors, featureLevel = MAX_FEATURE_LEVEL) {
    const founders = Object.entries(sizes)
      .flatMap(([dc, size]) => Array.from({ length: size }, () => dc))
      .map((dc, i) => createJoiningNode(`n${i + 1}@${dc}/rack1`, TOKENS_PER_NODE, featureLevel))
    const create = { name: 'shop', replication: networkTopologyStrategy(replication) }
    this.records = [applyChanges(createFirstRecord(founders, 0), [{ kind: 'create', ...create }])]
  }

  get current(): EncodedRecord {
    return assertDefined(this.records.at(-1), 'a record')
  }

  get keyspace(): string {
    return getKeyspaceLabel(assertDefined(this.current.record.keyspaces[0], 'a keyspace'))
  }

  getNode(name: string): LinkedNode {
    return assertDefined(this.nodes.get(hostIdFor(name)), name)
  }

  /** Starts the row services of the members that have none yet. */
  async start(settings: Partial<RangeStreamerSettings> = {}): Promise<this> {
    for (const { hostId } of this.current.record.members)
      if (!this.nodes.has(hostId)) this.nodes.set(hostId, await this.createNode(hostId, settings))
    return this
  }

  /** Returns the rows of which a node is a replica, before or after any current movement. */
  filterReplicated(name: string, rows: readonly Entry[]): Entry[] {
    return rows.filter(({ key }) => {
      const location = assertDefined(decodeRowLocation(key), 'a row key')
      const sets = getReplicaPlan(this.current.record, location)?.writes ?? []
      return sets.some((replicas) => includesReplica(replicas, hostIdFor(name)))
    })
  }

  /** Stores each row on those of the given nodes that replicate it. */
  async write(names: readonly string[], rows: readonly Entry[]): Promise<void> {
    for (const name of names)
      await this.getNode(name).store.merge(this.filterReplicated(name, rows))
  }

  async readRows(name: string): Promise<Entry[]> {
    const rows: Entry[] = []
    for await (const batch of this.getNode(name).storage.scan(ALL_ROWS)) rows.push(...batch)
    return rows
  }

  alter(replication: Factors): void {
    const change = { name: 'shop', replication: networkTopologyStrategy(replication) }
    this.records.push(applyChanges(this.current, [{ kind: 'alter', ...change }]))
  }

  /** Starts a movement in which all these nodes join. Each is given as in `n7@dc1/rack1`. */
  async join(specs: readonly string[]): Promise<void> {
    const { features } = this.current.record
    const joins = specs.map((spec) => {
      return { kind: 'join', who: createJoiningNode(spec, TOKENS_PER_NODE, features) } as const
    })
    this.records.push(applyChanges(this.current, joins))
    await this.start()
  }

  /** Streams the current movement to the given nodes. Returns whether all of them finished. */
  stream(names: readonly string[]): Promise<boolean> {
    const { record } = this.current
    const move = assertDefined(record.moves[0], 'a movement')
    for (const name of names) {
      const tasks = planStreamTasks(record, move, hostIdFor(name))
      this.getNode(name).services.streamer.startMove({ move: move.id, epoch: move.since, tasks })
    }
    return this.runUntil(() => names.every((name) => this.streamed.has(hostIdFor(name))))
  }

  runUntil(isDone: () => boolean): Promise<boolean> {
    return this.time.until(isDone, this.time.now + HOUR_MS)
  }

  /** Makes every member report that it has no rows of ranges that it does not own. */
  publishCleanup(): void {
    const { members, epoch } = this.current.record
    for (const { hostId } of members)
      this.publish(hostId, CLEANED_METADATA_KEY, encodeNumberMetadata(epoch))
  }

  getGossipedState(name: string): string | undefined {
    const value = this.metadata.get(REPLICA_STATE_METADATA_KEY)?.get(hostIdFor(name))
    return value && readUtf8(value)
  }

  private publish(hostId: string, key: string, value: Uint8Array | null): void {
    const values = this.metadata.get(key) ?? new Map<string, Uint8Array>()
    this.metadata.set(key, values)
    if (value === null) values.delete(hostId)
    else values.set(hostId, value)
  }

  private async createNode(
    self: string,
    settings: Partial<RangeStreamerSettings>,
  ): Promise<LinkedNode> {
    const { clock, records } = this
    const ignore = (): undefined => undefined
    const now = (): number => clock.now()
    const node = {
      records,
      trusted: true,
      isPresent: (hostId: string) => !this.down.has(hostId),
      addressOf: (hostId: string) => hostId,
      time: now,
      said: (key: string) => new Map(this.hasGossip ? this.metadata.get(key) : []),
    }
    const storage = new MemoryStorage()
    const store = new VersionedStore(storage)
    const hints = await Hints.open(storage, { pause: () => clock.sleep(1), time: now })
    const logFile = { write: () => Promise.resolve(), after: clock.after, wallTime: now }
    const missedLog = new MissedLog({ missed: [] }, logFile)
    const cluster = new ClusterView(node, self, '')
    const services = new RowServices({
      cluster,
      rawStorage: storage,
      store,
      hints,
      journal: await StreamingJournal.open(new MemoryWal()),
      missedLog,
      rpc: this.createRpc(self),
      settings: { rate: 0, linkRate: 0, parallel: 4, ...settings },
      time: clock,
      hash: createSha256,
      sessionId: 1,
      getStoredBytes: () => 0,
      sendCommand: (command) => {
        if (command.kind === 'copied') this.streamed.add(self)
        if (command.kind === 'publish') this.publish(self, command.key, command.value)
      },
      log: ignore,
      reportFinding: ignore,
      onStaleDisk: ignore,
    })
    return { cluster, storage, store, hints, missedLog, services }
  }

  private createRpc(self: string): Rpc {
    const getDc = (hostId: string) => findRingMember(this.current.record, hostId)?.dc
    const count = (to: string, { length }: Uint8Array): void => {
      this.bytes.total += length
      if (getDc(to) !== getDc(self)) this.bytes.link += length
    }
    const connect = async (to: string, body: Uint8Array): Promise<Service> => {
      await this.clock.sleep(getDc(to) === getDc(self) ? LOCAL_ROUND_TRIP_MS : LINK_ROUND_TRIP_MS)
      if (this.down.has(to)) throw new RpcError('unreachable', 'the node is down')
      count(to, body)
      return assertDefined(this.servers.get(to), 'a server')
    }
    return {
      serve: (service) => this.servers.set(self, service),
      close: () => Promise.resolve(),
      ask: async (to, method, body) => {
        const response = await (await connect(to, body)).answer(method, body, self)
        count(to, response)
        return response
      },
      async *open(to, method, body) {
        const server = await connect(to, body)
        try {
          for await (const chunk of server.stream(method, body, new Uint8Array(), self)) {
            count(to, chunk.position)
            count(to, chunk.bytes)
            yield chunk
          }
        } catch (error) {
          throw new RpcError('refused', 'the stream was rejected', error)
        }
      },
    }
  }
}
