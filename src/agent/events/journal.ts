/**
 * Numbers the agent's events, retains the latest ones, and delivers them to listeners. A listener
 * that returns with the last ID it saw gets the events it missed, and learns if some are no longer
 * retained.
 */
import type { HostId } from '../../gossip/identity.js'
import type { Announcement, Saying } from './saying.js'

/** The number of events retained for replay. Each takes a few hundred bytes. */
const KEPT = 4096

export type Listener = (said: Announcement) => void

export interface MissedEvents {
  /** The retained events after the given ID, oldest first. */
  readonly missed: readonly Announcement[]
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
export function tell<Said>(listener: (said: Said) => unknown, said: Said): void {
  try {
    listener(said)
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}

export class Journal {
  announced = 0
  /** Event counts by name. Bounded by the number of event names. */
  readonly counts = new Map<string, number>()
  /**
   * The start of this run of the agent in epoch milliseconds, used as the first half of each event
   * ID.
   */
  private readonly run: number
  readonly speaker: { readonly name: string; readonly hostId: HostId }
  private readonly now: () => number
  private readonly kept: number
  /** A ring buffer, bounded by the capacity. Event n is stored at n modulo the capacity. */
  private readonly ring: Announcement[] = []
  /** Bounded by the subscribers, which the event stream limits. */
  private readonly listeners = new Set<Listener>()
  /**
   * The event being delivered, followed by those that its listeners emitted. Bounded by what
   * listeners emit synchronously.
   */
  private readonly untold: Announcement[] = []

  /**
   * @param now returns epoch milliseconds. Its first value identifies this run, so that IDs from
   *   different runs never collide.
   */
  constructor(
    speaker: { readonly name: string; readonly hostId: HostId },
    now: () => number,
    kept = KEPT,
  ) {
    this.speaker = speaker
    this.now = now
    this.kept = kept
    this.run = now()
  }

  /**
   * Emits an event. Every listener receives events in sequence order, even those emitted by another
   * listener.
   *
   * @param write receives the event before the listeners
   */
  announce(saying: Saying, write?: Listener): Announcement {
    const number = ++this.announced
    const about = saying.about ?? this.speaker
    const said: Announcement = {
      id: `${this.run}-${number}`,
      time: new Date(this.now()).toISOString(),
      level: saying.level,
      event: saying.event,
      node: about.name,
      hostId: about.hostId,
      agent: this.speaker.name,
      details: saying.details,
    }
    this.ring[number % this.kept] = said
    this.counts.set(said.event, (this.counts.get(said.event) ?? 0) + 1)
    write?.(said)
    this.untold.push(said)
    if (this.untold.length > 1) return said
    for (let next = this.untold[0]; next !== undefined; next = this.untold[0]) {
      for (const listener of this.listeners) tell(listener, next)
      this.untold.shift()
    }
    return said
  }

  /** @returns a function that unsubscribes */
  subscribe(listener: Listener): () => void {
    this.listeners.add(listener)
    return () => {
      this.listeners.delete(listener)
    }
  }

  /** @param id the last event ID seen, or undefined to start from now */
  since(id: string | undefined): MissedEvents {
    if (id === undefined) return { missed: [], gap: false, at: `${this.run}-${this.announced}` }
    const [run, number] = id.split('-').map(Number)
    const known = run === this.run && number !== undefined && number <= this.announced
    const oldest = Math.max(1, this.announced - this.kept + 1)
    const wanted = known ? number + 1 : 1
    const first = Math.max(wanted, oldest)
    // Bounded by the capacity.
    const missed: Announcement[] = []
    for (let next = first; next <= this.announced; next++) {
      const said = this.ring[next % this.kept]
      if (said !== undefined) missed.push(said)
    }
    return { missed, gap: !known || wanted < oldest, at: `${this.run}-${first - 1}` }
  }
}
