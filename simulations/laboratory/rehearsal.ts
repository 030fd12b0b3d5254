/**
 * Runs a plan in short slices, so that progress can be drawn and Ctrl-C handled in between. An
 * interrupted run keeps its measurements so far, marked as incomplete.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SHIPPED, type ProtocolVariant } from '../configurations.js'
import type { Measured } from '../measures/measured.js'
import type { Transcript } from '../transcript.js'
import type { RehearsalPlan } from './plan.js'
import { startRun } from './start-run.js'

/** The measurements of one protocol variant. */
export interface Arm {
  readonly configuration: ProtocolVariant
  readonly measured: Measured
}

export interface RehearsalWatch {
  /** Receives the completed fraction of the plan, 0..1, and the name of the running variant. */
  readonly at: (share: number, name: string) => void
  readonly stopped: () => boolean
}

/**
 * A slice ends after this many events (tens of milliseconds of work), or after `SLICE_SPAN` of
 * virtual time.
 */
const SLICE_EVENTS = 1000
const SLICE_SPAN = 2000

/**
 * Runs each variant of a plan, the default protocol first.
 *
 * @param transcript records the messages of that first run
 * @returns fewer results than planned if interrupted
 */
export async function rehearse(
  plan: RehearsalPlan,
  transcript: Transcript | undefined,
  watch: RehearsalWatch,
): Promise<Arm[]> {
  const arms: Arm[] = []
  for (const configuration of plan.configurations) {
    if (watch.stopped() && arms.length > 0) break
    const progress = (share: number): void => {
      watch.at((arms.length + share) / plan.configurations.length, configuration.name)
    }
    const heard = configuration === SHIPPED ? transcript : undefined
    const measured = await runArm(plan, { configuration, transcript: heard }, progress, watch)
    arms.push({ configuration, measured })
  }
  return arms
}

async function runArm(
  { scenario, seed }: RehearsalPlan,
  {
    configuration,
    transcript,
  }: Pick<Arm, 'configuration'> & { readonly transcript: Transcript | undefined },
  progress: (share: number) => void,
  watch: RehearsalWatch,
): Promise<Measured> {
  const settings = { ...scenario.settings, ...configuration.settings }
  const checked = configuration === SHIPPED
  const { own } = configuration
  const run = await startRun(
    { scenario: { ...scenario, settings }, seed, checked, own },
    transcript,
  )
  for (let more = true; more && !watch.stopped();) {
    more = run.step(SLICE_SPAN, SLICE_EVENTS)
    progress(run.now / run.end)
    await nextTurn()
  }
  return run.measured
}
