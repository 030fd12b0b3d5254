import type { MetricName } from './metric-definitions.js'

/** The value of a counter metric: a total since the agent started. */
export interface Counter {
  readonly name: MetricName
  readonly value: number
}
