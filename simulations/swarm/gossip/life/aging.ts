/**
 * Checks that nothing gets slower with age. It compares the traffic and work of the quiet end with those
 * of the quiet start, and the detection of the later deaths with that of the earlier ones.
 */
import { at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { NodeEvent } from '../../../../src/node/node.ts'
import type { CheckContext } from '../../../checkers/check-context.ts'
import type { Check, HostStep } from '../../../checkers/check.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { SentMessage } from '../../../engine/network.ts'
import { getFaultPhaseEnd } from '../../../engine/scenario.ts'
import { QUIET_START_MS, type PlannedCause } from './draw-gossip-life.ts'

/** A whole number of heartbeat periods. */
const MEASURED_MS: Millis = 15_000
const MAX_IDLE_GROWTH = 1.2
/** A detection takes up to a heartbeat period longer by chance. */
const MAX_DETECTION_GROWTH = 1.5
/** The median of fewer deaths says too little. */
const MIN_DEATHS_PER_HALF = 5

interface IdleCost {
  bytes: number
  steps: number
}

export class AgingCheck implements Check {
  readonly name = 'aging'
  private readonly context: CheckContext
  private readonly end: Millis
  private readonly early: IdleCost = { bytes: 0, steps: 0 }
  private readonly late: IdleCost = { bytes: 0, steps: 0 }
  /** In order, each with the times that members needed to notice it; bounded by the life. */
  private readonly deaths: readonly (PlannedCause & { readonly delays: Millis[] })[]

  constructor(context: CheckContext, causes: readonly PlannedCause[]) {
    this.context = context
    this.end = getFaultPhaseEnd(context.scenario) + context.scenario.recoveryPhase
    this.deaths = causes.flatMap((each) => (each.kind === 'death' ? { ...each, delays: [] } : []))
  }

  onStep({ now }: HostStep): void {
    const cost = this.findCost(now)
    if (cost !== undefined) cost.steps++
  }

  onSend({ at: now, bytes }: SentMessage): void {
    const cost = this.findCost(now)
    if (cost !== undefined) cost.bytes += bytes.length
  }

  onEvent(event: NodeEvent, _: VirtualHost, now: Millis): void {
    if (event.kind !== 'member.down') return
    for (const { nodes, from, to, delays } of this.deaths)
      if (now >= from && now < to && nodes.includes(event.member.name)) delays.push(now - from)
  }

  isPending(_: readonly VirtualHost[], now: Millis): boolean {
    return now < this.end
  }

  onEnd(hosts: readonly VirtualHost[]): void {
    const compare = (what: string, early: number, late: number, maxGrowth: number): void => {
      if (late > early * maxGrowth)
        this.context.report(at(hosts, 0), `and the others: ${what} grew from ${early} to ${late}`)
    }
    compare('idle bytes', this.early.bytes, this.late.bytes, MAX_IDLE_GROWTH)
    compare('idle steps', this.early.steps, this.late.steps, MAX_IDLE_GROWTH)
    const half = Math.floor(this.deaths.length / 2)
    if (half < MIN_DEATHS_PER_HALF) return
    const times = this.deaths.map(({ delays }) => findMedian(delays))
    const early = findMedian(times.slice(0, half))
    const late = findMedian(times.slice(-half))
    compare('the detection time', early, late, MAX_DETECTION_GROWTH)
  }

  private findCost(now: Millis): IdleCost | undefined {
    if (now > this.end - MEASURED_MS) return this.late
    return now < QUIET_START_MS && now >= QUIET_START_MS - MEASURED_MS ? this.early : undefined
  }
}

function findMedian(times: readonly Millis[]): Millis {
  return times.toSorted((a, b) => a - b)[times.length >> 1] ?? Infinity
}
