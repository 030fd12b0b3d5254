/**
 * Performs a rolling restart of a stateless service with three instances. All instances send
 * requests to shard owners, and the leader runs a timer. Reports how long the timer and the shards
 * were unavailable after each exit, and whether either ever had two owners.
 *
 *   npm run build && node --import tsx bench/redeploy.ts [SIGTERM | SIGKILL] [rounds] [redlock-copy.ts]
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

interface InstanceReport {
  readonly what: string
  readonly of: number
  readonly at: number
}

const [signal = 'SIGTERM', rounds = '10', program = 'redeploy-copy.mjs'] = process.argv.slice(2)
const BASE_PORT = 20_000 + (process.pid % 20_000)
const seeds = [0, 1, 2].map((number) => `127.0.0.1:${BASE_PORT + number}`).join()
/**
 * Delay between one instance joining and the next being stopped. With Redlock it must exceed the
 * lease.
 */
const RESTART_INTERVAL_MS = program === 'redeploy-copy.mjs' ? 2000 : 7000

let lastTick = 0
let tickGap = 0
let slowest = 0
let answers = 0
let doubleOwnerships = 0
const failures = new Map<string, number>()
/** The current owner of the timer and of each shard; bounded by the number of shards. */
const owners = new Map<string, ChildProcess>()

function recordAcquire(what: string, copy: ChildProcess): void {
  const owner = owners.get(what)
  if (owner !== undefined && owner !== copy) doubleOwnerships++
  owners.set(what, copy)
}

function recordRelease(what: string, copy: ChildProcess): void {
  if (owners.get(what) === copy) owners.delete(what)
}

function handleReport(copy: ChildProcess, { what, of, at }: InstanceReport): void {
  if (what === 'lead') recordAcquire('timer', copy)
  else if (what === 'rest') recordRelease('timer', copy)
  else if (what === 'start') recordAcquire(`part ${of}`, copy)
  else if (what === 'stop') recordRelease(`part ${of}`, copy)
  else if (what === 'tick') {
    if (lastTick > 0) tickGap = Math.max(tickGap, at - lastTick)
    lastTick = at
  } else if (what === 'answered') {
    answers++
    slowest = Math.max(slowest, of)
  } else if (what !== 'in') failures.set(what, (failures.get(what) ?? 0) + 1)
}

function startInstance(number: number): ChildProcess {
  const copy = fork(`bench/${program}`, [
    `copy-${number}`,
    `127.0.0.1:${BASE_PORT + number}`,
    seeds,
  ])
  copy.on('message', (report: InstanceReport) => handleReport(copy, report))
  copy.on('exit', () => {
    for (const [what, owner] of owners) if (owner === copy) owners.delete(what)
  })
  return copy
}

async function waitUntilJoined(copy: ChildProcess): Promise<void> {
  for (;;) {
    const [report] = (await once(copy, 'message')) as [InstanceReport]
    if (report.what === 'in') return
  }
}

/** Formats the median, maximum and count. */
function formatGaps(gaps: readonly number[]): string {
  const ordered = [...gaps].sort((a, b) => a - b)
  const median = ordered[Math.floor(ordered.length / 2)] ?? 0
  return `${median} ms, at most ${ordered.at(-1) ?? 0} ms (${gaps.length})`
}

const instances = [0, 1, 2].map(startInstance)
await Promise.all(instances.map(waitUntilJoined))
while (lastTick === 0) await sleep(100)
await sleep(5000)
answers = 0
failures.clear()
const gaps = { timer: [] as number[], keys: [] as number[] }
for (let round = 0; round < Number(rounds); round++)
  for (const [number, copy] of instances.entries()) {
    const wasLeader = owners.get('timer') === copy
    ;[tickGap, slowest] = [0, 0]
    const ended = once(copy, 'exit')
    copy.kill(signal as NodeJS.Signals)
    await ended
    const next = startInstance(number)
    instances[number] = next
    await waitUntilJoined(next)
    await sleep(RESTART_INTERVAL_MS)
    if (wasLeader) gaps.timer.push(tickGap)
    gaps.keys.push(slowest)
    process.stderr.write(`${round + 1}.${number + 1}: timer ${tickGap} ms, key ${slowest} ms\n`)
  }
for (const instance of instances) instance.kill('SIGKILL')
const failed = [...failures].map(([what, count]) => `${count} ${what}`).join(', ') || 'none'
console.log(
  `${signal}, ${Number(rounds) * 3} restarts: no timer for ${formatGaps(gaps.timer)}; slowest answer of a key's owner ` +
    `${formatGaps(gaps.keys)}; ${answers} answers, failed: ${failed}, two owners: ${doubleOwnerships}`,
)
