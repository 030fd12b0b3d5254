/**
 * Replays real silences with the settings of each row of a sweep. These runs are separate from those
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
import type { RealSilence } from './real-silences.ts'

export interface ReplayedRow extends Pick<RunGroup, 'varied' | 'protocol'> {
  /** For each seed, how many of the silences caused a down. Empty if the row cannot replay them. */
  readonly downs: readonly number[]
}

/** A verdict can still spread for this long after the silence. */
const VERDICT_DELAY_MS: Millis = 2000
/** A longer silence, such as a suspend, causes its down within this time. */
const MIN_SILENCE_CAP_MS: Millis = 120_000
/** The nodes have forgotten a silence long before that, and the run stays within the longest one. */
const MAX_GAP_MS: Millis = 3_600_000
const SLICE_EVENTS = 20_000

/**
 * @param probePeriod that of the real cluster
 * @throws {CommandFailure} if it is interrupted
 */
export function replaySilences(
  {
    combinations,
    variants,
    seeds,
    buildPlan,
  }: Pick<Sweep, 'combinations' | 'variants' | 'seeds' | 'buildPlan'>,
  silences: readonly RealSilence[],
  probePeriod: Millis,
  context: CommandContext,
): Promise<ReplayedRow[]> {
  const runCount = combinations.length * variants.length * seeds.count
  return withProgress(context, async (progress, signal) => {
    const rows: ReplayedRow[] = []
    for (const combination of combinations)
      for (const variant of variants) {
        const downs: number[] = []
        const canReplay = silences.length > 0 && variant.implementation === undefined
        for (let i = 0; canReplay && i < seeds.count; i++) {
          const scenario = applyVariant(buildPlan(combination, seeds.at(i)).scenario, variant)
          const replay = new SilenceReplay(scenario, seeds.at(i), silences, probePeriod)
          while (replay.run.step(Infinity, SLICE_EVENTS)) {
            progress.update((rows.length * seeds.count + i) / runCount, 'replay of the silences')
            await nextTurn()
            if (signal.aborted)
              throw new CommandFailure('interrupted while replaying the silences.')
          }
          downs.push(replay.downs.size)
        }
        rows.push({ varied: combination.varied, protocol: variant.name, downs })
      }
    return rows
  })
}

interface PlannedSilence {
  readonly kind: RealSilence['kind']
  readonly node: string
  readonly start: Millis
  readonly span: Millis
}

class SilenceReplay {
  readonly run: GossipRun
  /** The silences during which their node was marked down, or lost its network and marked another down. */
  readonly downs = new Set<PlannedSilence>()

  constructor(
    scenario: Scenario,
    seed: number,
    silences: readonly RealSilence[],
    probePeriod: Millis,
  ) {
    const planned = planSilences(scenario, silences, probePeriod)
    const byNode = Map.groupBy(planned, ({ node }) => node)
    const findAt = (node: string, now: Millis): PlannedSilence | undefined =>
      byNode
        .get(node)
        ?.findLast(({ start, span }) => start <= now && now <= start + span + VERDICT_DELAY_MS)
    const counter: Check = {
      name: 'silence replay',
      onEvent: (event, host, now) => {
        if (event.kind !== 'member.down') return
        const own = findAt(host.name, now)
        const cause = own?.kind === 'unexplained' ? own : findAt(event.member.name, now)
        if (cause !== undefined) this.downs.add(cause)
      },
    }
    const steps = planned.map(({ kind, node, start, span }) => ({
      at: start,
      fault:
        kind === 'pause'
          ? ({ kind: 'stall', nodes: [node], span } as const)
          : ({ kind: 'partition', sides: [[node]], span } as const),
    }))
    const phases = { faultPhase: 0, recoveryPhase: VERDICT_DELAY_MS, duration: undefined }
    this.run = new GossipRun({ ...scenario, ...phases, steps, skipsIdleTime: true }, seed, {
      checked: false,
      mustBecomeIdle: false,
      extraChecks: [() => counter],
    })
  }
}

/**
 * Keeps the distances between the silences, so that simultaneous ones stay together. Each began before
 * it was noticed: on average, half a probe period before a timer was due, or one before a suspicion.
 */
function planSilences(
  { nodes, settings: { profile, ...settings } }: Scenario,
  silences: readonly RealSilence[],
  probePeriod: Millis,
): PlannedSilence[] {
  const { phiAcceptablePause } = createGossipSettings(profile, settings)
  const cap = Math.max(MIN_SILENCE_CAP_MS, 2 * phiAcceptablePause)
  const byStart = silences
    .map((silence) => ({ ...silence, from: silence.end - silence.length }))
    .sort((a, b) => a.from - b.from)
  let start = WARM_UP_MS
  return byStart.map(({ kind, member, from, length }, i) => {
    start += Math.min(MAX_GAP_MS + cap, from - (byStart[i - 1]?.from ?? from))
    const { name } = at(nodes, member % nodes.length)
    const unnoticed = kind === 'pause' ? probePeriod / 2 : probePeriod
    return { kind, node: name, start, span: Math.min(cap, length + unnoticed) }
  })
}
