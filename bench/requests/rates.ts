/**
 * Measures reads and writes of rows: the rates of three agents beside etcd's, and whether a request
 * costs the same in a large cluster as in a small one.
 */
import { join } from 'node:path'
import { assertDefined } from '../../src/base/assert.js'
import { countRequests } from '../../test/features/kv/core/request-counts.js'
import {
  buildFigures,
  compareMemory,
  describeServers,
  loadRows,
  runLoad,
  withClient,
} from './comparison.js'
import type { Load, Servers } from './comparison.js'
import { Etcd } from './etcd.js'
import type { Figure } from './figure.js'
import { createBenchKeyspace } from './keyspace.js'
import { VoterCluster } from './voters.js'

/** Small enough that several clusters are loaded and measured within minutes. */
const DATA_SET = { rows: 20_000, valueBytes: 1000 }
const PATH = '/v1/kv/bench/'
/** Each run takes one or two seconds. */
const LOADS = [
  { clients: 1, countFlags: ['-before', '200', '-count', '600'] },
  { clients: 16, countFlags: ['-before', '500', '-count', '2000'] },
  { clients: 128, countFlags: ['-before', '1000', '-count', '6000'] },
] as const
const BUSY_WRITES = { ...DATA_SET, ...LOADS[2], operation: 'write' } as const
const WORKLOADS = (['write', 'read'] as const).flatMap((operation) =>
  LOADS.map((load) => ({ ...DATA_SET, ...load, operation })),
)
type Workload = (typeof WORKLOADS)[number]

/** @param otherBuild the path of another build's `murmur.js`, whose rates are compared too */
export function benchRates(rounds: number, otherBuild?: string): Promise<Figure[]> {
  const others = otherBuild === undefined ? [] : [{ command: otherBuild }]
  return withLoadedClusters([{}, ...others], (client, folder, clusters) =>
    compareRates(client, folder, rounds, clusters),
  )
}

/** Compares the CPU time per write of six agents with that of three. */
export function benchSixAgents(rounds: number): Promise<Figure[]> {
  return withLoadedClusters([{ size: 6 }, { size: 3 }], (client, _, sixAndThree) =>
    compareCpuTimes(client, rounds, sixAndThree),
  )
}

/**
 * Starts and loads the clusters at the same time. Of two identical clusters that start in turn, the
 * first is up to a quarter slower afterwards.
 */
function withLoadedClusters(
  specs: readonly { readonly command?: string; readonly size?: number }[],
  work: (client: string, folder: string, servers: readonly Servers[]) => Promise<Figure[]>,
): Promise<Figure[]> {
  return withClient(async (client, folder) => {
    const clusters = specs.map(({ command, size }) => new VoterCluster(['--kv'], command, size))
    try {
      const servers = await Promise.all(clusters.map((cluster) => startLoaded(client, cluster)))
      return await work(client, folder, servers)
    } finally {
      await Promise.all(clusters.map((cluster) => cluster.close()))
    }
  })
}

/** Counts the requests between nodes, and the disk syncs. */
export async function countInVirtualTime(): Promise<Figure[]> {
  const figures: Figure[] = []
  for (const [name, cluster, bar] of [
    ['3 nodes', { nodes: 3 }, { none: true }],
    ['3 nodes and one joining', { nodes: 3, isJoining: true }, { none: true }],
    ['6 nodes', { nodes: 6 }, { most: 30 }],
    ['12 nodes', { nodes: 12 }, { most: 60 }],
  ] as const) {
    const writes = await countRequests(cluster, 'write')
    const reads = await countRequests(cluster, 'read')
    const add = (what: string, count: number, target: Figure['bar']): number =>
      figures.push({ what: `${name}: ${what}`, unit: 'per 100', ours: [count], bar: target })
    add('requests for writes', writes.requests, bar)
    add('requests for reads, beside writes', reads.requests, { etcd: [writes.requests] })
    add('disk syncs for writes', writes.syncs, { none: true })
  }
  return figures
}

async function compareRates(
  client: string,
  folder: string,
  rounds: number,
  clusters: readonly Servers[],
): Promise<Figure[]> {
  const etcd = new Etcd(join(folder, 'etcd'))
  try {
    await etcd.start()
    const members: Servers = {
      kind: 'etcd',
      urls: await etcd.listUrlsLeaderFirst(),
      pids: etcd.pids,
    }
    await loadRows(client, DATA_SET, members)
    const systems = [members, ...clusters]
    const figures: Figure[] = []
    for (const workload of WORKLOADS) {
      const [ofEtcd = [], own = [], ofOther] = await runInTurns(client, workload, systems, rounds)
      const label = `${workload.operation}s, clients: ${workload.clients}`
      figures.push(...buildFigures({ label: `${label}, beside etcd` }, own, ofEtcd).slice(0, 1))
      const beside = { label: `${label}, beside the other build`, minRateFraction: 1 }
      if (ofOther !== undefined) figures.push(...buildFigures(beside, own, ofOther).slice(0, -1))
    }
    const ours = assertDefined(clusters[0], 'a cluster of this build')
    return [...figures, ...compareMemory(ours, members, DATA_SET.valueBytes)]
  } finally {
    await etcd.close()
  }
}

/** With more coordinators, each has fewer clients, and so smaller batches. */
async function compareCpuTimes(client: string, rounds: number, sixAndThree: readonly Servers[]) {
  const figures: Figure[] = []
  for (const [name, count, bar] of [
    ['two coordinators', 2, { times: 1.3 }],
    ['every agent a coordinator', 6, { none: true }],
  ] as const) {
    const systems = sixAndThree.map((each) => ({ ...each, urls: each.urls.slice(0, count) }))
    const [large = [], small = []] = await runInTurns(client, BUSY_WRITES, systems, rounds)
    figures.push({
      what: `CPU time per write over six agents, beside three, ${name}`,
      unit: 'ms',
      ours: large.map(({ spent }) => spent),
      bar: { etcd: small.map(({ spent }) => spent), ...bar },
    })
  }
  return figures
}

async function startLoaded(client: string, cluster: VoterCluster): Promise<Servers> {
  await cluster.start()
  await createBenchKeyspace(cluster)
  const servers = describeServers(cluster, PATH)
  await loadRows(client, DATA_SET, servers)
  return servers
}

/** Returns each system's results. One more round comes first, which only warms the servers up. */
async function runInTurns(
  client: string,
  workload: Workload,
  systems: readonly Servers[],
  rounds: number,
): Promise<Load[][]> {
  const runs = systems.map((servers) => ({ servers, results: [] as Load[] }))
  for (let round = 0; round <= rounds; round++)
    for (const { servers, results } of runs) results.push(await runLoad(client, workload, servers))
  return runs.map(({ results }) => results.slice(1))
}
