/**
 * Makes most scenarios run with an agent's default settings, its schedule of repair included. The
 * others keep scaled settings, for what only those reach within a run.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario } from '../ring-scenario.ts'

/** The shares of the scenarios that could use the defaults, and do. */
const SHARE = 0.95
const SHARE_WITH_LOW_THRESHOLDS = 0.6
/** A scenario with several rounds of repair per second is about their races with writes. */
const MIN_REPLACEABLE_REPAIR_INTERVAL_MS = 500

/** @returns undefined if the scenario keeps scaled settings */
export function withDefaultSettings(
  scenario: RingScenario,
  hasLowThresholds: boolean,
  random: Random,
): RingScenario | undefined {
  const share = hasLowThresholds ? SHARE_WITH_LOW_THRESHOLDS : SHARE
  if (needsScaledSettings(scenario) || random.between(0, 1) >= share) return undefined
  const withDefaults = { ...scenario, usesDefaults: true }
  delete withDefaults.repairInterval
  return withDefaults
}

function needsScaledSettings(scenario: RingScenario): boolean {
  const { policies, thresholds, olderBuilds = [], repairInterval = Infinity } = scenario
  return (
    policies !== undefined ||
    thresholds !== undefined ||
    olderBuilds.length > 0 ||
    // Repair would keep a slow engine busy for the whole run.
    scenario.engine?.perRow !== undefined ||
    // Hints alone must deliver the rows, which repair would do too.
    scenario.deadNode !== undefined ||
    repairInterval < MIN_REPLACEABLE_REPAIR_INTERVAL_MS ||
    needsEarlyRepair(scenario)
  )
}

/** Whether a fault concerns rows below the purge watermark, which lags by a minute by default. */
function needsEarlyRepair({ steps, drill }: RingScenario): boolean {
  return (
    steps.some(({ action }) => action.kind === 'lose rows') ||
    drill?.rounds.some(({ fault }) => fault === 'stale disk') === true
  )
}
