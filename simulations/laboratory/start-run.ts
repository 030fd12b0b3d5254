/** Starts a measured run of murmur's protocol, a built-in alternative, or a custom module. */
import { assertDefined } from '../../src/base/assert.js'
import type { CustomProtocolSource } from '../configurations.js'
import { MeasuredRun, type MeasurableRun } from '../measures/measured.js'
import { CustomProtocolRun } from '../custom/custom-run.js'
import { findBuiltInProtocol } from '../protocols/catalogue.js'
import type { Scenario } from '../scenario.js'
import type { Transcript } from '../transcript.js'
import { importProtocol } from './custom-protocols.js'

/** One run: a scenario with all its settings, its seed, and its protocol. */
export interface RunSpec {
  readonly scenario: Scenario
  readonly seed: number
  /** Whether to check safety and convergence, which only the default protocol guarantees. */
  readonly checked: boolean
  /** Set if the protocol has a separate implementation. */
  readonly own: CustomProtocolSource | undefined
}

export async function startRun(
  { scenario, seed, checked, own }: RunSpec,
  transcript?: Transcript,
): Promise<MeasurableRun> {
  if (own === undefined) return new MeasuredRun(scenario, seed, { checked, transcript })
  const protocol =
    'url' in own
      ? await importProtocol(own.url)
      : assertDefined(findBuiltInProtocol(own.builtIn), own.builtIn)
  return new CustomProtocolRun(scenario, seed, { protocol, settings: own.settings })
}
