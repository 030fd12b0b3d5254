/**
 * Compares uncontended locks with etcd, in alternating rounds. Each system has three nodes on
 * loopback with data directories on the same disk, and one client. The etcd client uses
 * clientv3/concurrency, which is faster than the JSON gateway.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildGoClient, Etcd } from './etcd.js'
import { quantile, type Figure } from './figure.js'
import {
  measureLocks,
  type LockCounts,
  type LockMeasurement,
  type LockLatencies,
} from './taking.js'
import { VoterCluster } from './voters.js'

const COUNTS: LockCounts = { before: 500, alone: 500, together: 1000 }

/** @param rounds the number of fresh clusters per system */
export async function benchLocksAgainstEtcd(rounds: number): Promise<Figure[]> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-etcd-'))
  try {
    const client = buildGoClient(folder)
    const ours: LockMeasurement[] = []
    const baseline: LockMeasurement[] = []
    for (let round = 1; round <= rounds; round++) {
      baseline.push(await measureEtcdLocks(join(folder, `round-${round}`), client))
      ours.push(await measureAgentLocks())
    }
    return buildFigures(ours, baseline)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

async function measureEtcdLocks(folder: string, client: string): Promise<LockMeasurement> {
  const etcd = new Etcd(folder)
  try {
    await etcd.start()
    return await etcd.measureLocks(client, COUNTS)
  } finally {
    await etcd.close()
  }
}

async function measureAgentLocks(): Promise<LockMeasurement> {
  const voters = new VoterCluster()
  try {
    await voters.start()
    return await measureLocks(
      await voters.addClientAgent('program'),
      COUNTS,
      () => voters.cpuMillis,
    )
  } finally {
    await voters.close()
  }
}

function buildFigures(
  ours: readonly LockMeasurement[],
  baseline: readonly LockMeasurement[],
): Figure[] {
  const concurrentLabel = `${COUNTS.together} side by side`
  const latencyKinds: readonly [
    string,
    (measurement: LockMeasurement) => LockLatencies[keyof LockLatencies],
  ][] = [
    [
      'a lock and its release',
      ({ alone }) => alone.lock.map((time, i) => time + (alone.release[i] ?? 0)),
    ],
    ['a lock', ({ alone }) => alone.lock],
    ['its release', ({ alone }) => alone.release],
    [`${concurrentLabel}, from the first asked for`, ({ together }) => together.lock],
    [`the release of ${concurrentLabel}`, ({ together }) => together.release],
  ]
  const spent = ({ spent }: LockMeasurement): number => spent
  const cpuFigure = {
    what: 'a lock and its release, processor time of the voters',
    ...{ unit: 'ms', ours: ours.map(spent), bar: { etcd: baseline.map(spent), none: true } },
  }
  const times = latencyKinds.flatMap(([what, selectTimes]) =>
    (
      [
        ['median', 0.5],
        ['p99', 0.99],
      ] as const
    ).map(([name, fraction]) => {
      const figure = (measurement: LockMeasurement): number =>
        quantile(selectTimes(measurement), fraction)
      const bar = { etcd: baseline.map(figure) }
      return { what: `${what}, ${name}`, unit: 'ms', ours: ours.map(figure), bar }
    }),
  )
  return [...times, cpuFigure]
}
