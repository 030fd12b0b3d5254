/**
 * The routes by which a data plane in another process takes part in movements and in repair.
 *
 * `GET /v1/moves/events` says what it has to do, as server-sent events: `copy` for each movement to be copied and `over`
 * once it no longer is, `drop` for what may be deleted. The stream tells a state and no history: a store that connects is
 * told all that it has to do now, so it misses nothing, and hears some events again after a break. A store that takes
 * part in repair is told `promise` and `raise` too. These are not repeated: a round of repair that breaks off is begun
 * anew.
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

/** Longest wait until the agent's disk has what a store says of itself. */
const STORING: Millis = 5000
/** Most stores that listen at a time. */
export const COPY_LISTENERS = 16
/** Most bytes waiting for one of them: what it is told first may be long. */
const UNSENT = 4 * 1024 * 1024
/** Between two looks whether something is to be told again. */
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

/** Tells a store until either side ends it. @param repairs it takes part in repair */
function listen(
  response: ServerResponse,
  stores: Listeners,
  sources: ApiSources,
  repairs: boolean,
): void {
  const moves = new ToldMoves()
  const send = (event: string, data: unknown): void =>
    stores.write(response, `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`)
  /** What has changed since it was told last. */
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
  // The movement would go on without the rows that the agent has yet to copy.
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

/** Notes the epoch by which a store serves. Only once the disk has that may the store go by it, so the answer waits. */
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
