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

interface Said {
  readonly what: string
  readonly of: number
  readonly at: number
}

const [signal = 'SIGTERM', rounds = '10', program = 'redeploy-copy.mjs'] = process.argv.slice(2)
const PORT = 20_000 + (process.pid % 20_000)
const seeds = [0, 1, 2].map((number) => `127.0.0.1:${PORT + number}`).join()
/**
 * Delay between one instance joining and the next being stopped. With Redlock it must exceed the
 * lease.
 */
const SETTLED = program === 'redeploy-copy.mjs' ? 2000 : 7000

let lastTick = 0
let tickGap = 0
let slowest = 0
let answers = 0
let doubles = 0
const failures = new Map<string, number>()
/** The current owner of the timer and of each shard; bounded by the number of shards. */
const owners = new Map<string, ChildProcess>()

function take(what: string, copy: ChildProcess): void {
  const owner = owners.get(what)
  if (owner !== undefined && owner !== copy) doubles++
  owners.set(what, copy)
}

function leave(what: string, copy: ChildProcess): void {
  if (owners.get(what) === copy) owners.delete(what)
}

function hear(copy: ChildProcess, { what, of, at }: Said): void {
  if (what === 'lead') take('timer', copy)
  else if (what === 'rest') leave('timer', copy)
  else if (what === 'start') take(`part ${of}`, copy)
  else if (what === 'stop') leave(`part ${of}`, copy)
  else if (what === 'tick') {
    if (lastTick > 0) tickGap = Math.max(tickGap, at - lastTick)
    lastTick = at
  } else if (what === 'answered') {
    answers++
    slowest = Math.max(slowest, of)
  } else if (what !== 'in') failures.set(what, (failures.get(what) ?? 0) + 1)
}

function start(number: number): ChildProcess {
  const copy = fork(`bench/${program}`, [`copy-${number}`, `127.0.0.1:${PORT + number}`, seeds])
  copy.on('message', (said: Said) => hear(copy, said))
  copy.on('exit', () => {
    for (const [what, owner] of owners) if (owner === copy) owners.delete(what)
  })
  return copy
}

async function isIn(copy: ChildProcess): Promise<void> {
  for (;;) {
    const [said] = (await once(copy, 'message')) as [Said]
    if (said.what === 'in') return
  }
}

/** Formats the median, maximum and count. */
function summary(gaps: readonly number[]): string {
  const ordered = [...gaps].sort((a, b) => a - b)
  const median = ordered[Math.floor(ordered.length / 2)] ?? 0
  return `${median} ms, at most ${ordered.at(-1) ?? 0} ms (${gaps.length})`
}

const copies = [0, 1, 2].map(start)
await Promise.all(copies.map(isIn))
while (lastTick === 0) await sleep(100)
await sleep(5000)
answers = 0
failures.clear()
const gaps = { timer: [] as number[], keys: [] as number[] }
for (let round = 0; round < Number(rounds); round++)
  for (const [number, copy] of copies.entries()) {
    const led = owners.get('timer') === copy
    ;[tickGap, slowest] = [0, 0]
    const ended = once(copy, 'exit')
    copy.kill(signal as NodeJS.Signals)
    await ended
    const next = start(number)
    copies[number] = next
    await isIn(next)
    await sleep(SETTLED)
    if (led) gaps.timer.push(tickGap)
    gaps.keys.push(slowest)
    process.stderr.write(`${round + 1}.${number + 1}: timer ${tickGap} ms, key ${slowest} ms\n`)
  }
for (const copy of copies) copy.kill('SIGKILL')
const failed = [...failures].map(([what, count]) => `${count} ${what}`).join(', ') || 'none'
console.log(
  `${signal}, ${Number(rounds) * 3} restarts: no timer for ${summary(gaps.timer)}; slowest answer of a key's owner ` +
    `${summary(gaps.keys)}; ${answers} answers, failed: ${failed}, two owners: ${doubles}`,
)
