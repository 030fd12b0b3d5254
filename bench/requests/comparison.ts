/** Runs the load generator against a set of servers. */
import { execFile } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as v from 'valibot'
import { buildGoClient } from './etcd.ts'
import type { VoterCluster } from './voters.ts'

const run = promisify(execFile)

/** The output of the Go client. Times are in milliseconds. */
const Load = v.object({
  rate: v.number(),
  p50: v.number(),
  p99: v.number(),
  /** CPU time of all servers per request. */
  spent: v.number(),
  /** Fraction of the machine's CPUs that the clients used. */
  clients: v.number(),
})
export type Load = v.InferOutput<typeof Load>

export interface Servers {
  readonly kind: 'http' | 'etcd' | 'cql'
  readonly urls: readonly string[]
  readonly pids: readonly number[]
}

interface Workload {
  readonly operation: 'read' | 'write'
  readonly clients: number
  readonly rows: number
  readonly valueBytes: number
  /** The client's flags for the numbers of warm-up requests and measured requests. */
  readonly countFlags: readonly string[]
}

export function describeServers(
  voters: Pick<VoterCluster, 'names' | 'pid' | 'apiAddress'>,
  path: string,
): Servers {
  return {
    kind: 'http',
    pids: voters.names.map((name) => voters.pid(name)),
    urls: voters.names.map((name) => `http://${voters.apiAddress(name)}${path}`),
  }
}

export async function withClient<T>(
  work: (client: string, folder: string) => Promise<T>,
): Promise<T> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-requests-'))
  return await work(buildGoClient(folder.path), folder.path)
}

export async function runLoad(client: string, workload: Workload, servers: Servers): Promise<Load> {
  const { operation, clients, rows, valueBytes, countFlags } = workload
  const { kind, urls, pids } = servers
  const workloadFlags = [
    '-kind',
    kind,
    '-what',
    operation,
    '-clients',
    String(clients),
    '-rows',
    String(rows),
    '-bytes',
    String(valueBytes),
    // Each run starts at another row, so that it does not find its rows in a cache.
    '-first',
    String(randomInt(rows)),
  ]
  const targetFlags = ['-endpoints', urls.join(), '-pids', pids.join()]
  const { stdout } = await run(client, ['load', ...workloadFlags, ...targetFlags, ...countFlags])
  return v.parse(Load, JSON.parse(stdout))
}

/** Writes each row once. */
export async function loadRows(
  client: string,
  dataSet: Pick<Workload, 'rows' | 'valueBytes'>,
  servers: Servers,
): Promise<void> {
  const countFlags = ['-count', String(dataSet.rows)]
  await runLoad(client, { ...dataSet, operation: 'write', clients: 128, countFlags }, servers)
}

/** Returns a field of proc(5)'s status file, such as `VmRSS`, in MiB. */
export function readMemoryMib(pid: number, field: string): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) / 1024
}
