/**
 * Performs a rolling restart of a stateless service with three instances. All instances send
 * requests to shard owners, and the leader runs a timer. Reports how long the timer and the shards
 * were unavailable after each exit, and whether either ever had two owners.
 *
 *   npm run build && node --import tsx bench/redeploy.ts [SIGTERM | SIGKILL] [rounds]
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from './statistics.js'

interface InstanceReport {
  /** The event, such as `lead`, `tick`, `start` or `answered`. */
  readonly what: string
  /** Depends on the event: a fencing token, a shard number, or a latency in milliseconds. */
  readonly of: number
  readonly at: number
}

const [signal = 'SIGTERM', rounds = '10'] = process.argv.slice(2)
const BASE_PORT = 20_000 + (process.pid % 20_000)
const seeds = [0, 1, 2].map((number) => `127.0.0.1:${BASE_PORT + number}`).join()
/** Delay between one instance joining and the next being stopped. */
const RESTART_INTERVAL_MS = 2000

let lastTick = 0
let tickGap = 0
let slowestResponse = 0
let responseCount = 0
let doubleOwnerships = 0
const failures = new Map<string, number>()
/** The current owner of the timer and of each shard; bounded by the number of shards. */
const owners = new Map<string, ChildProcess>()

function recordAcquire(what: string, instance: ChildProcess): void {
  const owner = owners.get(what)
  if (owner !== undefined && owner !== instance) doubleOwnerships++
  owners.set(what, instance)
}

function recordRelease(what: string, instance: ChildProcess): void {
  if (owners.get(what) === instance) owners.delete(what)
}

function handleReport(instance: ChildProcess, { what, of, at }: InstanceReport): void {
  if (what === 'lead') recordAcquire('timer', instance)
  else if (what === 'rest') recordRelease('timer', instance)
  else if (what === 'start') recordAcquire(`part ${of}`, instance)
  else if (what === 'stop') recordRelease(`part ${of}`, instance)
  else if (what === 'tick') {
    if (lastTick > 0) tickGap = Math.max(tickGap, at - lastTick)
    lastTick = at
  } else if (what === 'answered') {
    responseCount++
    slowestResponse = Math.max(slowestResponse, of)
  } else if (what !== 'in') failures.set(what, (failures.get(what) ?? 0) + 1)
}

function startInstance(number: number): ChildProcess {
  const instance = fork('bench/redeploy-instance.mjs', [
    `copy-${number}`,
    `127.0.0.1:${BASE_PORT + number}`,
    seeds,
  ])
  instance.on('message', (report: InstanceReport) => handleReport(instance, report))
  instance.on('exit', () => {
    for (const [what, owner] of owners) if (owner === instance) owners.delete(what)
  })
  return instance
}

function waitUntilJoined(instance: ChildProcess): Promise<void> {
  return new Promise((resolve) => {
    instance.on('message', ({ what }: InstanceReport) => {
      if (what === 'in') resolve()
    })
  })
}

/** Formats the median, maximum and count. */
function formatGaps(gaps: readonly number[]): string {
  return `${Math.round(median(gaps))} ms, at most ${Math.max(...gaps)} ms (${gaps.length})`
}

const instances = [0, 1, 2].map(startInstance)
await Promise.all(instances.map(waitUntilJoined))
while (lastTick === 0) await sleep(100)
await sleep(5000)
responseCount = 0
failures.clear()
const gaps = { timer: [] as number[], keys: [] as number[] }
for (let round = 0; round < Number(rounds); round++)
  for (const [number, instance] of instances.entries()) {
    const wasLeader = owners.get('timer') === instance
    tickGap = 0
    slowestResponse = 0
    const ended = once(instance, 'exit')
    instance.kill(signal as NodeJS.Signals)
    await ended
    const next = startInstance(number)
    instances[number] = next
    await waitUntilJoined(next)
    await sleep(RESTART_INTERVAL_MS)
    if (wasLeader) gaps.timer.push(tickGap)
    gaps.keys.push(slowestResponse)
    process.stderr.write(
      `${round + 1}.${number + 1}: timer ${tickGap} ms, key ${slowestResponse} ms\n`,
    )
  }
for (const instance of instances) instance.kill('SIGKILL')
const failed = [...failures].map(([what, count]) => `${count} ${what}`).join(', ') || 'none'
console.log(
  `${signal}, ${Number(rounds) * 3} restarts: no timer for ${formatGaps(gaps.timer)}; slowest answer of a key's owner ` +
    `${formatGaps(gaps.keys)}; ${responseCount} answers, failed: ${failed}, two owners: ${doubleOwnerships}`,
)
