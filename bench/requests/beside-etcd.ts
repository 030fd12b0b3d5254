/**
 * Compares uncontended locks with etcd, in alternating rounds. Each system has three nodes on
 * loopback with data directories on the same disk, and one client. The etcd client uses
 * clientv3/concurrency, which is faster than the JSON gateway.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { builtClient, Etcd } from './etcd.js'
import { quantile, type Figure } from './figure.js'
import { take, type Counts, type Taken, type Times } from './taking.js'
import { Voters } from './voters.js'

const COUNTS: Counts = { before: 500, alone: 500, together: 1000 }

/** @param rounds the number of fresh clusters per system */
export async function besideEtcd(rounds: number): Promise<Figure[]> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-etcd-'))
  try {
    const client = builtClient(folder)
    const [ours, theirs]: [Taken[], Taken[]] = [[], []]
    for (let round = 1; round <= rounds; round++) {
      theirs.push(await ofEtcd(join(folder, `round-${round}`), client))
      ours.push(await ofVoters())
    }
    return figuresOf(ours, theirs)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** @param rest awaited between the warm-up and the measurement */
export async function ofEtcd(
  folder: string,
  client: string,
  counts = COUNTS,
  rest?: Promise<unknown>,
): Promise<Taken> {
  const etcd = new Etcd(folder)
  try {
    await etcd.start()
    return await etcd.take(client, counts, rest)
  } finally {
    await etcd.close()
  }
}

/** @param rest called and awaited between the warm-up and the measurement */
export async function ofVoters(counts = COUNTS, rest?: () => Promise<unknown>): Promise<Taken> {
  const voters = new Voters()
  try {
    await voters.start()
    return await take(await voters.join('program'), counts, () => voters.spent, rest)
  } finally {
    await voters.close()
  }
}

function figuresOf(ours: readonly Taken[], theirs: readonly Taken[]): Figure[] {
  const side = `${COUNTS.together} side by side`
  const lines: readonly [string, (taken: Taken) => Times[keyof Times]][] = [
    [
      'a lock and its release',
      ({ alone }) => alone.lock.map((time, i) => time + (alone.release[i] ?? 0)),
    ],
    ['a lock', ({ alone }) => alone.lock],
    ['its release', ({ alone }) => alone.release],
    [`${side}, from the first asked for`, ({ together }) => together.lock],
    [`the release of ${side}`, ({ together }) => together.release],
  ]
  const spent = ({ spent }: Taken): number => spent
  const work = {
    what: 'a lock and its release, processor time of the voters',
    ...{ unit: 'ms', ours: ours.map(spent), bar: { etcd: theirs.map(spent), none: true } },
  }
  const times = lines.flatMap(([what, timesOf]) =>
    (
      [
        ['median', 0.5],
        ['p99', 0.99],
      ] as const
    ).map(([name, share]) => {
      const figure = (taken: Taken): number => quantile(timesOf(taken), share)
      const bar = { etcd: theirs.map(figure) }
      return { what: `${what}, ${name}`, unit: 'ms', ours: ours.map(figure), bar }
    }),
  )
  return [...times, work]
}
