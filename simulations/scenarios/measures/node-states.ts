/** Derives the state of each node over time from a run's account of one update. */
import { at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import type { Downtime } from './downtimes.ts'
import type { Propagation, Receipt } from './propagation.ts'

/**
 * The news of a crash, departure or join does not concern a node that started later, or that did not
 * consider the member up. Nothing shows whether such a node knows.
 */
export type ReceiptState = 'lacks' | 'knows' | 'down' | 'unconcerned'

export interface StateChange {
  /** The time since the update. */
  readonly ms: Millis
  readonly state: ReceiptState
  /** For a receipt, the node whose message carried the update. */
  readonly sender?: string
}

/** All nodes of a run, and when they did not run. */
export interface Uptime {
  readonly nodes: readonly string[]
  readonly downtimes: readonly Downtime[]
}

/** All receipts, whether or not the measures count them, in the order of their times. */
export function listReceipts({
  receivers,
  delays,
  senders,
  otherReceipts,
}: Propagation): Receipt[] {
  const due = receivers.map((receiver, i) => ({
    receiver,
    delay: at(delays, i),
    sender: senders[i] ?? null,
  }))
  return [...due, ...otherReceipts].sort((one, other) => one.delay - other.delay)
}

/** Returns the states of each node, of which the first begins with the update. */
export function listNodeStates(
  propagation: Propagation,
  uptime: Uptime,
): Map<string, StateChange[]> {
  const { kind, about, since, receivers, delays, missed, excluded } = propagation
  const receipts = Map.groupBy(listReceipts(propagation), ({ receiver }) => receiver)
  const downtimes = Map.groupBy(uptime.downtimes, ({ name }) => name)
  const awaitedUntil = new Map([
    ...excluded.map((name) => [name, 0] as const),
    ...receivers.map((name, i) => [name, at(delays, i)] as const),
    ...missed.map((name) => [name, Infinity] as const),
  ])

  const listStates = (name: string): StateChange[] => {
    const getFreshState = (ms: Millis): ReceiptState =>
      kind === 'fact' || ms <= (awaitedUntil.get(name) ?? -1) ? 'lacks' : 'unconcerned'
    const events = [
      ...(downtimes.get(name) ?? []).flatMap((downtime) => listEvents(downtime, since)),
      ...(name === about && kind !== 'fall' ? [{ ms: 0, kind: 'receipt' } as const] : []),
      ...(receipts.get(name) ?? []).map(
        ({ delay, sender }) => ({ ms: round(delay), kind: 'receipt', sender }) as const,
      ),
    ].sort((one, other) => one.ms - other.ms)
    let isDown = false
    let known = getFreshState(0)
    const changes: StateChange[] = [{ ms: 0, state: known }]
    for (const event of events) {
      const ms = Math.max(0, event.ms)
      if (event.kind !== 'receipt') isDown = event.kind === 'stop'
      if (event.kind === 'start') known = getFreshState(ms)
      if (event.kind === 'receipt') known = 'knows'
      const state = isDown ? 'down' : known
      if (changes.at(-1)?.ms === ms) changes.pop()
      const sender = 'sender' in event ? event.sender : null
      if (state !== changes.at(-1)?.state) changes.push({ ms, state, ...(sender && { sender }) })
    }
    return changes
  }
  return new Map(uptime.nodes.map((name) => [name, listStates(name)]))
}

interface UptimeEvent {
  readonly ms: Millis
  /** A process that resumes has left and rejoined. */
  readonly kind: 'stop' | 'start' | 'resume'
}

function listEvents({ from, to, isSameProcess }: Downtime, since: Millis): UptimeEvent[] {
  const stop = { ms: round(from - since), kind: 'stop' } as const
  if (to === null) return [stop]
  return [stop, { ms: round(to - since), kind: isSameProcess === true ? 'resume' : 'start' }]
}

/** The clock counts microseconds, so further digits are errors of floating point. */
function round(ms: Millis): Millis {
  return Math.round(ms * 1000) / 1000
}
