/**
 * Decides whether the history of one register is linearizable. It sees only values and real time.
 * Each write must have its own value, except for deletes, which all write null.
 *
 * A write and the reads of its value are adjacent in any valid order, so they are placed together,
 * as a zone (Gibbons and Korach, "Testing shared memories", 1997). A read of null does not name its
 * delete, so a greedy sweep assigns one. Neither step searches, and the time is at most quadratic.
 */

/** One operation precedes another if it ends strictly before the other starts. */
export interface RegisterOperation {
  readonly kind: 'read' | 'write'
  /** null for a delete, or for a read that found nothing. The initial value is null. */
  readonly value: string | null
  readonly start: number
  /**
   * Infinity for a write of unknown outcome, which may take effect at any later time or never. Omit
   * failed reads, and writes that were reported as not applied.
   */
  readonly end: number
}

/** A write of a value and all reads of it. */
interface Zone {
  readonly value: string
  readonly writeStart: number
  firstEnd: number
  lastStart: number
}

/** Something that must take effect at one instant between `start` and `end`. */
interface Step {
  readonly kind: 'value' | 'delete' | 'empty read'
  readonly description: string
  readonly start: number
  readonly end: number
}

/** @returns a description of a violation; undefined if the history is linearizable */
export function findLinearizabilityViolation(
  operations: readonly RegisterOperation[],
): string | undefined {
  const zones = new Map<string, Zone>()
  for (const { kind, value, start, end } of operations) {
    if (kind !== 'write' || value === null) continue
    if (zones.has(value)) throw new Error(`two writes have the value ${value}`)
    zones.set(value, { value, writeStart: start, firstEnd: end, lastStart: start })
  }
  for (const { kind, value, start, end } of operations) {
    if (kind !== 'read' || value === null) continue
    const zone = zones.get(value)
    if (zone === undefined) return `${value} was read, but not written`
    if (end < zone.writeStart) return `${value} was read before its write began`
    zone.firstEnd = Math.min(zone.firstEnd, end)
    zone.lastStart = Math.max(zone.lastStart, start)
  }
  // The register holds the value of a forward zone from its first end to its last start. The
  // operations of any other zone overlap, so they can all take effect at one instant.
  const forward = [...zones.values()].filter(isForward).sort((a, b) => a.firstEnd - b.firstEnd)
  for (const [index, zone] of forward.entries()) {
    const next = forward[index + 1]
    if (next !== undefined && next.firstEnd < zone.lastStart)
      return describeConflict(zone, next.value)
  }
  const steps: Step[] = []
  for (const step of listSteps([...zones.values()], operations)) {
    const zone = forward.find((each) => each.firstEnd < step.end && step.end < each.lastStart)
    if (zone !== undefined && zone.firstEnd < step.start)
      return describeConflict(zone, step.description)
    // A step that ends within a forward zone must take effect before it.
    steps.push(zone === undefined ? step : { ...step, end: zone.firstEnd })
  }
  return findUnexplainedEmptyRead(steps, forward)
}

function isForward({ firstEnd, lastStart }: Zone): boolean {
  return firstEnd < lastStart
}

function describeConflict({ value, firstEnd, lastStart }: Zone, other: string): string {
  const [from, to] = [firstEnd, lastStart].map(Math.round)
  return `${value} was current at ${from} and at ${to}, but ${other} came between`
}

/** Lists everything that is not in a forward zone. */
function listSteps(zones: readonly Zone[], operations: readonly RegisterOperation[]): Step[] {
  const steps: Step[] = []
  for (const { value, firstEnd, lastStart } of zones.filter((zone) => !isForward(zone)))
    steps.push({ kind: 'value', description: value, start: lastStart, end: firstEnd })
  for (const { kind, value, start, end } of operations) {
    if (value !== null) continue
    if (kind === 'write') steps.push({ kind: 'delete', description: 'a delete', start, end })
    else steps.push({ kind: 'empty read', description: 'a read of nothing', start, end })
  }
  return steps
}

/**
 * Finds a read of null that no delete explains. Values and deletes take effect as late as they can:
 * at their end, or, for a delete, at the end of a read that needs one. That read uses the delete
 * which ends first. All values that have started take effect just before a delete, which hides them.
 */
function findUnexplainedEmptyRead(
  steps: readonly Step[],
  forward: readonly Zone[],
): string | undefined {
  // The sort is stable, so at equal times starts come first, then ends, then forward zones.
  const events = [
    ...steps.map((step) => ({ kind: 'start', at: step.start, step }) as const),
    ...steps.map((step) => ({ kind: 'end', at: step.end, step }) as const),
    ...forward.map(({ firstEnd, value }) => ({ kind: 'zone', at: firstEnd, value }) as const),
  ].sort((a, b) => compareTimes(a.at, b.at))
  /** The steps that have started, and have not taken effect. */
  const open = { value: new Set<Step>(), delete: new Set<Step>(), 'empty read': new Set<Step>() }
  let current: string | null = null
  for (const event of events) {
    if (event.kind === 'zone') {
      current = event.value
      open.value.clear()
      continue
    }
    const { step } = event
    if (event.kind === 'start') {
      // The register may be empty already.
      if (step.kind !== 'empty read' || current !== null) open[step.kind].add(step)
      continue
    }
    if (!open[step.kind].has(step)) continue
    open.value.clear()
    if (step.kind === 'value') {
      current = step.description
      continue
    }
    const [used] =
      step.kind === 'delete' ? [step] : [...open.delete].sort((a, b) => compareTimes(a.end, b.end))
    if (used === undefined)
      return `a read at ${Math.round(step.start)} found nothing, but no delete can follow ${current}`
    open.delete.delete(used)
    open['empty read'].clear()
    current = null
  }
  return undefined
}

/** Subtraction would give NaN for two infinite times. */
function compareTimes(a: number, b: number): number {
  return a < b ? -1 : a > b ? 1 : 0
}
