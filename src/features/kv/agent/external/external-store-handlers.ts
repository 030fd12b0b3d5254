/**
 * The routes through which an external store takes part in range movements and repair.
 *
 * `GET /v1/moves/events` sends the store's tasks as server-sent events: `copy` for each movement to
 * stream, `over` when it no longer needs streaming, and `drop` for ranges that may be deleted. The
 * stream reflects current state, not history. A store receives all pending tasks when it connects,
 * so it misses none but may see duplicates after a reconnect. A store that takes part in repair
 * also receives `promise` and `raise`. Those are not repeated: an interrupted repair round starts
 * again. The store counts as connected while it has such a stream open.
 */
import type { ServerResponse } from 'node:http'
import type { Millis } from '../../../../base/machine.ts'
import { msg, setting } from '../../../../base/text/message.ts'
import { deferred, within } from '../../../../agent/system/deferred.ts'
import { HttpResponse, ALREADY_SENT } from '../../../../agent/api/http-response.ts'
import type { Handlers } from '../../../../agent/api/route-handler.ts'
import { StreamSet } from '../../../../agent/api/stream-set.ts'
import { errorResponse } from '../../../../agent/api/error-response.ts'
import type { KvSources } from '../kv-sources.ts'
import type { StoreReport } from './store-connection.ts'
import { subscribeToStoreOrders, toStoreTask } from './store-tasks.ts'
import { adviseOnChangedStore } from '../../../common/core/diagnosis/member-advice.ts'
import { assessOutage } from '../../../../reports/outage.ts'
import { addClusterFlags } from '../../../../reports/start-flags.ts'
import { errorMessage } from '../../../../base/text/error-details.ts'

/** How long to wait for the epoch that a store reports to reach the agent's disk. */
const EPOCH_PERSIST_TIMEOUT_MS: Millis = 5000
export const MAX_STORE_SUBSCRIBERS = 16
/** Send buffer limit per subscriber. It is large because the initial list of tasks can be long. */
const MAX_UNSENT_BYTES = 4 * 1024 * 1024

export function createExternalStoreHandlers(sources: KvSources) {
  const stores = new StreamSet(sources.scope, MAX_UNSENT_BYTES, MAX_STORE_SUBSCRIBERS)
  const probed = new StreamSet(sources.scope, undefined, MAX_STORE_SUBSCRIBERS)
  const isRejected = (): boolean => sources.storeConnection?.isRejected === true
  const unlessRejected = <T>(respond: () => T): T | HttpResponse =>
    isRejected() ? rejectChangedStore(sources) : respond()
  const handlers = {
    'GET /v1/moves/events': ({ query, response }) => {
      if (stores.isFull) return rejectSubscriber('range movement events')
      if (isRejected()) stores.openStream(response, ': the store is rejected\n\n', () => undefined)
      else streamStoreTasks(response, stores, sources, query.repair === 'true')
      return ALREADY_SENT
    },
    'PUT /v1/store': ({ body: { epoch, ...report } }) => {
      const wasRejected = isRejected()
      sources.storeConnection?.checkId(report.id)
      // The store reconnects, and then gets either all of its tasks or none.
      if (isRejected() !== wasRejected) stores.close()
      return unlessRejected(() => setServedEpoch(sources, epoch, report))
    },
    'PUT /v1/store/progress': ({ body }) =>
      unlessRejected(() => {
        if (sources.storeConnection === undefined) return rejectWithoutStore()
        sources.storeConnection.setProgress(body)
        return new HttpResponse(204)
      }),
    'GET /v1/store/probes': ({ response }) => streamProbes(response, probed, sources),
    'POST /v1/store/probes/:id': ({ params, body }) => {
      if (sources.storeProber === undefined) return rejectWithoutStore()
      sources.storeProber.handleAnswer(params.id, body)
      return new HttpResponse(204)
    },
    'DELETE /v1/store': () => setServedEpoch(sources, null),
    'POST /v1/moves/:id/copied': ({ params }) =>
      unlessRejected(() => acknowledgeStreaming(sources, params.id)),
    'POST /v1/drops/:epoch/dropped': ({ params }) =>
      unlessRejected(() => acknowledgeCleanup(sources, params.epoch)),
    'POST /v1/repair/:round/compared': ({ params, body }) =>
      unlessRejected(() => acknowledgeRepairRound(sources, params.round, body.reached)),
  } satisfies Partial<Handlers>
  const close = (): void => {
    stores.close()
    probed.close()
  }
  return { handlers, close }
}

function rejectSubscriber(subject: string): HttpResponse {
  const message = `The limit of ${MAX_STORE_SUBSCRIBERS} subscribers to ${subject} has been reached.`
  return errorResponse(503, 'events.full', message, 'Close one of the existing streams.')
}

function streamProbes(response: ServerResponse, streams: StreamSet, { storeProber }: KvSources) {
  if (storeProber === undefined) return rejectWithoutStore()
  if (streams.isFull) return rejectSubscriber('probes')
  let unsubscribe = (): void => undefined
  streams.openStream(response, ': probes of the store\n\n', () => unsubscribe())
  unsubscribe = storeProber.subscribe((probe) =>
    streams.write(response, `event: probe\ndata: ${JSON.stringify(probe)}\n\n`),
  )
  return ALREADY_SENT
}

