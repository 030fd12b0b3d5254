/**
 * Finds the silences in a history: the pauses that nodes recorded, and the downs and suspicions that no
 * pause explains. One fault causes verdicts on both of its sides, which are one silence.
 */
import { partitionPoint } from '../../../src/base/collections/binary-search.ts'
import type { Millis } from '../../../src/base/machine.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'

type Item = HistoryResponse['items'][number]

export interface Silence {
  /** `unexplained` is replayed as a failure of the node's network. */
  readonly kind: 'pause' | 'unexplained'
  readonly node: string
  /** In epoch milliseconds. */
  readonly end: number
  /** How late its timer fired, or how long it was suspected and down. The silence began a little earlier. */
  readonly length: Millis
  /** When the cluster marked a node down because of it, if it did. */
  downAt: number | undefined
}

interface Verdict extends Silence {
  readonly item: Item
  readonly isOpen: boolean
}

/** A verdict can outlast its cause by this long. */
const VERDICT_DELAY_MS: Millis = 2500
/** A suspicion begins after its cause, and lasts until the refutation has spread. */
const REFUTATION_MS: Millis = 1000
/** The verdicts of one fault begin, or else end, within this time of each other. */
const SAME_FAULT_MS: Millis = 5000

const getStart = ({ end, length }: Silence): number => end - length

/** @param toleranceMs assumed for a down whose suspicion has no recorded length, as in 0.14.0 */
export function findSilences(history: HistoryResponse, toleranceMs: Millis): Silence[] {
  const pauses = history.items
    .flatMap((item) => [item, ...item.own].map((each) => ({ ...each, node: item.node ?? '' })))
    .filter(({ event }) => event === 'node.stalled')
    .map(({ node, time, millis = 0 }): Silence => {
      return { kind: 'pause', node, end: Date.parse(time), length: millis, downAt: undefined }
    })
    .sort((a, b) => a.end - b.end)
  const pausesByNode = Map.groupBy(pauses, ({ node }) => node)
  const unexplained = listVerdicts(history, toleranceMs).filter((verdict) => {
    const cause = [verdict.node, ...(verdict.item.observers ?? [])]
      .values()
      .map((node) => findExplainingPause(verdict, pausesByNode.get(node) ?? []))
      .find((pause) => pause !== undefined)
    if (cause !== undefined) cause.downAt ??= verdict.downAt
    return cause === undefined
  })
  return [...pauses, ...groupByFault(unexplained).map(joinVerdicts)]
}

function listVerdicts({ items, until }: HistoryResponse, toleranceMs: Millis): Verdict[] {
  const verdicts: Verdict[] = []
  const nextReturns = new Map<string, number>()
  for (const item of items.toReversed()) {
    const { event, detail, millis = 0 } = item
    const node = item.node ?? ''
    const time = Date.parse(item.time)
    const common = { kind: 'unexplained', node, item } as const
    if (/^member\.(up|left|removed)$/.test(event)) nextReturns.set(node, time)
    if (event === 'member.refuted')
      verdicts.push({ ...common, end: time, length: millis, downAt: undefined, isOpen: false })
    if (event !== 'member.down' || detail !== 'silence') continue
    const end = nextReturns.get(node) ?? Math.max(time, Date.parse(until))
    const length = end - time + (millis || toleranceMs)
    verdicts.push({ ...common, end, length, downAt: time, isOpen: !nextReturns.has(node) })
  }
  return verdicts.sort((a, b) => getStart(a) - getStart(b))
}

/**
 * Returns the longest pause during a verdict, if the pauses last about as long as that does. On a host
 * that stalls all the time, a short one coincides with every fault of the network.
 * @param pauses those of one node, by their ends
 */
function findExplainingPause(verdict: Verdict, pauses: readonly Silence[]): Silence | undefined {
  const from = getStart(verdict) - VERDICT_DELAY_MS
  const during = pauses.slice(
    partitionPoint(pauses, ({ end }) => end < from),
    partitionPoint(pauses, (pause) => getStart(pause) <= verdict.end),
  )
  const total = during.reduce((sum, { length }) => sum + length, 0)
  if (during.length === 0 || total + REFUTATION_MS < verdict.length) return undefined
  return during.reduce((a, b) => (b.length > a.length ? b : a))
}

/** @param verdicts by their starts */
function groupByFault(verdicts: readonly Verdict[]): Verdict[][] {
  const groups: Verdict[][] = []
  let current: { readonly first: Verdict; readonly group: Verdict[] }[] = []
  for (const verdict of verdicts) {
    current = current.filter(({ first }) => first.end + VERDICT_DELAY_MS >= getStart(verdict))
    const same = current.findLast(({ first }) => isSameFault(first, verdict))
    if (same === undefined) {
      const group = [verdict]
      groups.push(group)
      current.push({ first: verdict, group })
    } else same.group.push(verdict)
  }
  return groups
}

function isSameFault(first: Verdict, later: Verdict): boolean {
  const beginsAlike = getStart(later) - getStart(first) <= SAME_FAULT_MS
  const endsAlike = !first.isOpen && Math.abs(later.end - first.end) <= SAME_FAULT_MS
  return getStart(later) <= first.end ? beginsAlike || endsAlike : later.length < VERDICT_DELAY_MS
}

/** The node that the most agents lost stands for the fault. */
function joinVerdicts(group: readonly Verdict[]): Silence {
  const downs = group.filter(({ downAt }) => downAt !== undefined)
  const candidates = downs.length > 0 ? downs : group
  const { kind, node, downAt } = candidates.reduce((a, b) =>
    (b.item.agents - a.item.agents || b.length - a.length) > 0 ? b : a,
  )
  const { end, length } = group
    .filter((verdict) => verdict.node === node || downs.length === 0)
    .reduce((a, b) => (b.length > a.length ? b : a))
  return { kind, node, end, length, downAt }
}
