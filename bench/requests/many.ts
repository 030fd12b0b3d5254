/** Measures the idle traffic and memory of lock voters while one session holds 100,000 locks. */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Figure } from './figure.js'
import { VoterCluster, VOTERS } from './voters.js'

const LOCKS = 100_000
const CONCURRENT_REQUESTS = 1000
/** Covers six session renewals. */
const MEASUREMENT_MS = 20_000
/** Long enough for V8 to release the memory that it needed while the locks were acquired. */
const HEAP_SHRINK_WAIT_MS = 180_000
/** Allows for variation in the background gossip traffic. */
const MAX_TRAFFIC_RATIO = 1.1
const MIB = 2 ** 20

interface Cost {
  /** Bytes that all voters sent and received during the idle period. */
  readonly traffic: number
  /** Private memory of each voter after the idle period, in bytes. */
  readonly memory: readonly number[]
}

export async function benchManyLocks(): Promise<Figure[]> {
  const voters = new VoterCluster()
  try {
    await voters.start()
    const agent = await voters.addClientAgent('program')
    await agent.lock('first')
    const one = await measureIdleCost(voters)
    for (let from = 0; from < LOCKS; from += CONCURRENT_REQUESTS)
      await Promise.all(
        Array.from({ length: CONCURRENT_REQUESTS }, (_, i) => agent.lock(`lock ${from + i}`)),
      )
    const all = await measureIdleCost(voters, HEAP_SHRINK_WAIT_MS)
    const grown = all.memory.map((bytes, i) => (bytes - (one.memory[i] ?? NaN)) / MIB)
    const label = `${LOCKS} locks held by one program`
    return [
      {
        what: `${label}: traffic of the voters, over that with one lock`,
        ...{ unit: 'times', ours: [all.traffic / one.traffic], bar: { most: MAX_TRAFFIC_RATIO } },
      },
      {
        what: `${label}: memory they take of a voter after three minutes`,
        ...{ unit: 'MiB', ours: [Math.max(...grown)], bar: { most: 64 } },
      },
    ]
  } finally {
    await voters.close()
  }
}

async function measureIdleCost(voters: VoterCluster, memoryWaitMs = 0): Promise<Cost> {
  const before = await fetchTrafficBytes(voters)
  await sleep(MEASUREMENT_MS)
  const traffic = (await fetchTrafficBytes(voters)) - before
  await sleep(memoryWaitMs)
  return { traffic, memory: VOTERS.map((name) => privateBytes(voters.pid(name))) }
}

/** Total traffic between agents, from the voters' metrics. */
async function fetchTrafficBytes(voters: VoterCluster): Promise<number> {
  const texts = await Promise.all(
    VOTERS.map(async (name) => (await fetch(`http://${voters.apiAddress(name)}/metrics`)).text()),
  )
  const counters = texts.flatMap((text) => [
    ...text.matchAll(/^murmur_(?:datagram|stream)_bytes_\w+_total (\d+)/gm),
  ])
  if (counters.length !== 4 * VOTERS.length) throw new Error('the voters do not count their bytes')
  return counters.reduce((sum, [, bytes]) => sum + Number(bytes), 0)
}

function privateBytes(pid: number): number {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8')
  return Number(/Private_Dirty:\s+(\d+)/.exec(text)?.[1]) * 1024
}
