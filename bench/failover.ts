/**
 * Measures the failover of a leader and of shards among three instances of an application.
 * bench/README.md describes the method.
 *
 *   node bench/failover.ts SIGKILL|SIGTERM [STOPS]
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { assertDefined } from '../src/base/assert.ts'
import { freeAddress } from '../test/harness/ports.ts'
import { awaitWithTimeout, until } from '../test/harness/until.ts'
import { bundleScript } from './bundle.ts'
import type { InstanceReport } from './failover-instance.ts'
import { printRecord, RECORDS } from './publish/records.ts'

const WARM_UP_MS = 5000
/** The time from the join of one instance to the stop of the next. */
const PAUSE_MS = 2000

const signal = v.parse(RECORDS.failover.entries.signal, process.argv[2])
const stops = Number(process.argv[3] ?? 9)
const program = bundleScript('failover-instance')
const addresses = [await freeAddress(), await freeAddress(), await freeAddress()]

let leader:
  | { readonly index: number; readonly child: ChildProcess; readonly since: number }
  | undefined
/** The requests that have ended since the last stop. */
let requests: Extract<InstanceReport, { kind: 'request' }>[] = []

/** Resolves when the instance has joined. It exits with this process. */
async function startInstance(index: number): Promise<void> {
  const args = [`n${index}`, assertDefined(addresses[index], 'an address'), addresses.join()]
  const child = fork(program, args, { execArgv: [] })
  let hasJoined = false
  child.on('message', (report: InstanceReport) => {
    if (report.kind === 'request') requests.push(report)
    else if (report.kind === 'leads') leader = { index, child, since: performance.now() }
    else hasJoined = true
  })
  await until(() => hasJoined, `the join of n${index}`)
}

async function waitForLeader() {
  await until(() => leader !== undefined, 'a leader')
  return assertDefined(leader, 'a leader')
}

async function restartLeader() {
  const { index, child } = await waitForLeader()
  leader = undefined
  requests = []
  const stoppedAt = performance.now()
  child.kill(signal)
  await awaitWithTimeout(once(child, 'exit'), `the exit of n${index}`)
  const { since } = await waitForLeader()
  await startInstance(index)
  await sleep(PAUSE_MS)
  return { leaderMs: since - stoppedAt, requests }
}

await Promise.all(addresses.map((_, index) => startInstance(index)))
await waitForLeader()
await sleep(WARM_UP_MS)
const restarts = []
while (restarts.length < stops) restarts.push(await restartLeader())
const allRequests = restarts.flatMap((each) => each.requests)
printRecord('failover', {
  signal,
  leaderMs: restarts.map(({ leaderMs }) => Math.round(leaderMs)),
  shardMs: restarts.map((each) =>
    Math.round(Math.max(...each.requests.map(({ millis }) => millis))),
  ),
  requests: allRequests.length,
  failedRequests: allRequests.filter(({ hasFailed }) => hasFailed).length,
})
// Exits once the record is written. The instances would keep this process alive.
process.stdout.write('', () => process.exit())
