/**
 * The embedded stores of a ring's members in virtual time, without gossip or consensus. The test
 * supplies the ring records, whose first keyspace is `shop`. Nodes are identified by name.
 */
import { assertDefined } from '../../../../../src/base/assert.ts'
import type { ConsistencyLevel } from '../../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../../src/base/machine.ts'
import { encodeUtf8 } from '../../../../../src/base/utf8.ts'
import type { EncodedRecord } from '../../../../../src/cluster/record/record-codec.ts'
import { getKeyspaceLabel } from '../../../../../src/cluster/record/record.ts'
import type { PutResult } from '../../../../../src/features/kv/core/requests/key-value.ts'
import { encodeRowKey } from '../../../../../src/features/kv/core/row.ts'
import { encodeRowVersion, type Version } from '../../../../../src/features/kv/core/version.ts'
import { hostIdFor } from '../../../../cluster/fixture.ts'
import { VirtualTime } from '../../../../harness/virtual-time.ts'
import { Clients, describeResult } from './clients.ts'
import { STEADY_CONDITIONS, type Conditions } from './conditions.ts'
import { DataNode } from './data-node.ts'
import { Gossip, START_TIME } from './gossip.ts'
import { Network } from './network.ts'

const REQUEST_TIMEOUT_MS: Millis = 5000
const HOUR_MS: Millis = 3_600_000

/** The default timestamp of a version that a test stores directly. */
export const TIMESTAMP = { millis: START_TIME, counter: 0, hostId: hostIdFor('n11') }

/** The outcome of a request, as `describeResult` gives it, and the virtual time that it took. */
interface TimedOutcome {
  readonly outcome: string | null
  readonly millis: Millis
}

export class DataCluster {
  readonly time = new VirtualTime()
  readonly gossip = new Gossip()
  readonly clients = new Clients(this)
  readonly network: Network
  readonly conditions: Conditions
  /** The hints of the nodes that run no row services, each as `replica key`. */
  readonly hints = new Set<string>()
  /** The ring records, oldest first. A test may give single nodes other ones. */
  records: readonly EncodedRecord[]
  private readonly nodes = new Map<string, DataNode>()

  constructor(ring: EncodedRecord, conditions = STEADY_CONDITIONS) {
    this.records = [ring]
    this.conditions = conditions
    const getDc = (name: string): string => this.nodes.get(name)?.dc ?? 'dc1'
    this.network = new Network(this.time, conditions, (from, to) => getDc(from) !== getDc(to))
    this.startNewMembers()
  }

  get names(): string[] {
    return [...this.nodes.keys()]
  }

  get ring(): EncodedRecord {
    return assertDefined(this.records.at(-1), 'a record')
  }

  /** The label of the keyspace. */
  get keyspace(): string {
    return getKeyspaceLabel(assertDefined(this.ring.record.keyspaces[0], 'a keyspace'))
  }

  getNode(name: string): DataNode {
    return assertDefined(this.nodes.get(name), 'a node')
  }

  /** Starts a node for each member of the ring that has none, and returns these nodes. */
  startNewMembers(): DataNode[] {
    const members = this.ring.record.members.filter(({ name }) => !this.nodes.has(name))
    for (const { name, dc } of members) this.nodes.set(name, new DataNode(this, name, dc))
    return members.map(({ name }) => this.getNode(name))
  }

  restart(name: string): void {
    this.nodes.set(name, new DataNode(this, name, this.getNode(name).dc))
  }

  /** Replaces the ring records of all nodes. */
  setRecords(...records: EncodedRecord[]): void {
    this.records = records
    for (const { membership } of this.nodes.values()) membership.records = records
    this.tick()
  }

  /** Gives one node a newer ring record, in which another node is banned. */
  banAt(name: string, banned: string): void {
    const { membership } = this.getNode(name)
    const current = assertDefined(membership.records.at(-1), 'a record')
    const { epoch } = current.record
    const ban = { hostId: hostIdFor(banned), name: banned, as: 'removed', epoch } as const
    const record = { ...current.record, epoch: epoch + 1, banned: [ban] }
    membership.records = [...membership.records, { ...current, record }]
  }

  markDown(...names: string[]): void {
    for (const name of names) this.gossip.down.add(name)
    this.tick()
  }

  /** Lets the requests in flight notice a change in what gossip reports. */
  tick(): void {
    for (const { kv } of this.nodes.values()) kv.tick()
  }

  async advance(millis: Millis): Promise<void> {
    const end = this.time.now + millis
    await this.time.until(() => false, end)
    this.time.now = end
  }

  /** Returns whether the condition was met within the limit. */
  runUntil(isDone: () => boolean, limitMs = HOUR_MS): Promise<boolean> {
    return this.time.until(isDone, this.time.now + limitMs)
  }

  /** Runs until a request has ended. */
  async run(request: Promise<PutResult>): Promise<TimedOutcome> {
    const startedAt = this.time.now
    let hasEnded = false
    const ending = request.finally(() => (hasEnded = true))
    await this.runUntil(() => hasEnded, Infinity)
    return { outcome: describeResult(await ending), millis: this.time.now - startedAt }
  }

  /** Sends a single write, a batch of one write or a single read, and runs until it has ended. */
  request(
    kind: 'put' | 'batch' | 'get',
    level: ConsistencyLevel,
    key: string,
    value = '',
  ): Promise<TimedOutcome> {
    const route = kind === 'batch' ? { isBulk: true } : { isSingle: true }
    const request = { key, level, value: kind === 'get' ? undefined : value, ...route }
    return this.run(this.clients.start(request, REQUEST_TIMEOUT_MS))
  }

  getStorageKey(key: string): Uint8Array {
    return encodeRowKey(this.keyspace, encodeUtf8(key))
  }

  /** Stores a version on these nodes only, as a write that reached no others does. */
  async storeVersion(
    names: readonly string[],
    key: string,
    text: string,
    version: Partial<Version> = {},
  ): Promise<void> {
    const value = encodeRowVersion({ stamp: TIMESTAMP, value: encodeUtf8(text), ...version })
    for (const name of names)
      await this.getNode(name).store.put({ key: this.getStorageKey(key), value })
  }

  /** The nodes that store the row. */
  async listHolders(key: string): Promise<string[]> {
    const reads = this.names.map((name) => this.getNode(name).storage.get(this.getStorageKey(key)))
    const rows = await Promise.all(reads)
    return this.names.filter((_, i) => rows[i] !== undefined)
  }

  /** The nodes for which `hints` has a hint of the row. */
  listHinted(key: string): string[] {
    const suffix = ` ${this.getStorageKey(key).join()}`
    const hints = [...this.hints].filter((hint) => hint.endsWith(suffix))
    return hints.map((hint) => hint.slice(0, -suffix.length)).sort()
  }
}
