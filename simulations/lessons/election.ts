/**
 * Lesson on leader election: how long a cluster is leaderless after a crash, for several amounts of
 * jitter in the election timeout.
 */
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatFixed, defineLesson, quantile, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { Voter } from './toys/voter.ts'
import { scheduleFault, toyCluster } from './toys/toy.ts'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 5,
    min: 3,
    max: 15,
    why: 'nodes that vote',
  },
  wait: {
    kind: 'number',
    unit: 'ms',
    default: 150,
    min: 20,
    max: 5000,
    why: 'minimum election timeout',
  },
  delay: {
    kind: 'number',
    unit: 'ms',
    default: 15,
    min: 1,
    max: 200,
    why: 'maximum message delay; the minimum is a third of it',
  },
  trials: {
    kind: 'number',
    unit: 'trials',
    default: 60,
    min: 5,
    max: 500,
    why: 'leader failures per row',
  },
  seed,
} as const

const JITTERS_MS: readonly Millis[] = [1, 5, 15, 50, 150]
const CRASH_DELAY_MS: Millis = 3000
const ELECTION_LIMIT_MS: Millis = 12_000

interface Trial {
  /** The time from the crash until a new leader is elected; Infinity if none was in time. */
  readonly time: Millis
  /** The number of terms that ended in a split vote. */
  readonly splitVotes: number
}

export const electionLesson = defineLesson(
  'election',
  'how long a cluster is without a leader, by the randomness of its election timeouts',
  options,
  (values) => {
    const trialsByJitter = JITTERS_MS.map((jitter) => runTrials(values, jitter))
    const rows = JITTERS_MS.map((jitter, i) => {
      const times = at(trialsByJitter, i).map(({ time }) => time)
      const split = at(trialsByJitter, i).filter((trial) => trial.splitVotes > 0).length
      return [
        `${values.wait} to ${values.wait + jitter} ms`,
        formatMillis(quantile(times, 0.5)),
        formatMillis(quantile(times, 0.95)),
        formatMillis(quantile(times, 1)),
        `${Math.round((100 * split) / values.trials)} %`,
      ]
    })
    const minDelay = formatFixed(values.delay / 3, 0)
    return {
      text: formatLessonText(
        [
          `${values.nodes} nodes, messages take ${minDelay} to ${values.delay} ms,`,
          `${values.trials} leaders die for each row. Milliseconds without a leader; never: not in 12 s.`,
        ],
        [['timeout', 'median', '95 %', 'worst', 'split votes'], ...rows],
      ),
      measures: Object.fromEntries(
        JITTERS_MS.flatMap((jitter, i) => [
          [
            `median${jitter}`,
            Math.round(
              quantile(
                at(trialsByJitter, i).map(({ time }) => time),
                0.5,
              ),
            ),
          ],
          [
            `worst${jitter}`,
            Math.round(
              quantile(
                at(trialsByJitter, i).map(({ time }) => time),
                1,
              ),
            ),
          ],
          [
            `split${jitter}`,
            at(trialsByJitter, i).filter((trial) => trial.splitVotes > 0).length / values.trials,
          ],
        ]),
      ),
      figure: plotElectionTimes(trialsByJitter),
    }
  },
)

function formatMillis(time: Millis): string {
  return time === Infinity ? 'never' : formatFixed(time, 0)
}

interface LessonValues {
  readonly nodes: number
  readonly wait: Millis
  readonly delay: Millis
  readonly trials: number
  readonly seed: number
}

function runTrials(values: LessonValues, jitter: Millis): Trial[] {
  return Array.from({ length: values.trials }, (_, i) => runTrial(values, jitter, values.seed + i))
}

function runTrial({ nodes, wait, delay }: LessonValues, jitter: Millis, seed: number): Trial {
  const settings = { heartbeat: wait / 3, wait, spread: jitter }
  const link = { delay: { kind: 'uniform', from: delay / 3, to: delay } } as const
  const kernel = toyCluster(nodes, { seed, link }, (context) => new Voter(settings, context))
  // With too little jitter, no leader may ever be elected.
  const first = kernel.until(() => filterLeaderEvents(kernel.events).length > 0, ELECTION_LIMIT_MS)
  if (first === undefined) return { time: Infinity, splitVotes: Infinity }
  kernel.run(CRASH_DELAY_MS + (seed % 50))
  const leader = filterLeaderEvents(kernel.events).at(-1)
  const from = { at: kernel.now, told: kernel.events.length }
  scheduleFault(kernel, 0, { kind: 'crash', nodes: [leader?.by ?? 'n1'] })
  const found = kernel.until(
    () => filterLeaderEvents(kernel.events.slice(from.told)).length > 0,
    ELECTION_LIMIT_MS,
    10,
  )
  const since = kernel.events.slice(from.told)
  const next = filterLeaderEvents(since)[0]
  if (found === undefined || next === undefined) return { time: Infinity, splitVotes: Infinity }
  const candidateTerms = new Set(
    since.filter(({ event }) => event.kind === 'stands').map(({ event }) => event.term),
  )
  return { time: next.at - from.at, splitVotes: candidateTerms.size - 1 }
}

function filterLeaderEvents<T extends { readonly event: { readonly kind: string } }>(
  events: readonly T[],
): T[] {
  return events.filter(({ event }) => event.kind === 'leads')
}

function plotElectionTimes(trialsByJitter: readonly (readonly Trial[])[]): string {
  return renderLessonPlot({
    title: 'Share of elections that were over within a time, for five amounts of timeout jitter',
    x: {
      label: 'milliseconds since the leader died',
      from: 0,
      to: 1500,
      ticks: [0, 300, 600, 900, 1200, 1500],
    },
    y: { label: 'leader found, % of trials', from: 0, to: 100, ticks: [0, 25, 50, 75, 100] },
    series: trialsByJitter.map((trials, i) => ({
      name: `jitter of ${at(JITTERS_MS, i)} ms`,
      as: 'steps' as const,
      points: computeCdf(trials.map(({ time }) => time)),
    })),
  })
}

function computeCdf(times: readonly Millis[]): [number, number][] {
  const points: [number, number][] = [[0, 0]]
  for (let time = 25; time <= 1500; time += 25) {
    const found = times.filter((each) => each <= time).length
    points.push([time, Number(((100 * found) / times.length).toFixed(1))])
  }
  return points
}
