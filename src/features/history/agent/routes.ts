/** The routes and the RPC service of the history and the convergence probe. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import type { Host, RouteSet } from '../../../agent/feature.ts'
import { decodeBytes, encodeToBytes, SHARED_WRITER_BYTES } from '../../../base/wire/codec.ts'
import { MAX_RPC_PAYLOAD_BYTES, unknownMethodError, type Service } from '../../../base/rpc.ts'
import { DEFAULT_PROBE_SECONDS, MAX_PROBE_SECONDS } from '../../../client/api/history-schemas.ts'
import { collectHistory } from './cluster-history.ts'
import { ConvergenceProbe } from './convergence.ts'
import type { LocalHistory } from './local-history.ts'
import * as messages from './messages.ts'
import type { ProbeReceiver } from './probe-receiver.ts'
import { SerialQueue } from './serial-queue.ts'

/** Surveys run one at a time, because each makes every agent read its files. */
const MAX_QUEUED_SURVEYS = 4
/** No call limits the time for the agent's own files, so a slow agent reads on while it makes progress. */
const LOCAL_WAIT_MS = 14_000

export interface HistoryComponents {
  readonly host: Host
  readonly history: Pick<LocalHistory, 'read'>
  readonly receiver: ProbeReceiver
}

export function createHistoryRoutes(getComponents: () => HistoryComponents): RouteSet {
  const surveys = new SerialQueue()
  let isProbing = false
  return {
    handlers: {
      'GET /v1/history': ({ query, response }) => {
        if (surveys.length >= MAX_QUEUED_SURVEYS)
          return errorResponse(
            429,
            'history.busy',
            'Too many requests for the history are waiting.',
            'Retry in a few seconds.',
          )
        const { host, history } = getComponents()
        return surveys.run(() =>
          collectHistory(query, {
            host,
            sources: host.sources,
            readLocal: (request) => history.read(request, LOCAL_WAIT_MS),
            isCancelled: () => response.closed,
          }),
        )
      },

      'POST /v1/convergence': async ({ query, response }) => {
        const seconds = Number(query.seconds ?? DEFAULT_PROBE_SECONDS)
        if (!(seconds >= 1 && seconds <= MAX_PROBE_SECONDS))
          return errorResponse(
            400,
            'probe.malformed',
            'The time to wait is out of range.',
            `Use 1 to ${MAX_PROBE_SECONDS} seconds.`,
          )
        // A second probe would overwrite the first one before it has spread.
        if (isProbing)
          return errorResponse(
            409,
            'probe.running',
            'This agent is already running a probe.',
            'Retry in a few seconds, or ask another agent.',
          )
        const { host, receiver } = getComponents()
        isProbing = true
        try {
          const probe = new ConvergenceProbe(host, receiver)
          return await probe.run(seconds * 1000, () => response.closed)
        } finally {
          isProbing = false
        }
      },
    },
  }
}

export function createHistoryService({
  history,
  receiver,
}: {
  readonly history: Pick<LocalHistory, 'read'>
  readonly receiver: Pick<ProbeReceiver, 'report'>
}): Pick<Service, 'answer'> {
  return {
    async answer(method, body) {
      const read = method === messages.READ_METHOD && decodeBytes(messages.readRequest, body)
      if (read)
        return encodeToBytes(messages.readResponse, await history.read(read), MAX_RPC_PAYLOAD_BYTES)
      const probe = method === messages.PROBE_METHOD && decodeBytes(messages.probeRequest, body)
      if (!probe) throw unknownMethodError(method)
      const report = receiver.report(probe.origin, probe.id)
      return encodeToBytes(messages.probeResponse, report, SHARED_WRITER_BYTES)
    },
  }
}
