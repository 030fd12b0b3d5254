/**
 * Runs a plan in short slices, so that progress can be drawn and Ctrl-C handled in between. An
 * interrupted run keeps its measurements so far, marked as incomplete.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { DEFAULT_VARIANT, type ProtocolVariant } from '../configurations.js'
import type { RunMeasurements } from '../measures/measured.js'
import type { Transcript } from '../transcript.js'
import type { SimulationPlan } from './plan.js'
import { startRun } from './start-run.js'

/** The measurements of one protocol variant. */
export interface VariantResult {
  readonly configuration: ProtocolVariant
  readonly measured: RunMeasurements
}

export interface PlanObserver {
  /** Receives the completed fraction of the plan, 0..1, and the name of the running variant. */
  readonly at: (share: number, name: string) => void
  readonly stopped: () => boolean
}

/**
 * A slice ends after this many events (tens of milliseconds of work), or after `SLICE_SPAN_MS` of
 * virtual time.
 */
const SLICE_EVENTS = 1000
const SLICE_SPAN_MS = 2000

/**
 * Runs each variant of a plan, the default protocol first.
 *
 * @param transcript records the messages of that first run
 * @returns fewer results than planned if interrupted
 */
export async function runPlan(
  plan: SimulationPlan,
  transcript: Transcript | undefined,
  observer: PlanObserver,
): Promise<VariantResult[]> {
  const results: VariantResult[] = []
  for (const configuration of plan.configurations) {
    if (observer.stopped() && results.length > 0) break
    const progress = (share: number): void => {
      observer.at((results.length + share) / plan.configurations.length, configuration.name)
    }
    const variantTranscript = configuration === DEFAULT_VARIANT ? transcript : undefined
    const measured = await runVariant(
      plan,
      { configuration, transcript: variantTranscript },
      progress,
      observer,
    )
    results.push({ configuration, measured })
  }
  return results
}

async function runVariant(
  { scenario, seed }: SimulationPlan,
  {
    configuration,
    transcript,
  }: Pick<VariantResult, 'configuration'> & { readonly transcript: Transcript | undefined },
  progress: (share: number) => void,
  observer: PlanObserver,
): Promise<RunMeasurements> {
  const settings = { ...scenario.settings, ...configuration.settings }
  const checked = configuration === DEFAULT_VARIANT
  const { own } = configuration
  const run = await startRun(
    { scenario: { ...scenario, settings }, seed, checked, own },
    transcript,
  )
  for (let more = true; more && !observer.stopped();) {
    more = run.step(SLICE_SPAN_MS, SLICE_EVENTS)
    progress(run.now / run.end)
    await nextTurn()
  }
  return run.measured
}
