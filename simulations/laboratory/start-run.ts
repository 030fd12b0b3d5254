/** Starts a measured run of murmur's protocol, a built-in alternative, or a custom module. */
import { assertDefined } from '../../src/base/assert.js'
import type { OwnSource } from '../configurations.js'
import { MeasuredRun, type Measuring } from '../measures/measured.js'
import { OwnRun } from '../own/own-run.js'
import { builtInNamed } from '../protocols/catalogue.js'
import type { Scenario } from '../scenario.js'
import type { Transcript } from '../transcript.js'
import { protocolAt } from './own-protocols.js'

/** One run: a scenario with all its settings, its seed, and its protocol. */
export interface Started {
  readonly scenario: Scenario
  readonly seed: number
  /** Whether to check safety and convergence, which only the default protocol guarantees. */
  readonly checked: boolean
  /** Set if the protocol has a separate implementation. */
  readonly own: OwnSource | undefined
}

export async function startRun(
  { scenario, seed, checked, own }: Started,
  transcript?: Transcript,
): Promise<Measuring> {
  if (own === undefined) return new MeasuredRun(scenario, seed, { checked, transcript })
  const protocol =
    'url' in own ? await protocolAt(own.url) : assertDefined(builtInNamed(own.builtIn), own.builtIn)
  return new OwnRun(scenario, seed, { protocol, settings: own.settings })
}
