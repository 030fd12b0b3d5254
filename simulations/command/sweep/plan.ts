/** A sweep and its outcome. */
import type { ProtocolVariant } from '../../protocols/configurations.ts'
import type { SimulationPlan } from '../plan.ts'
import type { RequestedMeasures } from '../requested-measures.ts'
import type { Combination } from './combinations.ts'
import type { SeedSeries } from './seeds.ts'
import type { RunGroup } from './tally.ts'

/** A sweep has one run for each combination of values, protocol variant and seed. */
export interface Sweep extends RequestedMeasures {
  readonly combinations: readonly Combination[]
  readonly seeds: SeedSeries
  readonly variants: readonly ProtocolVariant[]
  /** The plan's command repeats the run of the given variant, or else that of the default one. */
  readonly buildPlan: (
    combination: Combination,
    seed: number,
    variant?: ProtocolVariant,
  ) => SimulationPlan
  /** The options and settings that vary. The first is the x axis of a plot. */
  readonly parameters: readonly string[]
  /** Whether `--against` names that axis. */
  readonly hasNamedAxis?: boolean
  /** Gives the text that replaces the tables of the main measures, and the advice that ends the output. */
  readonly summarize?:
    | ((groups: readonly RunGroup[]) => { readonly tables: string[]; readonly advice: string[] })
    | undefined
  /** Makes further runs after a complete sweep. Its result is added to the JSON output. */
  readonly followUp?: ((sweep: Sweep) => Promise<object>) | undefined
  /** The command that reproduces the sweep. */
  readonly command: string
}

export interface SweepOutcome {
  readonly groups: readonly RunGroup[]
  /** The completed runs; fewer than planned if the sweep was interrupted. */
  readonly runs: number
  readonly planned: number
  /**
   * The first runs in which the default protocol violated an invariant. Other protocols are not
   * checked.
   */
  readonly failures: readonly { readonly what: string; readonly repeat: string }[]
}
