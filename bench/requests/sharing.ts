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
import { until } from '../../test/until.js'
import type { Figure } from './figure.js'

const PARTS = 256
const FOUNDERS = 3
/** Ownership counts as stable after this long without a change. */
const QUIET = 5000

/** A worker first sends its address, then one message for each shard that it gains or loses. */
const Said = v.union([
  v.object({ address: v.string(), at: v.number() }),
  v.object({ part: v.number(), owns: v.boolean(), at: v.number() }),
])
type Said = v.InferOutput<typeof Said>

interface Change {
  readonly by: ChildProcess
  readonly part: number
  readonly owns: boolean
  readonly at: number
}

/**
 * Entry point of a worker process.
 * @param seed empty for the first worker
 */
export async function share(dataDir: string, seed: string, expect: number): Promise<void> {
  const say = (said: Said): unknown => process.connected && process.send?.(said)
  const tell = (part: number, owns: boolean): unknown => say({ part, owns, at: now() })
  const seeds = seed === '' ? [] : [seed]
  const own = { dataDir, seeds, expect, bind: '127.0.0.1:0', api: 'off' }
  const agent = await runAgent(configurationOf({ ...own, name: `sharer-${process.pid}` }))
  process.once('disconnect', () => void agent.stop('now').then(() => process.exit()))
  await agent.ready
  say({ address: agent.address, at: now() })
  await agent.joined
  const start = (part: number): unknown => tell(part, true)
  await agent.share('rooms', { parts: PARTS, start, stop: (part) => tell(part, false) })
}

export async function sharing(rounds: number): Promise<Figure[]> {
  const runs: Outcome[] = []
  for (let round = 0; round < rounds; round++) runs.push(await joinOfFourth())
  const what = `a fourth program joins three that share ${PARTS} parts`
  return [
    {
      what: `${what}: each part is where it belongs`,
      ...{ unit: 's', ours: runs.map(({ seconds }) => seconds), bar: { most: 5 } },
    },
    {
      what: `${what}: parts that had two owners`,
      ...{ unit: 'parts', ours: runs.map(({ twice }) => twice), bar: { most: 0 } },
    },
  ]
}

interface Outcome {
  readonly seconds: number
  readonly twice: number
}

async function joinOfFourth(): Promise<Outcome> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-sharing-'))
  const sharers: ChildProcess[] = []
  /** Bounded by the length of the run. */
  const changes: Change[] = []
  const begin = async (seed: string, expect: number) => {
    const words = ['--sharer', join(folder, String(sharers.length)), seed, String(expect)]
    const by = fork(process.argv[1] ?? '', words, { execArgv: process.execArgv })
    sharers.push(by)
    const heard: unknown[] = await once(by, 'message')
    by.on('message', (said) => {
      const read = v.parse(Said, said)
      if ('part' in read) changes.push({ by, ...read })
    })
    const ready = v.parse(Said, heard[0])
    if (!('address' in ready)) throw new Error('a worker did not report its address')
    return ready
  }
  try {
    const { address } = await begin('', FOUNDERS)
    for (let i = 1; i < FOUNDERS; i++) await begin(address, FOUNDERS)
    await settled(changes, FOUNDERS)
    const { at } = await begin(address, 0)
    await settled(changes, FOUNDERS + 1)
    const last = Math.max(...changes.map((change) => change.at))
    return { seconds: (last - at) / 1000, twice: replayed(changes).twice.size }
  } finally {
    const ends = sharers.map((sharer) => once(sharer, 'exit'))
    for (const sharer of sharers) sharer.disconnect()
    await Promise.all(ends)
    rmSync(folder, { recursive: true })
  }
}

/** Waits until `count` workers own all shards between them and ownership has stopped changing. */
function settled(changes: readonly Change[], count: number): Promise<void> {
  return until(() => {
    const { owners } = replayed(changes)
    const last = changes.at(-1)?.at ?? Infinity
    const isWhole = owners.size === PARTS && new Set(owners.values()).size === count
    return isWhole && now() - last > QUIET
  }, `${PARTS} parts owned by ${count}`)
}

/**
 * Returns the final owner of each shard, and the shards that were started before their previous
 * owner stopped.
 */
function replayed(changes: readonly Change[]) {
  const owners = new Map<number, ChildProcess>()
  const twice = new Set<number>()
  for (const { by, part, owns } of [...changes].sort((a, b) => a.at - b.at)) {
    const owner = owners.get(part)
    if (owns && owner !== undefined) twice.add(part)
    if (owns) owners.set(part, by)
    else if (owner === by) owners.delete(part)
  }
  return { owners, twice }
}

/** A clock that is comparable across the processes of this machine. */
function now(): number {
  return performance.timeOrigin + performance.now()
}
