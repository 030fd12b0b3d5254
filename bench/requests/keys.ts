/**
 * Repeatedly writes one key, as Patroni does, to three agents with --consul and to three etcd
 * members through the JSON gateway. Then kills the most important node (etcd's leader; the agent
 * that made the last writes) and measures how soon another node accepts a write.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertDefined } from '../../src/base/assert.js'
import { Etcd } from './etcd.js'
import { quantile, type Figure } from './figure.js'
import { VoterCluster } from './voters.js'

/** A three-node cluster under test. */
interface Store {
  /** @returns whether the write was acknowledged */
  write(member: number, value: string): Promise<boolean>
  /**
   * Kills the most important node.
   * @returns the index of a surviving node
   */
  kill(): Promise<number>
}

interface WriteLatencies {
  readonly singleNodeTimes: readonly number[]
  /** Latencies of writes that rotate through the nodes. */
  readonly rotatingTimes: readonly number[]
  /** Time from the kill until the first acknowledgement of a write started after it. */
  readonly failoverMs: number
}

const WRITES = 300
/** After the kill, a new write starts at this interval without waiting for earlier ones. */
const FAILOVER_WRITE_INTERVAL_MS = 20

/** @param rounds the number of fresh clusters per system */
export async function benchKeysAgainstEtcd(rounds: number): Promise<Figure[]> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-store-'))
  const ours: WriteLatencies[] = []
  const baseline: WriteLatencies[] = []
  try {
    for (let round = 1; round <= rounds; round++) {
      baseline.push(await measureEtcd(join(folder, `round-${round}`)))
      ours.push(await measureAgents())
    }
  } finally {
    rmSync(folder, { recursive: true })
  }
  const timesOf = (fraction: number) => (latencies: WriteLatencies) =>
    quantile(latencies.singleNodeTimes, fraction)
  const figure = (
    what: string,
    select: (latencies: WriteLatencies) => number,
    target: object,
  ): Figure => {
    const bar = { etcd: baseline.map(select), ...target }
    return { what, unit: 'ms', ours: ours.map(select), bar }
  }
  return [
    figure('a key is written, median', timesOf(0.5), { times: 2 }),
    figure('a key is written, p99', timesOf(0.99), { times: 2 }),
    figure(
      'the same by three members in turn, median',
      ({ rotatingTimes }) => quantile(rotatingTimes, 0.5),
      {
        times: 2,
      },
    ),
    figure('the member that matters most dies: the next write', ({ failoverMs }) => failoverMs, {
      most: 500,
    }),
  ]
}

async function measureEtcd(folder: string): Promise<WriteLatencies> {
  const etcd = new Etcd(folder)
  try {
    await etcd.start()
    return await measureStore(etcd)
  } finally {
    await etcd.close()
  }
}

async function measureAgents(): Promise<WriteLatencies> {
  const voters = new VoterCluster()
  try {
    await voters.start()
    return await measureStore(voters)
  } finally {
    await voters.close()
  }
}

async function measureStore(store: Store): Promise<WriteLatencies> {
  for (const member of [2, 1, 0]) while (!(await store.write(member, 'x'))) await sleep(100)
  const times = await timeWrites(store, () => 0)
  const inTurn = await timeWrites(store, (i) => i % 3)
  const survivor = await store.kill()
  const killedAt = performance.now()
  let gap: number | undefined
  const writes: Promise<void>[] = []
  while (gap === undefined) {
    writes.push(
      store.write(survivor, 'y').then((isWritten) => {
        if (isWritten) gap ??= performance.now() - killedAt
      }),
    )
    await sleep(FAILOVER_WRITE_INTERVAL_MS)
  }
  await Promise.all(writes)
  return {
    singleNodeTimes: times,
    rotatingTimes: inTurn,
    failoverMs: assertDefined(gap, 'a write'),
  }
}

/** @param member selects the node for the nth write */
async function timeWrites(store: Store, member: (index: number) => number): Promise<number[]> {
  const times: number[] = []
  for (let i = 0; i < WRITES; i++) {
    const startedAt = performance.now()
    if (await store.write(member(i), String(i))) times.push(performance.now() - startedAt)
  }
  return times
}
