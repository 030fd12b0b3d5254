/**
 * Compares the read and write rates of three agents with those of etcd, and then their memory.
 * Last, measures the Node.js client.
 */
import { join } from 'node:path'
import { printRecord } from '../publish/records.ts'
import {
  describeServers,
  loadRows,
  readMemoryMib,
  runLoad,
  withClient,
  type Servers,
} from './comparison.ts'
import { Etcd } from './etcd.ts'
import { createBenchKeyspace } from './keyspace.ts'
import { measureNodeClient } from './node-client.ts'
import { VoterCluster } from './voters.ts'

/** Small enough that several clusters are loaded and measured within minutes. */
const DATA_SET = { rows: 20_000, valueBytes: 1000 }
const PATH = '/v1/kv/bench/'
/**
 * Each run takes about ten seconds. The longest load comes first, so that its unmeasured round warms
 * the servers up: V8 is still compiling after tens of thousands of requests.
 */
const LOADS = [
  { clients: 128, countFlags: ['-before', '1000', '-count', '50000'] },
  { clients: 16, countFlags: ['-before', '500', '-count', '20000'] },
  { clients: 1, countFlags: ['-before', '200', '-count', '3000'] },
] as const
const WORKLOADS = (['write', 'read'] as const).flatMap((operation) =>
  LOADS.map((load) => ({ ...DATA_SET, ...load, operation })),
)
type Workload = (typeof WORKLOADS)[number]

interface Contender {
  readonly subject: { readonly system: string; readonly version?: string }
  readonly servers: Servers
  /** Runs after each round of writes, outside the measured time. */
  readonly afterWrites?: () => Promise<void>
}

/** @param otherBuild the path of another build's `murmur.js`, whose rates are compared too */
export function compareRates(rounds: number, otherBuild?: string): Promise<void> {
  return withClient(async (client, folder) => {
    const current = new VoterCluster(['--kv'])
    const clusters = new Map([['murmur', current]])
    if (otherBuild !== undefined) clusters.set('released', new VoterCluster(['--kv'], otherBuild))
    const etcd = new Etcd(join(folder, 'etcd'))
    try {
      // Of two identical clusters that start in turn, the first is up to a quarter slower afterwards.
      const builds = await Promise.all(
        [...clusters].map(([system, cluster]) => startAgents(client, system, cluster)),
      )
      const contenders = [await startEtcd(client, etcd), ...builds]
      for (const workload of WORKLOADS) await runInTurns(client, workload, contenders, rounds)
      for (const contender of contenders) printMemory(contender)
      const agents = current.names.map((name) => current.apiAddress(name))
      await measureNodeClient(agents, DATA_SET.rows, rounds)
    } finally {
      await Promise.all([etcd, ...clusters.values()].map((cluster) => cluster.close()))
    }
  })
}

async function startAgents(
  client: string,
  system: string,
  cluster: VoterCluster,
): Promise<Contender> {
  await cluster.start()
  await createBenchKeyspace(cluster)
  const servers = describeServers(cluster, PATH)
  await loadRows(client, DATA_SET, servers)
  return { subject: { system }, servers }
}

async function startEtcd(client: string, etcd: Etcd): Promise<Contender> {
  await etcd.start()
  const servers: Servers = { kind: 'etcd', urls: await etcd.listUrlsLeaderFirst(), pids: etcd.pids }
  await loadRows(client, DATA_SET, servers)
  return {
    subject: { system: 'etcd', version: await etcd.readVersion() },
    servers,
    afterWrites: () => etcd.compactHistory(),
  }
}

/** One more round comes first, which only warms the servers up. */
async function runInTurns(
  client: string,
  workload: Workload,
  contenders: readonly Contender[],
  rounds: number,
): Promise<void> {
  const runs = contenders.map((contender) => ({ ...contender, rates: [] as number[] }))
  for (let round = 0; round <= rounds; round++)
    for (const { servers, rates, afterWrites } of runs) {
      rates.push((await runLoad(client, workload, servers)).rate)
      if (workload.operation === 'write') await afterWrites?.()
    }
  const { operation, clients } = workload
  for (const { subject, rates } of runs)
    printRecord('rate', { ...subject, operation, clients, perSecond: rates.slice(1) })
}

function printMemory({ subject, servers }: Contender): void {
  const read = (field: string): number[] => servers.pids.map((pid) => readMemoryMib(pid, field))
  printRecord('server-memory', {
    ...subject,
    residentMib: read('VmRSS'),
    anonymousMib: read('RssAnon'),
  })
}
