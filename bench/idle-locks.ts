/**
 * Compares lock latency with etcd after an idle hour, when caches and optimized code may be gone.
 * Five clusters per system sit idle together and are then measured one at a time. The idle period
 * also lasts until stdin closes, so that `bench/main.ts` can run other parts meanwhile.
 *
 *   node --import tsx bench/idle-locks.ts [--minutes 60] [--rounds 5] [--json] < /dev/null
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { ensureBuilt } from '../test/harness/live-cluster.js'
import { measureEtcdLocks, measureAgentLocks } from './requests/beside-etcd.js'
import { buildGoClient } from './requests/etcd.js'
import { quantile, type Figure } from './requests/figure.js'
import { formatFigureRow } from './requests/report.js'
import { IDLE_WARMUP_LOCKS, type LockMeasurement } from './requests/taking.js'

const COUNTS = { before: IDLE_WARMUP_LOCKS, alone: 500, together: 1000 }

interface Round {
  readonly ours: LockMeasurement
  readonly theirs: LockMeasurement
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '60' },
    rounds: { type: 'string', default: '5' },
    json: { type: 'boolean' },
  },
})

const [client, round] = positionals
if (client === undefined) await runParent()
else await runRound(client, Number(round) % 2 === 0)

async function runParent(): Promise<void> {
  await ensureBuilt()
  const folder = mkdtempSync(join(tmpdir(), 'murmur-idle-locks-'))
  try {
    const client = buildGoClient(folder)
    const children: ChildProcess[] = []
    // One process per round, so that the client code is not warm from the previous round.
    for (let round = 1; round <= Number(values.rounds); round++) {
      const child = fork(fileURLToPath(import.meta.url), [client, String(round)], {
        execArgv: process.execArgv,
      })
      children.push(child)
      await nextMessage(child)
    }
    console.error('all clusters are idle')
    await Promise.all([sleep(Number(values.minutes) * 60_000), text(process.stdin)])
    const rounds: Round[] = []
    for (const child of children) {
      child.send('measure')
      rounds.push((await nextMessage(child)) as Round)
    }
    const figures = buildFigures(rounds)
    for (const figure of figures) console.error(formatFigureRow(figure))
    if (values.json) console.log(JSON.stringify({ figures }))
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/**
 * Runs one cluster per system: notifies the parent when idle, waits for its signal, then sends the
 * measurements. The order alternates between rounds, because the first system also pays for waking
 * the idle machine.
 */
async function runRound(client: string, isEtcdFirst: boolean): Promise<void> {
  const sendToParent = (message: unknown): unknown => process.send?.(message)
  const folder = mkdtempSync(join(tmpdir(), 'murmur-idle-locks-'))
  try {
    const end = once(process, 'message')
    const ours = measureAgentLocks(COUNTS, async () => {
      sendToParent('idle')
      await end
      if (isEtcdFirst) await theirs
    })
    const theirs = measureEtcdLocks(join(folder, 'etcd'), client, COUNTS, isEtcdFirst ? end : ours)
    sendToParent({ ours: await ours, theirs: await theirs })
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Resolves with the child's next message, or rejects if the child exits first. */
function nextMessage(child: ChildProcess): Promise<unknown> {
  return new Promise((resolve, reject) => {
    child.once('message', resolve)
    child.once('exit', (code) => reject(new Error(`a round ended with ${code}`)))
  })
}

function buildFigures(rounds: readonly Round[]): Figure[] {
  const sumLockAndRelease = ({ alone }: LockMeasurement): number[] =>
    alone.lock.map((time, i) => time + (alone.release[i] ?? 0))
  const getSlowestLock = ({ together }: LockMeasurement): number => Math.max(...together.lock)
  const kinds: readonly [string, (measurement: LockMeasurement) => number][] = [
    [
      'a lock and its release IDLE, first request',
      (measurement) => sumLockAndRelease(measurement)[0] ?? Number.NaN,
    ],
    [
      'a lock and its release IDLE, median',
      (measurement) => quantile(sumLockAndRelease(measurement), 0.5),
    ],
    [
      'a lock and its release IDLE, p99',
      (measurement) => quantile(sumLockAndRelease(measurement), 0.99),
    ],
    [`${COUNTS.together} locks at once IDLE, slowest`, getSlowestLock],
  ]
  return kinds.map(([what, select]) => ({
    what: what.replace('IDLE', `after ${values.minutes} idle minutes`),
    unit: 'ms',
    ours: rounds.map(({ ours }) => select(ours)),
    bar: { etcd: rounds.map(({ theirs }) => select(theirs)) },
  }))
}
