/**
 * Compares QUORUM reads and writes, with and without a fencing token, against an earlier build.
 * Each build has three agents on loopback. The same client alternates between them within each
 * round, so that both see the same machine load. Prints the median over all rounds, in milliseconds
 * per request.
 *
 *   node --import tsx bench/row-writes.ts BEFORE/dist/murmur.js [--rounds 3] [--clients 1,16,128]
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs, promisify } from 'node:util'
import * as v from 'valibot'
import { ensureBuilt } from '../test/harness/live-cluster.js'
import { buildGoClient } from './requests/etcd.js'
import { createBenchKeyspace } from './requests/load.js'
import { VOTERS, VoterCluster } from './requests/voters.js'
import { median } from './statistics.js'

const run = promisify(execFile)
const Load = v.object({ rate: v.number(), p50: v.number() })
const ROWS = 1000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    clients: { type: 'string', default: '1,16,128' },
  },
})
const [before] = positionals
if (before === undefined) throw new RangeError('Name the command of an earlier build.')

const kinds = [
  { name: 'write', what: 'write', path: 'plain/', query: '' },
  { name: 'write with a token', what: 'write', path: 'fenced/', query: '?fence=bench:7' },
  { name: 'read', what: 'read', path: 'plain/', query: '' },
] as const
type Kind = (typeof kinds)[number]

/** @returns the mean time that a client waits for a response, in milliseconds */
async function measureMeanLatency(
  client: string,
  voters: VoterCluster,
  kind: Kind,
  clients: number,
): Promise<number> {
  const urls = VOTERS.map((name) => `http://${voters.apiAddress(name)}/v1/kv/bench/`)
  const counts =
    clients === 1 ? ['-before', '300', '-count', '700'] : ['-before', '3000', '-count', '6000']
  const workloadFlags = ['-what', kind.what, '-query', kind.query, '-clients', String(clients)]
  const pids = VOTERS.map((name) => voters.pid(name)).join()
  const targetFlags = [
    '-pids',
    pids,
    '-endpoints',
    urls.map((url) => url + encodeURIComponent(kind.path)).join(),
  ]
  const { stdout } = await run(client, [
    'load',
    ...workloadFlags,
    ...targetFlags,
    ...counts,
    '-rows',
    String(ROWS),
  ])
  return (1000 * clients) / v.parse(Load, JSON.parse(stdout)).rate
}

/** Writes every row once; the fenced rows are written with their fencing token. */
async function preloadRows(voters: VoterCluster): Promise<void> {
  const url = `http://${voters.apiAddress('n1')}/v1/kv/bench/`
  for (let row = 0; row < ROWS; row++)
    await Promise.all(
      kinds.slice(0, 2).map(async ({ path, query }) => {
        const name = `${encodeURIComponent(path)}row${row}${query === '' ? '?' : `${query}&`}timeout=30000`
        const response = await fetch(url + name, { method: 'PUT', body: 'v' })
        if (!response.ok) throw new Error(await response.text())
      }),
    )
}

await ensureBuilt()
const folder = mkdtempSync(join(tmpdir(), 'murmur-row-writes-'))
const builds = [new VoterCluster(['--kv'], before), new VoterCluster(['--kv'])] as const
try {
  const client = buildGoClient(folder)
  for (const voters of builds) {
    await voters.start()
    await createBenchKeyspace(voters)
    await preloadRows(voters)
  }
  for (const clients of values.clients.split(',').map(Number)) {
    const times = kinds.map((): [number[], number[]] => [[], []])
    for (let round = 0; round < Number(values.rounds); round++)
      for (const [kindIndex, kind] of kinds.entries())
        for (const [i, voters] of builds.entries())
          times[kindIndex]?.[i]?.push(await measureMeanLatency(client, voters, kind, clients))
    const medians = times.map((both) => both.map(median))
    const plain = medians[0]?.[0] ?? Number.NaN
    kinds.forEach(({ name }, kindIndex) => {
      const [then = Number.NaN, now = Number.NaN] = medians[kindIndex] ?? []
      const baseline = name === 'read' ? then : plain
      console.log(
        `${name}, ${clients} clients: ${then.toFixed(2)} ms before, ${now.toFixed(2)} ms now, ` +
          `${(now / baseline).toFixed(2)} times a ${name === 'read' ? 'read' : 'plain write'} before`,
      )
    })
  }
} finally {
  await Promise.all(builds.map((voters) => voters.close()))
  rmSync(folder, { recursive: true })
}
