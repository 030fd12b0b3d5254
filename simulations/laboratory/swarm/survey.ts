/**
 * Runs many seeds in worker threads and aggregates the results: failures, and coverage counts that
 * show what was exercised.
 */
import type { SeedTrial } from '../../swarm/trial.js'
import type { Pool } from '../pool.js'
import type { SwarmAnswer, Swarm, SwarmTask } from './task.js'

export interface SwarmSurvey {
  readonly runs: number
  readonly failures: readonly SeedTrial[]
  readonly counts: Readonly<Record<string, number>>
  /** How often the checks applied each exemption, by reason. */
  readonly excused: Readonly<Record<string, number>>
  /** The counters that stayed 0, meaning that those cases were not tested. */
  readonly idle: readonly string[]
  readonly nodeHours: number
  /** The longest convergence time after the last fault in any run, in milliseconds. */
  readonly slowestAgreement: number
}

export interface Surveying {
  readonly swarm: Swarm
  readonly first: number
  readonly runs: number
  readonly threads: number
  /**
   * Called after each trial.
   * @returns whether to continue
   */
  readonly onTrial?: (tried: number, failures: number) => boolean
}

/** A bug that causes more failures than this can be found from the first ones. */
const FAILURES_MAX = 100

/** Runs seeds until all are done or `onTrial` returns false. */
export async function survey(
  pool: Pool<SwarmTask, SwarmAnswer>,
  what: Surveying,
): Promise<SwarmSurvey> {
  const sum = new Sum()
  let next = 0
  let goesOn = true
  const work = async (): Promise<void> => {
    while (goesOn && next < what.runs) {
      const answer = await pool.ask({ kind: 'try', swarm: what.swarm, seed: what.first + next++ })
      if (answer.kind === 'tried') sum.add(answer.trial)
      goesOn = what.onTrial?.(sum.runs, sum.failures.length) ?? true
    }
  }
  await Promise.all(Array.from({ length: what.threads }, work))
  return sum.survey()
}

class Sum {
  runs = 0
  /** Bounded by `FAILURES_MAX`. */
  readonly failures: SeedTrial[] = []
  /** Bounded by the kinds that are counted. */
  private readonly counts = new Map<string, number>()
  /** Bounded by the exemptions in the checks. */
  private readonly excused = new Map<string, number>()
  private nodeHours = 0
  private slowest = 0

  add(trial: SeedTrial): void {
    this.runs++
    this.nodeHours += trial.nodeHours
    this.slowest = Math.max(this.slowest, trial.agreedAfter ?? 0)
    addTo(this.counts, trial.counts)
    addTo(this.excused, trial.excused)
    if (trial.violation !== null && this.failures.length < FAILURES_MAX) this.failures.push(trial)
  }

  survey(): SwarmSurvey {
    const idle = [...this.counts].flatMap(([name, count]) => (count === 0 ? [name] : []))
    return {
      runs: this.runs,
      failures: this.failures.sort((a, b) => a.seed - b.seed),
      counts: Object.fromEntries(this.counts),
      excused: Object.fromEntries([...this.excused].sort(([, a], [, b]) => b - a)),
      idle,
      nodeHours: this.nodeHours,
      slowestAgreement: this.slowest,
    }
  }
}

function addTo(sums: Map<string, number>, more: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(more)) sums.set(name, (sums.get(name) ?? 0) + count)
}
