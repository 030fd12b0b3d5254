/** The lines of `updates.csv`: one for each publication of a run. */
import { mean, quantile } from '../../engine/statistics.ts'
import type { RunRecording } from '../../scenarios/measures/recorder.ts'
import type { RunScope } from '../../scenarios/measures/scope.ts'
import { toTime } from '../../scenarios/measures/summary.ts'

/** The columns of `runs.csv` that begin each line. */
export const RUN_COLUMNS = ['run', 'protocol', 'seed'] as const

export const UPDATE_COLUMNS = [
  ...['number', 'key', 'sender', 'ms', 'running', 'due', 'reached', 'coverage'],
  ...['firstMs', 'medianMs', 'meanMs', 'lastMs', 'hops'],
] as const

export type UpdateLine = readonly (string | number | null)[]

/** A run that ends for another kind of update has no lines, because its publications may be under way. */
export function toUpdateLines({ propagations }: RunRecording, scope: RunScope): UpdateLine[] {
  if (scope !== 'all' && !scope.includes('fact')) return []
  return propagations
    .filter(({ kind }) => kind === 'fact')
    .map(({ key = null, about, since, running, audience, delays, hops }, index) => [
      index + 1,
      key,
      about,
      toTime(since),
      running,
      audience,
      delays.length,
      audience === 0 ? null : (100 * delays.length) / audience,
      ...[quantile(delays, 0), quantile(delays, 0.5), mean(delays), quantile(delays, 1)].map(
        toTime,
      ),
      hops === 0 ? null : hops,
    ])
}
