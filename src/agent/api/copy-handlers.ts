/**
 * The routes through which an external store takes part in range movements and repair.
 *
 * `GET /v1/moves/events` sends the store's tasks as server-sent events: `copy` for each movement to
 * stream, `over` when it no longer needs streaming, and `drop` for ranges that may be deleted. The
 * stream reflects current state, not history. A store receives all pending tasks when it connects,
 * so it misses none but may see duplicates after a reconnect. A store that takes part in repair
 * also receives `promise` and `raise`. Those are not repeated: an interrupted repair round starts
 * again.
 */
import type { ServerResponse } from 'node:http'
import type { Millis } from '../../base/machine.js'
import { msg, setting } from '../../base/message.js'
import { ToldMoves } from '../../cluster/changes/copies.js'
import { monotonic } from '../system/clock.js'
import { deferred, within } from '../system/deferred.js'
import { HttpAnswer, SENT } from './answer.js'
import type { Handlers } from './asked.js'
import { copyAnswer, dropAnswer, orderAnswer } from './copy-answers.js'
import { Listeners } from './listeners.js'
import { refuse } from './refusal.js'
import type { ApiSources } from './sources.js'

/** How long to wait for the epoch that a store reports to reach the agent's disk. */
const STORING: Millis = 5000
export const COPY_LISTENERS = 16
/** Send buffer limit per subscriber. It is large because the initial list of tasks can be long. */
const UNSENT = 4 * 1024 * 1024
/** How often to check whether any task must be sent again. */
const LOOK: Millis = 5000

export function copyHandlers(sources: ApiSources) {
  const stores = new Listeners(UNSENT, COPY_LISTENERS)
  const handlers = {
    'GET /v1/moves/events': ({ query, response }) => {
      if (stores.full) {
        const message = `The limit of ${COPY_LISTENERS} subscribers to range movement events has been reached.`
        return refuse(503, 'events.full', message, 'Close one of the existing streams.')
      }
      listen(response, stores, sources, query.repair === 'true')
      return SENT
    },
    'PUT /v1/store': ({ body }) => serve(sources, body.epoch),
    'DELETE /v1/store': () => serve(sources, null),
    'POST /v1/moves/:id/copied': ({ names }) => acknowledge(sources, names.id),
    'POST /v1/drops/:epoch/dropped': ({ names }) => drop(sources, names.epoch),
    'POST /v1/repair/:round/compared': ({ names, body }) =>
      compare(sources, names.round, body.reached),
  } satisfies Partial<Handlers>
  return { handlers, close: () => stores.close() }
}

/**
 * Sends tasks to a store until either side closes the stream.
 * @param repairs whether the store takes part in repair
 */
function listen(
  response: ServerResponse,
  stores: Listeners,
  sources: ApiSources,
  repairs: boolean,
): void {
  const moves = new ToldMoves()
  const send = (event: string, data: unknown): void =>
    stores.write(response, `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`)
  const tell = (): void => {
    for (const news of moves.news(sources.ring(), sources.cleaned() ?? 0, monotonic())) {
      if (news.kind === 'copy') send('copy', copyAnswer(news.copy, sources))
      if (news.kind === 'over') send('over', { move: news.move, why: news.why })
      if (news.kind === 'drop') send('drop', dropAnswer(news.drop, sources))
    }
  }
  const looking = setInterval(tell, LOOK).unref()
  const unsubscribe = sources.journal.subscribe(({ event }) => {
    if (event.startsWith('ring.')) tell()
  })
  let unfollow: (() => void) | undefined
  stores.begin(response, ': range movements of this node\n\n', () => {
    clearInterval(looking)
    unsubscribe()
    unfollow?.()
  })
  tell()
  if (repairs)
    unfollow = sources.ownStore?.follow((order) => send(order.kind, orderAnswer(order, sources)))
}

function acknowledge(sources: ApiSources, move: string): HttpAnswer {
  if (!sources.ring().copies.some((copy) => copy.move === move)) {
    const message = `This node has no ranges to stream for movement ${move}.`
    const next = msg`The field \`mine\` of GET /v1/moves lists its streaming tasks. Only agents
      with ${setting('externalData')} or ${setting('kv')} have any.`
    return refuse(404, 'move.unknown', message, next)
  }
  // Accepting this would let the movement proceed before the built-in store has streamed its rows.
  if (sources.ownStore === undefined) {
    const message =
      'This agent uses the built-in key-value store, which acknowledges streaming itself.'
    const next = msg`Nothing was changed. This route is for agents started with
      ${setting('externalData')}.`
    return refuse(409, 'store.none', message, next)
  }
  const refused = sources.command({ kind: 'copied', move })
  if (refused === undefined) return new HttpAnswer(202, { acknowledged: move })
  return refuse(
    409,
    'move.refused',
    refused.reason,
    'Check the state of the movement with GET /v1/moves.',
  )
}

/**
 * Records the epoch at which the store serves requests. The response waits until the epoch is on
 * disk, because the store must not use it earlier.
 */
async function serve(sources: ApiSources, epoch: number | null): Promise<HttpAnswer> {
  if (sources.ownStore === undefined) {
    const message = 'This agent has no external data store.'
    return refuse(409, 'store.none', message, msg`Start the agent with ${setting('externalData')}.`)
  }
  const stored = deferred<true>()
  const forget = sources.journal.subscribe(({ event }) => {
    const { served } = sources.ring()
    const isKnown = epoch === null ? served === null : served !== null && served >= epoch
    if (event === 'ring.served' && isKnown) stored.resolve(true)
  })
  try {
    const refused = sources.command({ kind: 'served', epoch })
    if (refused !== undefined) {
      const next = 'Fetch GET /v1/ranges again, apply it, and report its epoch.'
      return refuse(
        409,
        'epoch.other',
        `The store cannot serve requests at this epoch: ${refused.reason}.`,
        next,
      )
    }
    if (await within(stored.promise, STORING)) return new HttpAnswer(204)
  } finally {
    forget()
  }
  const message = 'The agent has not yet written the epoch to disk.'
  return refuse(
    503,
    'store.failed',
    message,
    'Retry the request, and do not serve at this epoch until it succeeds.',
  )
}

function drop(sources: ApiSources, given: string): HttpAnswer {
  const { ownStore } = sources
  const epoch = Number(given)
  if (ownStore === undefined || sources.ring().drop?.epoch !== epoch) {
    const message = `This node has no ranges to clean up for epoch ${given}.`
    const next = msg`The field \`drop\` of GET /v1/moves shows the pending cleanup. It is set only
      with ${setting('externalData')}.`
    return refuse(404, 'drop.unknown', message, next)
  }
  ownStore.clean(epoch)
  return new HttpAnswer(202, { acknowledged: epoch })
}

function compare({ ownStore }: ApiSources, round: string, reached: readonly string[]): HttpAnswer {
  if (ownStore?.compared(round, reached) === true)
    return new HttpAnswer(202, { acknowledged: round })
  const message = `Repair round ${round} is not in progress.`
  const next = 'It timed out or was cancelled. Wait for the next round.'
  return refuse(404, 'repair.unknown', message, next)
}
