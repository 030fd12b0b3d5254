/** Runs a life: a first day, the routine, and quiet days at the end, which must be like the first. */
import process from 'node:process'
import { setImmediate } from 'node:timers/promises'
import { Random } from '../../../src/base/random.js'
import { createProtocolSettings } from '../../../src/gossip/settings.js'
import type { Violation } from '../../checkers/check.js'
import { checkAllRowsReadable } from '../ring/checkers/final-read-checks.js'
import { RunEnded } from '../ring/ring-cluster.js'
import { createErrorTrial } from '../seed-trial.js'
import { checkAging, measureFitness } from './checkers/aging-check.js'
import { checkLevel, measureLevel } from './checkers/level-check.js'
import { DAY_MS, HOUR_MS, type EpisodeKind, type Life } from './draw-life.js'
import {
  churnLocks,
  churnTags,
  deployEphemeralAgents,
  deployInstances,
  reportLoads,
  stopInstances,
  useKeyspace,
} from './episodes/applications.js'
import { growAndShrink, restartAll, spendWeekend } from './episodes/maintenance.js'
import { flakeLink, loosenCable, loseHost, pauseProcess } from './episodes/mishaps.js'
import { LifeOperator } from './life-operator.js'
import { LivingCluster } from './living-cluster.js'

export interface LifeOutcome {
  /** Each description begins with the episode in or after which it happened. */
  readonly violations: readonly Violation[]
  /** How often each true warning was seen. */
  readonly warnings: Readonly<Record<string, number>>
  /** How often the checks applied each exemption, by reason. */
  readonly excused: Readonly<Record<string, number>>
  readonly days: number
  /** The part of those days that no jump has skipped. */
  readonly simulatedHours: number
}

const EPISODES: Readonly<Record<EpisodeKind, (operator: LifeOperator) => Promise<void>>> = {
  deployment: deployInstances,
  'ephemeral deployment': deployEphemeralAgents,
  'rolling restart': restartAll,
  weekend: spendWeekend,
  pause: pauseProcess,
  'flaky link': flakeLink,
  'loose cable': loosenCable,
  growth: growAndShrink,
  'dead host': loseHost,
  'load reports': reportLoads,
  tags: churnTags,
  locks: churnLocks,
  keyspace: useKeyspace,
}

/** After this time, nothing of one episode may excuse a warning or a wait in the next. */
const MIN_EPISODE_GAP_MS = HOUR_MS / 4
/** Long enough for the first repair of all rows. */
const FIRST_DAY_MS = 16 * HOUR_MS

/**
 * An error that is thrown counts as a violation, and so does an unhandled rejection.
 * @param failFast whether to stop at the first violation
 */
export async function runLife(life: Life, failFast = true): Promise<LifeOutcome> {
  const cluster = new LivingCluster(life)
  const { world, checks } = cluster.ring
  if (failFast) cluster.ring.failFastAfter = 0
  const thrown: unknown[] = []
  const onRejection = (error: unknown): unknown => thrown.push(error)
  const phases: { readonly at: number; readonly name: string }[] = []
  process.on('unhandledRejection', onRejection)
  try {
    await live(cluster, (name) => phases.push({ at: world.now, name }))
  } catch (error) {
    if (!(error instanceof RunEnded)) thrown.push(error)
  }
  // Node.js reports unhandled rejections only after the microtask queue has drained.
  await setImmediate()
  process.off('unhandledRejection', onRejection)
  const errors = thrown
    .flatMap((error) => createErrorTrial(life.seed, life.size, error).violation ?? [])
    .map((violation) => ({ ...violation, at: world.now }))
  return {
    violations: [...checks.violations, ...errors].map((violation) => {
      const phase = phases.findLast(({ at }) => at < violation.at - 1)?.name ?? 'start'
      return { ...violation, what: `${phase}: ${violation.what}` }
    }),
    warnings: cluster.warnings.counts,
    excused: checks.exemptions.counts,
    days: world.now / DAY_MS,
    simulatedHours: (world.now - cluster.skippedMs) / HOUR_MS,
  }
}

async function live(cluster: LivingCluster, enterPhase: (name: string) => void): Promise<void> {
  const { life, world, ring } = cluster
  const operator = new LifeOperator(cluster, Random.from(life.seed).fork('operator'))
  await cluster.start()
  operator.updateSeeds()
  enterPhase('first day')
  await cluster.liveFor(FIRST_DAY_MS)
  const young = { level: measureLevel(cluster), fitness: await measureFitness(operator) }

  const start = world.now
  for (const { kind, at } of life.episodes) {
    await cluster.liveFor(Math.max(MIN_EPISODE_GAP_MS, start + at - world.now))
    await cluster.settle()
    enterPhase(kind)
    await EPISODES[kind](operator)
  }
  await cluster.liveFor(Math.max(MIN_EPISODE_GAP_MS, start + life.days * DAY_MS - world.now))

  enterPhase('last days')
  await stopInstances(operator)
  // A member that has left is remembered for `minTombstoneAge`.
  await cluster.idleFor(createProtocolSettings('lan').minTombstoneAge + DAY_MS)
  checkLevel(cluster, young.level)
  checkAging(cluster, young.fitness, await measureFitness(operator))
  await checkAllRowsReadable(ring, 'QUORUM')
  ring.checks.checkLinearizability()
}
