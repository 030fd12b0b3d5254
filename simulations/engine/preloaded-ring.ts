/**
 * Creates a large cluster with a preloaded ring: the members know each other and have the first
 * record on disk. Discovery and bootstrap would take far longer than the change under test.
 */
import { assertDefined } from '../../src/base/assert.ts'
import { ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import type { JoiningNode } from '../../src/cluster/change-request.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import {
  decodeRecord,
  encodeRecord,
  type EncodedRecord,
} from '../../src/cluster/record/record-codec.ts'
import type { ConfigEntry } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import type { VirtualHost } from './host.ts'
import type { PlannedRing } from './scenario.ts'
import { World, type WorldOptions } from './world.ts'

export interface PreloadedRingOptions {
  readonly nodes: number
  readonly seed?: number
  readonly tokens?: number
  /** The ring's feature level. Defaults to the highest. */
  readonly features?: number
  /** Settings that differ from their defaults, sorted by name. */
  readonly config?: readonly ConfigEntry[]
  /** Whether the nodes wait for a data plane to stream their ranges; see `timed-streams.ts`. */
  readonly keepsData?: boolean
  /** Returns the datacenter of a node. By default, all are in `dc1`. */
  readonly getDatacenter?: (index: number) => string
  readonly make?: WorldOptions['make']
}

interface FirstRecordOptions extends Pick<PreloadedRingOptions, 'features' | 'config'> {
  readonly tokens: number
  readonly replicas?: number
  /** The replicas in each datacenter, if the ring has others than `dc1`. */
  readonly factors?: Readonly<Record<string, number>>
}

const DEFAULT_TOKENS = 16
const DEFAULT_REPLICAS = 3
const RACK_COUNT = 3

export function rackForIndex(index: number): string {
  return `rack${index % RACK_COUNT}`
}

/**
 * The nodes `n0`, `n1`, ... are spread over three racks, with one keyspace of replication factor 3.
 */
export function createWorldWithRing({
  nodes,
  seed = 1,
  tokens = DEFAULT_TOKENS,
  features = MAX_FEATURE_LEVEL,
  config = [],
  keepsData = false,
  getDatacenter = () => 'dc1',
  make,
}: PreloadedRingOptions): World {
  const world = new World({ seed, tokens, keepsData, ...(make && { make }) })
  for (let i = 0; i < nodes; i++)
    world.add(`n${i}`, { dc: getDatacenter(i), rack: rackForIndex(i) })
  preloadRing(world.hosts, { tokens, features, config })
  world.settle(world.hosts)
  return world
}

/** Writes the first record of a ring to the disks of its members, which have not started yet. */
export function preloadRing(
  hosts: readonly VirtualHost[],
  { tokens, replicas, factors, features = MAX_FEATURE_LEVEL, config }: FirstRecordOptions,
): void {
  const initialMembers = hosts.map(({ name, hostId, address, dc, rack }): JoiningNode => {
    return { hostId, name, address, dc, rack, tokens, features }
  })
  // Each node recognizes the buffer of a decoded record, and need not hash it again.
  const { bytes } = assertDefined(
    decodeRecord(createInitialRecord(initialMembers, config, replicas, factors).bytes),
    'a valid record',
  )
  for (const host of hosts) host.disk.set(ringKeys.record, bytes)
}

/** Like `preloadRing`, for a scenario. The record holds its cluster-wide setting. */
export function preloadPlannedRing(hosts: readonly VirtualHost[], ring: PlannedRing): void {
  const { batchWindow = 0 } = ring.settings
  const config = batchWindow > 0 ? [{ name: 'batchWindow', value: String(batchWindow) }] : []
  preloadRing(hosts, { ...ring, config })
}

/** Returns a first ring record with the given settings and one keyspace. */
export function createInitialRecord(
  initialMembers: readonly JoiningNode[],
  config: readonly ConfigEntry[] = [],
  replicas = DEFAULT_REPLICAS,
  factors: FirstRecordOptions['factors'] = { dc1: replicas },
): EncodedRecord {
  const { record } = createFirstRecord(initialMembers, 0)
  const keyspaces = [{ name: 'shop', replication: networkTopologyStrategy(factors), born: 1 }]
  return assertDefined(encodeRecord({ ...record, keyspaces, config }), 'a record that fits')
}
