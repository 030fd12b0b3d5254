/**
 * Numbers the agent's events, retains the latest ones, and delivers them to listeners. A listener
 * that returns with the last ID it saw gets the events it missed, and learns if some are no longer
 * retained.
 */
import { formatIsoTime } from './iso-time.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { EmittedEvent, EventPayload } from './event-types.ts'

/** The number of events retained for replay. Each takes a few hundred bytes. */
const DEFAULT_CAPACITY = 4096

/** Receives the events of an agent. */
export type AgentEventListener = (entry: EmittedEvent) => void

export interface MissedEvents {
  /** The retained events after the given ID, oldest first. */
  readonly missed: readonly EmittedEvent[]
  /**
   * Whether some missed events are no longer retained, or the ID is from another run of the agent.
   */
  readonly gap: boolean
  /**
   * The ID just before the first of `missed`. A listener that receives no further event resumes
   * from it.
   */
  readonly at: string
}

/**
 * Calls a listener, and rethrows its error asynchronously as an uncaught exception. The error must
 * not interrupt the agent's current step, because an agent that continues after a partial step
 * stops voting.
 */
export function callListenerSafely<Value>(listener: (entry: Value) => unknown, entry: Value): void {
  try {
    listener(entry)
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}

export class Journal {
  lastSequence = 0
  /** Event counts by name. Bounded by the number of event names. */
  readonly counts = new Map<string, number>()
  /**
   * The start of this run of the agent in epoch milliseconds, used as the first half of each event
   * ID.
   */
  private readonly runId: number
  readonly localNode: { readonly name: string; readonly hostId: HostId }
  private readonly now: () => number
  private readonly capacity: number
  /** A ring buffer, bounded by the capacity. Event n is stored at n modulo the capacity. */
  private readonly buffer: EmittedEvent[] = []
  /** Bounded by the subscribers, which the event stream limits. */
  private readonly listeners = new Set<AgentEventListener>()
  /**
   * The event being delivered, followed by those that its listeners emitted. Bounded by what
   * listeners emit synchronously.
   */
  private readonly undelivered: EmittedEvent[] = []

  /**
   * @param now returns epoch milliseconds. Its first value identifies this run, so that IDs from
   *   different runs never collide.
   */
  constructor(
    localNode: { readonly name: string; readonly hostId: HostId },
    now: () => number,
    capacity = DEFAULT_CAPACITY,
  ) {
    this.localNode = localNode
    this.now = now
    this.capacity = capacity
    this.runId = now()
  }

  /**
   * Emits an event. Every listener receives events in sequence order, even those emitted by another
   * listener.
   *
   * @param write receives the event before the listeners
   */
  emit(payload: EventPayload, write?: AgentEventListener): EmittedEvent {
    const sequence = ++this.lastSequence
    const subject = payload.about ?? this.localNode
    const entry: EmittedEvent = {
      id: `${this.runId}-${sequence}`,
      time: formatIsoTime(this.now()),
      level: payload.level,
      event: payload.event,
      node: subject.name,
      hostId: subject.hostId,
      agent: this.localNode.name,
      details: payload.details,
    }
    this.buffer[sequence % this.capacity] = entry
    this.counts.set(entry.event, (this.counts.get(entry.event) ?? 0) + 1)
    write?.(entry)
    this.undelivered.push(entry)
    if (this.undelivered.length > 1) return entry
    for (let next = this.undelivered[0]; next !== undefined; next = this.undelivered[0]) {
      for (const listener of this.listeners) callListenerSafely(listener, next)
      this.undelivered.shift()
    }
    return entry
  }

  /** @returns a function that unsubscribes */
  subscribe(listener: AgentEventListener): () => void {
    this.listeners.add(listener)
    return () => {
      this.listeners.delete(listener)
    }
  }

  /** @param id the last event ID seen, or undefined to start from now */
  getEventsSince(id: string | undefined): MissedEvents {
    if (id === undefined)
      return { missed: [], gap: false, at: `${this.runId}-${this.lastSequence}` }
    const [run, sequence] = id.split('-').map(Number)
    const isFromThisRun =
      run === this.runId && sequence !== undefined && sequence <= this.lastSequence
    const oldest = Math.max(1, this.lastSequence - this.capacity + 1)
    const firstWanted = isFromThisRun ? sequence + 1 : 1
    const first = Math.max(firstWanted, oldest)
    // Bounded by the capacity.
    const missed: EmittedEvent[] = []
    for (let next = first; next <= this.lastSequence; next++) {
      const entry = this.buffer[next % this.capacity]
      if (entry !== undefined) missed.push(entry)
    }
    return { missed, gap: !isFromThisRun || firstWanted < oldest, at: `${this.runId}-${first - 1}` }
  }
}
