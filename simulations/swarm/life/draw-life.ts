/** Turns a seed into a life: a cluster, and the episodes of its routine. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { drawTightBalance } from '../ring/generators/draw-balance.ts'

export const HOUR_MS: Millis = 3_600_000
export const DAY_MS: Millis = 24 * HOUR_MS

/** How often each kind of episode happens in thirty days. */
const ROUTINE_WITH_ROWS = {
  deployment: 20,
  'rolling restart': 3,
  weekend: 2,
  pause: 30,
  stalls: 2,
  'flaky link': 3,
  'loose cable': 2,
  growth: 2,
  'dead host': 2,
  'load reports': 4,
  tags: 4,
  locks: 10,
  jobs: 6,
  keyspace: 6,
} as const

export type EpisodeKind = keyof typeof ROUTINE_WITH_ROWS | 'ephemeral deployment'

const EPHEMERAL_ROUTINE = {
  'ephemeral deployment': 20,
  pause: 30,
  'flaky link': 3,
  locks: 10,
  jobs: 6,
} as const

const LIGHT_EPISODES = [
  'deployment',
  'pause',
  'flaky link',
  'load reports',
  'tags',
  'locks',
  'jobs',
] as const

/** The episodes that last for hours, each with those that may happen meanwhile. */
const OVERLAPS: Partial<Record<EpisodeKind, readonly EpisodeKind[]>> = {
  weekend: [...LIGHT_EPISODES, 'stalls', 'keyspace'],
  'dead host': LIGHT_EPISODES,
  growth: [...LIGHT_EPISODES, 'stalls', 'keyspace', 'rolling restart', 'loose cable'],
}

/** Seeds that are multiples of this draw a ring of ephemeral agents, which has no rows. */
const EPHEMERAL_ONE_IN = 5

export interface LifeEpisode {
  readonly kind: EpisodeKind
  /** From the start of the routine. An episode waits for the end of the previous one. */
  readonly at: Millis
  /** The episodes that happen while this one lasts. */
  readonly during: readonly EpisodeKind[]
}

export interface Life {
  readonly seed: number
  readonly isEphemeral: boolean
  /** The number of agents at the start and at the end. */
  readonly size: number
  readonly racks: number
  readonly tokens: number
  /** The cluster setting of this name, in milliseconds. */
  readonly autoReplaceAfter: Millis
  /** Cluster settings of the automatic rebalance, if they are not the defaults. */
  readonly settings?: Readonly<Record<string, string>>
  /** The duration of both rounds of the routine. The quiet days of a life come on top. */
  readonly days: number
  /** The routine, which runs twice. */
  readonly episodes: readonly LifeEpisode[]
}

/** However short a life is, it has every kind of episode of its routine. */
export function drawLife(seed: number, days: number): Life {
  const random = Random.from(seed).fork('life')
  const isEphemeral = seed % EPHEMERAL_ONE_IN === 0
  const routine: Partial<Record<EpisodeKind, number>> = isEphemeral
    ? EPHEMERAL_ROUTINE
    : ROUTINE_WITH_ROWS
  const cluster = {
    size: random.pick([5, 5, 5, 6]),
    racks: random.pick([1, 1, 5]),
    tokens: random.pick([2, 2, 4]),
    autoReplaceAfter: random.pick([HOUR_MS / 4, HOUR_MS, HOUR_MS]),
    ...drawTightBalance(Random.from(seed).fork('tight balance')),
  }
  const roundDays = days / 2
  const kinds = Object.keys(routine)
    .filter((kind): kind is EpisodeKind => kind in routine)
    .flatMap((kind) => {
      const length = Math.max(1, Math.round(((routine[kind] ?? 0) * roundDays) / 30))
      return Array.from({ length }, () => kind)
    })
  const episodes: (LifeEpisode & { during: EpisodeKind[] })[] = []
  const isLong = (kind: EpisodeKind): boolean => kind in OVERLAPS
  for (const kind of [...kinds.filter(isLong), ...kinds.filter((each) => !isLong(each))]) {
    const longer = episodes.filter((episode) => OVERLAPS[episode.kind]?.includes(kind) === true)
    if (longer.length > 0 && random.int(2) === 0) random.pick(longer).during.push(kind)
    else episodes.push({ kind, at: random.int(roundDays * 24 * 60) * 60_000, during: [] })
  }
  return { seed, isEphemeral, ...cluster, days, episodes: episodes.sort((a, b) => a.at - b.at) }
}
