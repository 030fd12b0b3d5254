/**
 * Replays real pauses with the settings of each row of a sweep. These runs are separate from those
 * that measure what the settings cost.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import type { CommandContext } from '../../../src/cli/command-context.ts'
import { CommandFailure } from '../../../src/cli/failure.ts'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import type { Check } from '../../checkers/check.ts'
import type { Scenario } from '../../engine/scenario.ts'
import { applyVariant } from '../../protocols/configurations.ts'
import { WARM_UP_MS } from '../../scenarios/built-in/cluster.ts'
import { GossipRun } from '../../scenarios/run.ts'
import { withProgress } from '../progress.ts'
import type { Sweep } from '../sweep/plan.ts'
import type { RunGroup } from '../sweep/tally.ts'
import type { RealPause } from './real-pauses.ts'

export interface ReplayedRow extends Pick<RunGroup, 'varied' | 'protocol'> {
  /** For each seed, how many of the pauses caused a down. Empty if the row cannot replay them. */
  readonly downs: readonly number[]
}

/** A verdict can still spread for this long after the pause. */
const VERDICT_DELAY_MS: Millis = 2000
/** A longer pause, such as a suspend, causes its down within this time. */
const MIN_PAUSE_CAP_MS: Millis = 120_000
/** The nodes have forgotten a pause long before that, and the run stays within the longest one. */
const MAX_GAP_MS: Millis = 3_600_000
const SLICE_EVENTS = 20_000

/**
 * @param slackMs added to each lateness, for the time from the start of a pause until a timer was due
 * @throws {CommandFailure} if it is interrupted
 */
export function replayPauses(
  {
    combinations,
    variants,
    seeds,
    buildPlan,
  }: Pick<Sweep, 'combinations' | 'variants' | 'seeds' | 'buildPlan'>,
  pauses: readonly RealPause[],
  slackMs: Millis,
  context: CommandContext,
): Promise<ReplayedRow[]> {
  const runCount = combinations.length * variants.length * seeds.count
  return withProgress(context, async (progress, signal) => {
    const rows: ReplayedRow[] = []
    for (const combination of combinations)
      for (const variant of variants) {
        const downs: number[] = []
        const canReplay = pauses.length > 0 && variant.implementation === undefined
        for (let i = 0; canReplay && i < seeds.count; i++) {
          const scenario = applyVariant(buildPlan(combination, seeds.at(i)).scenario, variant)
          const replay = new PauseReplay(scenario, seeds.at(i), pauses, slackMs)
          while (replay.run.step(Infinity, SLICE_EVENTS)) {
            progress.update((rows.length * seeds.count + i) / runCount, 'replay of the pauses')
            await nextTurn()
            if (signal.aborted) throw new CommandFailure('interrupted while replaying the pauses.')
          }
          downs.push(replay.downs.size)
        }
        rows.push({ varied: combination.varied, protocol: variant.name, downs })
      }
    return rows
  })
}

interface PlannedPause {
  readonly node: string
  readonly start: Millis
  readonly span: Millis
}

class PauseReplay {
  readonly run: GossipRun
  /** The pauses during which some node marked the paused one down. */
  readonly downs = new Set<PlannedPause>()

  constructor(scenario: Scenario, seed: number, pauses: readonly RealPause[], slackMs: Millis) {
    const planned = planPauses(scenario, pauses, slackMs)
    const byNode = Map.groupBy(planned, ({ node }) => node)
    const counter: Check = {
      name: 'pause replay',
      onEvent: (event, _, now) => {
        if (event.kind !== 'member.down') return
        const pause = byNode.get(event.member.name)?.findLast(({ start }) => start <= now)
        if (pause && now <= pause.start + pause.span + VERDICT_DELAY_MS) this.downs.add(pause)
      },
    }
    const steps = planned.map(({ node, start, span }) => ({
      at: start,
      fault: { kind: 'stall', nodes: [node], span } as const,
    }))
    const phases = { faultPhase: 0, recoveryPhase: VERDICT_DELAY_MS, duration: undefined }
    this.run = new GossipRun({ ...scenario, ...phases, steps, skipsIdleTime: true }, seed, {
      checked: false,
      mustBecomeIdle: false,
      extraChecks: [() => counter],
    })
  }
}

/** Keeps the distances between the pauses, so that simultaneous ones stay together. */
function planPauses(
  { nodes, settings: { profile, ...settings } }: Scenario,
  pauses: readonly RealPause[],
  slackMs: Millis,
): PlannedPause[] {
  const { phiAcceptablePause } = createGossipSettings(profile, settings)
  const cap = Math.max(MIN_PAUSE_CAP_MS, 2 * phiAcceptablePause)
  const byStart = pauses
    .map(({ member, end, lateness }) => ({ member, from: end - lateness, lateness }))
    .sort((a, b) => a.from - b.from)
  let start = WARM_UP_MS
  return byStart.map(({ member, from, lateness }, i) => {
    start += Math.min(MAX_GAP_MS + cap, from - (byStart[i - 1]?.from ?? from))
    const { name } = at(nodes, member % nodes.length)
    return { node: name, start, span: Math.min(cap, lateness + slackMs) }
  })
}