/**
 * Sends tasks to a store until either side closes the stream.
 * @param includeRepair whether the store takes part in repair
 */
function streamStoreTasks(
  response: ServerResponse,
  stores: StreamSet,
  sources: KvSources,
  includeRepair: boolean,
): void {
  let unsubscribe = (): void => undefined
  stores.openStream(response, ': range movements of this node\n\n', () => unsubscribe())
  unsubscribe = subscribeToStoreOrders(sources, includeRepair, (order) => {
    const { kind, ...data } = toStoreTask(order, sources)
    stores.write(response, `event: ${kind}\ndata: ${JSON.stringify(data)}\n\n`)
  })
}

function acknowledgeStreaming(sources: KvSources, move: string): HttpResponse {
  if (!sources.ring().copies.some((copy) => copy.move === move)) {
    const message = `This node has no ranges to stream for movement ${move}.`
    const next = msg`The field \`mine\` of GET /v1/moves lists its streaming tasks. Only agents
      with ${setting('externalData')} or ${setting('kv')} have any.`
    return errorResponse(404, 'move.unknown', message, next)
  }
  // Accepting this would let the movement proceed before the built-in store has streamed its rows.
  if (sources.externalStore === undefined) {
    const message =
      'This agent uses the built-in key-value store, which acknowledges streaming itself.'
    const next = msg`Nothing was changed. This route is for agents started with
      ${setting('externalData')}.`
    return errorResponse(409, 'store.none', message, next)
  }
  const rejection = sources.command({ kind: 'copied', move })
  if (rejection === undefined) return new HttpResponse(202, { acknowledged: move })
  return errorResponse(
    409,
    'move.refused',
    rejection.reason,
    'Check the state of the movement with GET /v1/moves.',
  )
}

function rejectWithoutStore(): HttpResponse {
  const next = msg`Start the agent with ${setting('externalData')}.`
  return errorResponse(409, 'store.none', 'This agent has no external data store.', next)
}

function rejectChangedStore(sources: KvSources): HttpResponse {
  const message =
    'The ID of the store differs from the one that it reported first: it has lost its data, belongs to another node, or is a second store. An agent takes only one store, for all keyspaces.'
  const view = sources.view()
  const ring = sources.ring()
  const record = ring.current?.record
  const steps = record && adviseOnChangedStore(record, assessOutage(record, view, ring), view.self)
  return errorResponse(409, 'store.changed', message, addClusterFlags(steps ?? [], view))
}

/**
 * Records the epoch at which the store serves requests, and what it reports about itself. The
 * response waits until both are on disk, because the store must not serve earlier.
 */
async function setServedEpoch(
  sources: KvSources,
  epoch: number | null,
  report?: StoreReport,
): Promise<HttpResponse> {
  if (sources.externalStore === undefined) return rejectWithoutStore()
  const stored = deferred<true>()
  const unsubscribe = sources.journal.subscribe(({ event }) => {
    const { served } = sources.ring()
    const isPersisted = epoch === null ? served === null : served !== null && served >= epoch
    if (event === 'ring.served' && isPersisted) stored.resolve(true)
  })
  try {
    const rejection = sources.command({ kind: 'served', epoch })
    if (rejection !== undefined) {
      const next = 'Fetch GET /v1/ranges again, apply it, and report its epoch.'
      return errorResponse(
        409,
        'epoch.other',
        `The store cannot serve requests at this epoch: ${rejection.reason}.`,
        next,
      )
    }
    const accepted = report && sources.storeConnection?.accept(report)
    const persisted = Promise.all([stored.promise, accepted]).catch((error: unknown) =>
      sources.log.say('warn', `Cannot write the ID of the store: ${errorMessage(error)}`),
    )
    if (await within(persisted, EPOCH_PERSIST_TIMEOUT_MS)) return new HttpResponse(204)
  } finally {
    unsubscribe()
  }
  const message = 'The agent has not yet written the report to disk.'
  return errorResponse(
    503,
    'store.failed',
    message,
    'Retry the request, and do not serve at this epoch until it succeeds.',
  )
}

function acknowledgeCleanup(sources: KvSources, epochParam: string): HttpResponse {
  const { externalStore } = sources
  const epoch = Number(epochParam)
  if (externalStore === undefined || sources.ring().drop?.epoch !== epoch) {
    const message = `This node has no ranges to clean up for epoch ${epochParam}.`
    const next = msg`The field \`drop\` of GET /v1/moves shows the pending cleanup. It is set only
      with ${setting('externalData')}.`
    return errorResponse(404, 'drop.unknown', message, next)
  }
  externalStore.reportCleaned(epoch)
  return new HttpResponse(202, { acknowledged: epoch })
}

function acknowledgeRepairRound(
  { externalStore }: KvSources,
  round: string,
  reached: readonly string[],
): HttpResponse {
  if (externalStore?.reportCompared(round, reached) === true)
    return new HttpResponse(202, { acknowledged: round })
  const message = `Repair round ${round} is not in progress.`
  const next = 'It timed out or was cancelled. Wait for the next round.'
  return errorResponse(404, 'repair.unknown', message, next)
}
