/**
 * Runs many seeds in worker threads and aggregates the results: failures, and coverage counts that
 * show what was exercised.
 */
import { once } from 'node:events'
import type { SeedTrial } from '../../swarm/seed-trial.ts'
import type { WorkerPool } from '../worker-pool.ts'
import type { SwarmResponse, SwarmKind, SwarmTask } from './task.ts'

export interface SwarmSurvey {
  readonly runs: number
  readonly failures: readonly SeedTrial[]
  readonly counts: Readonly<Record<string, number>>
  /** How many ring runs reached each pair of an operation and a kind or state of node. */
  readonly combinations: Readonly<Record<string, number>>
  /** How often the checks applied each exemption, by reason. */
  readonly excused: Readonly<Record<string, number>>
  /** The counters that stayed 0, meaning that those cases were not tested. */
  readonly idle: readonly string[]
  /** The simulated time, summed over all nodes. */
  readonly nodeHours: number
  /** The longest convergence time after the last fault in any run, in milliseconds. */
  readonly slowestAgreement: number
}

export interface SurveyOptions {
  readonly swarm: SwarmKind
  readonly firstSeed: number
  readonly runs: number
  readonly threads: number
  /** Ends the survey at once, without the trials that are still running. */
  readonly signal?: AbortSignal
  /** Called after each trial. */
  readonly onTrial?: (tried: number, failures: number) => void
}

/** A bug that causes more failures than this can be found from the first ones. */
const MAX_FAILURES = 100

/** Runs seeds until all are done or the signal aborts. */
export async function surveySeeds(
  pool: WorkerPool<SwarmTask, SwarmResponse>,
  options: SurveyOptions,
): Promise<SwarmSurvey> {
  const aggregator = new TrialAggregator()
  let next = 0
  const { signal } = options
  const work = async (): Promise<void> => {
    while (signal?.aborted !== true && next < options.runs) {
      const response = await pool.run({
        kind: 'run',
        swarm: options.swarm,
        seed: options.firstSeed + next++,
      })
      if (response.kind === 'trial') aggregator.add(response.trial)
      options.onTrial?.(aggregator.runs, aggregator.failures.length)
    }
  }
  const done = Promise.all(Array.from({ length: options.threads }, work))
  await (signal === undefined ? done : Promise.race([done, once(signal, 'abort')]))
  return aggregator.toSurvey()
}

class TrialAggregator {
  runs = 0
  /** Bounded by `MAX_FAILURES`. */
  readonly failures: SeedTrial[] = []
  /** Bounded by the kinds that are counted. */
  private readonly counts = new Map<string, number>()
  /** Bounded by the exemptions in the checks. */
  private readonly exemptions = new Map<string, number>()
  /** Bounded by the lists of `combinations.ts`. */
  private readonly combinations = new Map<string, number>()
  private nodeHours = 0
  private slowestConvergence = 0

  add(trial: SeedTrial): void {
    this.runs++
    this.nodeHours += trial.nodeHours
    this.slowestConvergence = Math.max(this.slowestConvergence, trial.agreedAfter ?? 0)
    addCounts(this.counts, trial.counts)
    for (const pair of trial.combinations ?? []) addCounts(this.combinations, { [pair]: 1 })
    addCounts(this.exemptions, trial.excused)
    if (trial.violation !== null && this.failures.length < MAX_FAILURES) this.failures.push(trial)
  }

  toSurvey(): SwarmSurvey {
    const idle = [...this.counts].flatMap(([name, count]) => (count === 0 ? [name] : []))
    return {
      runs: this.runs,
      failures: this.failures.sort((a, b) => a.seed - b.seed),
      counts: Object.fromEntries(this.counts),
      combinations: Object.fromEntries(this.combinations),
      excused: Object.fromEntries([...this.exemptions].sort(([, a], [, b]) => b - a)),
      idle,
      nodeHours: this.nodeHours,
      slowestAgreement: this.slowestConvergence,
    }
  }
}

function addCounts(sums: Map<string, number>, counts: Readonly<Record<string, number>>): void {
  for (const [name, count] of Object.entries(counts)) sums.set(name, (sums.get(name) ?? 0) + count)
}
