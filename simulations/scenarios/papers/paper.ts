/**
 * A published experiment that can be reproduced here: what to run, and how to compare the results.
 * Every published value was read from the cited source.
 */
import {
  applyVariant,
  type CustomProtocolSource,
  type ProtocolVariant,
} from '../../protocols/configurations.ts'
import type { Summary } from '../measures/summary.ts'
import { resolveProtocol } from '../../protocols/protocol-names.ts'
import type { Scenario } from '../../engine/scenario.ts'

export interface Paper {
  readonly name: string
  /** Authors, title, venue, and the figure or table. */
  readonly source: string
  /** The paper's claim, in one sentence. */
  readonly claim: string
  /** The parameters of the paper and of the reproduction, including any reduction in scale. */
  readonly setup: string
  readonly runs: readonly PaperRun[]
  /** @param summaries the measures of each run, in the order of `runs` */
  readonly table: (summaries: readonly Summary[]) => PaperComparison
  readonly plot: PaperPlot
  /** How the reproduced results differ, and why. */
  readonly differences: string
}

export interface PaperRun {
  readonly scenario: Scenario
  readonly seed: number
  readonly implementation: CustomProtocolSource | undefined
}

/** The table columns that `--figure` plots against the first column. */
interface PaperPlot {
  readonly title: string
  readonly unit: string
  /**
   * The indexes of the measured and the published column. Cells that do not start with a number are
   * skipped.
   */
  readonly measuredColumn: number
  readonly publishedColumn: number
}

/** The published values are in the last columns. */
export interface PaperComparison {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

export function requireProtocol(
  name: string,
  given: Readonly<Record<string, string>> = {},
): ProtocolVariant {
  const resolved = resolveProtocol(name, given)
  if (resolved === undefined) throw new RangeError(`there is no protocol ${name}`)
  if (resolved.kind === 'variant') return resolved.variant
  throw new RangeError(resolved.problems.map(({ says }) => says).join('; '))
}

export function createPaperRun(
  scenario: Scenario,
  variant: ProtocolVariant,
  seed: number,
): PaperRun {
  return { scenario: applyVariant(scenario, variant), seed, implementation: variant.implementation }
}
