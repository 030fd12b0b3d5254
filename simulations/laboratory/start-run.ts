/** Starts a measured run, of our protocol or of one from a module. */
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
  /** Whether safety and agreement are checked, which only the protocol as shipped promises. */
  readonly checked: boolean
  /** Where the protocol is not ours. */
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
