/**
 * Writes rows through the Node client. It takes the flags of the Go program's `load` command,
 * and prints the same figures. As with etcd, there is one client for each server, and the
 * concurrent calls are spread over them.
 */
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { Client } from '../../src/client/index.js'

const getFlag = (name: string): string => process.argv[process.argv.indexOf(`-${name}`) + 1] ?? ''

const clients = getFlag('endpoints')
  .split(',')
  .map((agents) => new Client({ agents }))
const rows = Number(getFlag('rows'))
const valueBytes = Number(getFlag('bytes'))
/** The index of the next request, which selects its row. */
let nextIndex = Number(getFlag('first'))

/**
 * Runs closed-loop callers: each makes its next call as soon as it has a result.
 * @param count the total number of calls
 * @returns the latency of each call in milliseconds
 */
async function runCalls(count: number): Promise<number[]> {
  const latencies: number[] = []
  const end = nextIndex + count
  const callers = Array.from({ length: Number(getFlag('clients')) }, async (_, caller) => {
    const client = clients[caller % clients.length]
    while (nextIndex < end) {
      const startedAt = performance.now()
      await client?.put('bench', `row${(nextIndex++ * 7919) % rows}`, randomBytes(valueBytes))
      latencies.push(performance.now() - startedAt)
    }
  })
  await Promise.all(callers)
  return latencies
}

/** Returns the total CPU time of the servers. proc(5) reports it in ticks of 10 ms. */
function readServerCpuMillis(): number {
  const ticks = getFlag('pids')
    .split(',')
    .flatMap((pid) => {
      const line = readFileSync(`/proc/${pid}/stat`, 'utf8')
      return line.slice(line.lastIndexOf(')')).split(' ').slice(12, 14)
    })
  return ticks.reduce((sum, each) => sum + Number(each), 0) * 10
}

await runCalls(Number(getFlag('before')))
const count = Number(getFlag('count'))
const start = { time: performance.now(), servers: readServerCpuMillis(), own: process.cpuUsage() }
const latencies = await runCalls(count)
const elapsedMs = performance.now() - start.time
const { user, system } = process.cpuUsage(start.own)
latencies.sort((a, b) => a - b)
console.log(
  JSON.stringify({
    rate: (count / elapsedMs) * 1000,
    p50: latencies[Math.floor(count / 2)],
    p99: latencies[Math.floor(count * 0.99)],
    spent: (readServerCpuMillis() - start.servers) / count,
    clients: (user + system) / 1000 / elapsedMs / availableParallelism(),
  }),
)
