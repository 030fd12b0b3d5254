/**
 * An embedded agent's events as an async iterator. It reads from the journal and queues nothing, so
 * a slow or abandoned reader costs no memory, and never delays the agent.
 */
import { onAbort } from '../../client/when-aborted.ts'
import { matchesEventTypes, type EmittedEvent } from './event-types.ts'
import type { Journal } from './journal.ts'

/** Options of `Agent.events`. */
export interface AgentEventOptions {
  /** Event names, or prefixes such as `member.*`. The default is all events. */
  readonly types?: readonly string[] | undefined
  /** The `id` of the last event that was read. The default is to start at the call. */
  readonly after?: string | undefined
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined
}

/** @see Agent.events */
export function iterateEvents(
  journal: Journal,
  { types = [], after, signal }: AgentEventOptions,
): AsyncGenerator<EmittedEvent, void, undefined> {
  // Outside the generator, whose body does not run before the first read.
  let lastId = after ?? journal.getEventsSince(undefined).at
  const isAborted = (): boolean => signal?.aborted === true

  async function* read(): AsyncGenerator<EmittedEvent, void, undefined> {
    while (!isAborted()) {
      const { missed, gap, at } = journal.getEventsSince(lastId)
      if (!gap && missed.length === 0) {
        if (journal.counts.has('agent.stopped')) return
        await waitForEvent(journal, signal)
        continue
      }
      const [next] = missed
      if (gap && next !== undefined) yield createGapEvent(journal, next, lastId, at)
      lastId = missed.at(-1)?.id ?? at
      for (const entry of missed)
        if (!isAborted() && matchesEventTypes(types, entry.event)) yield entry
    }
  }
  return read()
}

/** Resolves at the next event, or when the signal aborts. */
async function waitForEvent(journal: Journal, signal: AbortSignal | undefined): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<undefined>()
  const wake = (): void => resolve(undefined)
  const subscriptions = [journal.subscribe(wake), signal && onAbort(signal, wake)]
  await promise
  for (const unsubscribe of subscriptions) unsubscribe?.()
}

/** @param next the first event after the gap */
function createGapEvent(
  { localNode: { name, hostId } }: Journal,
  { time }: EmittedEvent,
  after: string,
  from: string,
): EmittedEvent {
  const details = { after, from }
  return { id: from, time, level: 'warn', event: 'gap', node: name, hostId, agent: name, details }
}
