/**
 * Opens the scans of a snapshot so that together they show one point in time: with any write, they
 * have every write that was acknowledged at a quorum level before that one began.
 *
 * Scans that merely begin at about the same time do not. One node may open its scan before a value
 * arrives at its new key, and another after the value was deleted from the old one. So:
 *
 * 1. Prepare: the collector waits until each node responds. Nothing is held yet, so neither a
 *    handshake nor a paused node delays a write.
 * 2. Hold: each node stops acknowledging writes, and then opens a scan of its rows as they are.
 * 3. Release: once all have reported that, at a time T, they acknowledge writes again. Each confirms
 *    that its hold has lasted until then.
 *
 * Let a scan have the write B, and let A have been acknowledged before B began. B was stored before
 * that scan was opened, so A was acknowledged before T. Every quorum includes a node that is read
 * (`snapshot-coverage.ts`), so such a node acknowledged A before T. It acknowledged nothing from the
 * start of its hold until after T. It had therefore stored A before its hold, and its scan has A.
 *
 * This needs no clock, and no node that is down. It needs the quorums of the collector's ring record
 * to be the ones in use, so an attempt also fails if a node has a newer record. A write that is on
 * its way to the disk need not be awaited: whether or not the scan has it, its acknowledgement is held.
 */
import type { Millis } from '../../../../base/machine.ts'
import { withTimeout, type ServiceClock } from '../../../../base/timers.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { MAX_ACK_HOLD_MS } from '../requests/ack-gate.ts'
import type { BarrierRequest, BarrierResponse } from './streaming-codec.ts'

/** How long a step that holds nothing waits for a node. Three of them outlast a pause of 5 s. */
export const BARRIER_CALL_TIMEOUT_MS: Millis = 2500
/** Shorter than a hold, so that a slow node is found late before the holds of the others expire. */
export const HOLD_TIMEOUT_MS: Millis = MAX_ACK_HOLD_MS - 50

export type BarrierResult =
  /** The ID of the open scan on each node. */
  | { readonly kind: 'open'; readonly scanIds: ReadonlyMap<HostId, number> }
  /** A node's engine cannot keep the rows of one moment. */
  | { readonly kind: 'unsupported' }
  /** These nodes cannot be read at present. Nothing was held. */
  | { readonly kind: 'unprepared'; readonly nodes: readonly HostId[] }
  /** These nodes were too slow for a hold. If there are none, the ring has changed. */
  | { readonly kind: 'late'; readonly nodes: readonly HostId[] }

export interface BarrierAttempt {
  readonly hostIds: readonly HostId[]
  /** The epoch of the record by which those nodes cover every quorum. */
  readonly epoch: number
  readonly acceptsLostRows: boolean
  /** Resolves to undefined if the node refuses, or is silent for `BARRIER_CALL_TIMEOUT_MS`. */
  readonly call: (to: HostId, request: BarrierRequest) => Promise<BarrierResponse | undefined>
  readonly time: ServiceClock
}

/** Unless it succeeds, an attempt leaves no scan open. */
export async function attemptBarrier(attempt: BarrierAttempt): Promise<BarrierResult> {
  return (await prepare(attempt)) ?? holdAndRelease(attempt)
}

/** @returns undefined once every node can hold for the full time */
async function prepare(attempt: BarrierAttempt): Promise<BarrierResult | undefined> {
  const { hostIds, acceptsLostRows, call, time } = attempt
  const responses = await Promise.all(
    hostIds.map((to) => call(to, { kind: 'prepare', acceptsLostRows })),
  )
  if (responses.some((each) => each?.kind === 'unsupported')) return { kind: 'unsupported' }
  const nodes = hostIds.filter((_, i) => responses[i]?.kind !== 'prepared')
  if (nodes.length > 0) return { kind: 'unprepared', nodes }
  const refillTimes = responses.map((each) => (each?.kind === 'prepared' ? each.refillMs : 0))
  await time.sleep(Math.max(0, ...refillTimes))
  return undefined
}

async function holdAndRelease(attempt: BarrierAttempt): Promise<BarrierResult> {
  const { hostIds, epoch, acceptsLostRows, call, time } = attempt
  const scanIds = new Map<HostId, number>()
  const holds = hostIds.map(async (to) => {
    const response = await call(to, { kind: 'hold', acceptsLostRows })
    if (response?.kind === 'held') scanIds.set(to, response.scanId)
    return to
  })
  const fail = (nodes: readonly HostId[]): BarrierResult => {
    // A late node is released as soon as it responds.
    for (const hold of holds)
      void hold.then((to) => {
        const scanId = scanIds.get(to)
        return scanId === undefined ? undefined : call(to, { kind: 'discard', scanId })
      })
    return { kind: 'late', nodes }
  }
  await withTimeout(Promise.all(holds), HOLD_TIMEOUT_MS, time.after)
  if (scanIds.size < hostIds.length) return fail(hostIds.filter((to) => !scanIds.has(to)))

  const opened = [...scanIds]
  const responses = await Promise.all(
    opened.map(([to, scanId]) => call(to, { kind: 'release', scanId })),
  )
  const unconfirmed = opened.filter((_, i) => responses[i]?.kind !== 'released')
  const isOutdated = responses.some((each) => each?.kind === 'released' && each.epoch > epoch)
  if (unconfirmed.length > 0 || isOutdated) return fail(unconfirmed.map(([to]) => to))
  return { kind: 'open', scanIds }
}
