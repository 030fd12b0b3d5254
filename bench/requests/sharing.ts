/**
 * A fourth instance joins three that own the shards of a group. Measures how long rebalancing
 * takes, and whether a shard ever had two owners. Each instance is a child process that runs this
 * benchmark with `--sharer`.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { configurationOf, runAgent } from '../../src/index.js'
import { until } from '../../test/harness/until.js'
import type { Figure } from './figure.js'

const SHARD_COUNT = 256
const INITIAL_INSTANCES = 3
/** Ownership counts as stable after this long without a change. */
const STABLE_AFTER_MS = 5000

/** A worker first sends its address, then one message for each shard that it gains or loses. */
const WorkerMessage = v.union([
  v.object({ address: v.string(), at: v.number() }),
  v.object({ part: v.number(), owns: v.boolean(), at: v.number() }),
])
type WorkerMessage = v.InferOutput<typeof WorkerMessage>

interface OwnershipChange {
  readonly worker: ChildProcess
  readonly part: number
  readonly owns: boolean
  readonly at: number
}

/**
 * Entry point of a worker process.
 * @param seed empty for the first worker
 */
export async function runShardWorker(dataDir: string, seed: string, expect: number): Promise<void> {
  const send = (message: WorkerMessage): unknown => process.connected && process.send?.(message)
  const reportOwnership = (part: number, owns: boolean): unknown => send({ part, owns, at: now() })
  const seeds = seed === '' ? [] : [seed]
  const options = { dataDir, seeds, expect, bind: '127.0.0.1:0', api: 'off' }
  const agent = await runAgent(configurationOf({ ...options, name: `sharer-${process.pid}` }))
  process.once('disconnect', () => void agent.stop('now').then(() => process.exit()))
  await agent.ready
  send({ address: agent.address, at: now() })
  await agent.joined
  const start = (part: number): unknown => reportOwnership(part, true)
  await agent.share('rooms', {
    parts: SHARD_COUNT,
    start,
    stop: (part) => reportOwnership(part, false),
  })
}

export async function benchShardRebalance(rounds: number): Promise<Figure[]> {
  const runs: Outcome[] = []
  for (let round = 0; round < rounds; round++) runs.push(await measureJoin())
  const what = `a fourth program joins three that share ${SHARD_COUNT} parts`
  return [
    {
      what: `${what}: each part is where it belongs`,
      ...{ unit: 's', ours: runs.map(({ seconds }) => seconds), bar: { most: 5 } },
    },
    {
      what: `${what}: parts that had two owners`,
      ...{ unit: 'parts', ours: runs.map(({ doublyOwned }) => doublyOwned), bar: { most: 0 } },
    },
  ]
}

interface Outcome {
  readonly seconds: number
  readonly doublyOwned: number
}

async function measureJoin(): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-sharing-'))
  const workers: ChildProcess[] = []
  /** Bounded by the length of the run. */
  const changes: OwnershipChange[] = []
  const startWorker = async (seed: string, expect: number) => {
    const args = ['--sharer', join(folder, String(workers.length)), seed, String(expect)]
    const worker = fork(process.argv[1] ?? '', args, { execArgv: process.execArgv })
    workers.push(worker)
    const firstMessage: unknown[] = await once(worker, 'message')
    worker.on('message', (message) => {
      const read = v.parse(WorkerMessage, message)
      if ('part' in read) changes.push({ worker, ...read })
    })
    const ready = v.parse(WorkerMessage, firstMessage[0])
    if (!('address' in ready)) throw new Error('a worker did not report its address')
    return ready
  }
  try {
    const { address } = await startWorker('', INITIAL_INSTANCES)
    for (let i = 1; i < INITIAL_INSTANCES; i++) await startWorker(address, INITIAL_INSTANCES)
    await waitForStableOwners(changes, INITIAL_INSTANCES)
    const { at } = await startWorker(address, 0)
    await waitForStableOwners(changes, INITIAL_INSTANCES + 1)
    const last = Math.max(...changes.map((change) => change.at))
    return { seconds: (last - at) / 1000, doublyOwned: replayOwnership(changes).twice.size }
  } finally {
    const exits = workers.map((worker) => once(worker, 'exit'))
    for (const worker of workers) worker.disconnect()
    await Promise.all(exits)
    rmSync(folder, { recursive: true })
  }
}

/** Waits until `count` workers own all shards between them and ownership has stopped changing. */
function waitForStableOwners(changes: readonly OwnershipChange[], count: number): Promise<void> {
  return until(() => {
    const { owners } = replayOwnership(changes)
    const last = changes.at(-1)?.at ?? Infinity
    const isFullyAssigned = owners.size === SHARD_COUNT && new Set(owners.values()).size === count
    return isFullyAssigned && now() - last > STABLE_AFTER_MS
  }, `${SHARD_COUNT} parts owned by ${count}`)
}

/**
 * Returns the final owner of each shard, and the shards that were started before their previous
 * owner stopped.
 */
function replayOwnership(changes: readonly OwnershipChange[]) {
  const owners = new Map<number, ChildProcess>()
  const doublyOwned = new Set<number>()
  for (const { worker, part, owns } of [...changes].sort((a, b) => a.at - b.at)) {
    const owner = owners.get(part)
    if (owns && owner !== undefined) doublyOwned.add(part)
    if (owns) owners.set(part, worker)
    else if (owner === worker) owners.delete(part)
  }
  return { owners, twice: doublyOwned }
}

/** A clock that is comparable across the processes of this machine. */
function now(): number {
  return performance.timeOrigin + performance.now()
}
