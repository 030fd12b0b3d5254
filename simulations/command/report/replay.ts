/** Chooses the replay of a report, or says why it has none. */
import { renderCard } from '../../../src/features/common/core/markup/html.ts'
import { getClusterSize } from '../../engine/scenario.ts'
import type { SimulationPlan } from '../plan.ts'
import type { VariantResult } from '../run-plan.ts'
import { renderAnimationSection } from './animation.ts'
import { drawGraph } from './graph-layout.ts'
import { renderRingReplay } from './ring-replay.ts'

/** With more nodes the dots are too small to tell apart. */
const MAX_NODES = 3000

/** @param results one run of each protocol; undefined if a sweep has several */
export function renderReplay(
  { scenario, seed }: SimulationPlan,
  results: readonly VariantResult[] | undefined,
): string {
  const explain = (why: string): string => renderCard('No replay', `<p class="soft">${why}</p>`)
  const nodes = getClusterSize(scenario)
  if (nodes > MAX_NODES) return explain(`A replay shows at most ${MAX_NODES} nodes.`)
  if (results === undefined)
    return explain('For a replay, give one seed with --seed, and one value for each option.')
  const ring = results[0]?.measured.recorded.ring
  if (ring !== undefined) return renderRingReplay(ring, scenario)
  return (
    renderAnimationSection(scenario, results, drawGraph(scenario, seed)) ||
    explain('The protocol has spread no update, crash or join in this run.')
  )
}
