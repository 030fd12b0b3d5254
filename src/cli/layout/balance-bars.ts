/**
 * Draws how far ownership is from the fair share, for the legend of `ring --draw`. A bar starts at
 * the fair share, because a terminal has too few columns to show a few percent of a whole share.
 *
 *      ==|  :      10 % below the fair share
 *        |==:=     15 % above it, and beyond the threshold
 */
import type { NodeStatus } from '../../reports/status.ts'
import { formatShare, getRatioToFairShare } from './ownership.ts'

type Threshold = number | null | undefined
type BarNode = Pick<NodeStatus, 'ownership' | 'fairShare'>

const MARKS_PER_SIDE = 4
const MARKS_TO_THRESHOLD = 2
/** The fraction of the fair share that a mark stands for if no threshold is drawn. */
const DEFAULT_STEP = 0.05
/** A pass that meets its target may end this far above it. */
const ROUNDING_ERROR = 1e-6
/** A higher threshold would make the marks too coarse to show an uneven ring. */
const MAX_DRAWN_THRESHOLD = 1.2

function isDrawn(threshold: Threshold): threshold is number {
  return typeof threshold === 'number' && threshold <= MAX_DRAWN_THRESHOLD
}

function getStep(threshold: Threshold): number {
  return isDrawn(threshold) ? (threshold - 1) / MARKS_TO_THRESHOLD : DEFAULT_STEP
}

/** A group's bar reaches from its emptiest to its fullest node. Blank if none has a fair share. */
export function drawBalanceBar(nodes: readonly BarNode[], threshold: Threshold): string {
  const ratios = nodes.flatMap((node) => getRatioToFairShare(node) ?? [])
  const hasThreshold = isDrawn(threshold)
  if (ratios.length === 0) return ' '.repeat(2 * MARKS_PER_SIDE + (hasThreshold ? 2 : 1))
  const step = getStep(threshold)
  const highest = Math.max(1, ...ratios)
  // Rounding must not hide that a node is beyond the threshold.
  const isBeyond = hasThreshold && highest > threshold + ROUNDING_ERROR
  const above = Math.max(Math.round((highest - 1) / step), isBeyond ? MARKS_TO_THRESHOLD + 1 : 0)
  const below = Math.round((1 - Math.min(1, ...ratios)) / step)
  const overflow = '='.repeat(MARKS_PER_SIDE - 1)
  const left = below > MARKS_PER_SIDE ? `<${overflow}` : '='.repeat(below).padStart(MARKS_PER_SIDE)
  const right = above > MARKS_PER_SIDE ? `${overflow}>` : '='.repeat(above).padEnd(MARKS_PER_SIDE)
  if (!hasThreshold) return `${left}|${right}`
  return `${left}|${right.slice(0, MARKS_TO_THRESHOLD)}:${right.slice(MARKS_TO_THRESHOLD)}`
}

export function explainBalanceBars(threshold: Threshold): string {
  const step = formatShare(getStep(threshold)).replace('.0%', '%')
  const limit = isDrawn(threshold) ? ', and : the rebalance threshold' : ''
  return `Bars: | is the fair share, each = is ${step} of it${limit}.`
}
