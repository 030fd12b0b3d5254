import type { MetricName } from './metric-definitions.ts'

/** The value of a counter metric: a total since the agent started. */
export interface Counter {
  readonly name: MetricName
  readonly value: number
}

/** One series of a metric. Samples with the same labels are added up. */
export type MetricSample = readonly [labels: Readonly<Record<string, string>>, value: number]
export type MetricReporter = (name: MetricName, samples: number | readonly MetricSample[]) => void
