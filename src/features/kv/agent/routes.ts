/** The routes for rows, snapshots, repair and external stores. */
import { errorResponse, noRingResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { Handlers } from '../../../agent/api/route-handler.ts'
import type { AgentSources, RouteSet } from '../../../agent/feature.ts'
import { command, msg, setting } from '../../../base/text/message.ts'
import { getKeyspaceLabel, getNodeName } from '../../../cluster/record/record.ts'
import { findMemberStore, isStoreWithoutRepair } from '../../../reports/metadata/store-metadata.ts'
import { createExternalStoreHandlers } from './external/external-store-handlers.ts'
import { createKvHandlers } from './kv-handlers.ts'
import type { KvSources } from './kv-sources.ts'
import { serveLatency } from './latency.ts'
import { serveSnapshot } from './snapshot-handlers.ts'
import { serveTopKeys } from './top-keys.ts'

export function createKvRoutes(sources: KvSources & AgentSources): RouteSet[] {
  const handlers: Partial<Handlers> = {
    ...createKvHandlers(sources, sources.throughput),
    'POST /v1/repair': ({ body: { keyspace } }) => triggerRepair(keyspace, sources),
    'GET /v1/top-keys': ({ query }) => serveTopKeys(query, sources),
    'GET /v1/latency': () => serveLatency(sources),
    'GET /v1/snapshot': ({ query }) =>
      serveSnapshot(sources, {
        partial: query.partial === 'true',
        listsIncomplete: query.short === 'true',
        listsYielded: query.yielded === 'true',
      }),
  }
  return [{ handlers }, createExternalStoreHandlers(sources)]
}

/** Starts repair of one keyspace, or of all, ahead of schedule. */
async function triggerRepair(name: string | undefined, sources: KvSources): Promise<HttpResponse> {
  if (sources.triggerRepair === undefined) {
    const next = msg`Send the request to an agent started with ${setting('kv')} or
      ${setting('externalData')}.`
    return errorResponse(
      409,
      'repair.none',
      'This agent stores no data, so it cannot run repair.',
      next,
    )
  }
  const record = sources.record()?.record
  if (record === undefined)
    return noRingResponse('there is nothing to repair', sources.notInRingFinding()?.steps)
  const keyspace = record.keyspaces.find((each) => each.name === name)
  if (name !== undefined && keyspace === undefined) {
    const message = `Unknown keyspace ${JSON.stringify(name)}.`
    return errorResponse(
      404,
      'repair.no-keyspace',
      message,
      msg`List the keyspaces with
      ${command('keyspace list')}.`,
    )
  }
  const { notified, unreachable } = await sources.triggerRepair(
    keyspace && getKeyspaceLabel(keyspace),
  )
  const members = new Map(sources.view().members.map((member) => [member.hostId, member]))
  const getOutcome = (hostId: string): 'told' | 'silent' | 'withoutRepair' => {
    const member = members.get(hostId)
    if (member !== undefined && isStoreWithoutRepair(member)) return 'withoutRepair'
    const isStoreUp = ((member && findMemberStore(member))?.state ?? 'up') === 'up'
    return isStoreUp && notified.includes(hostId) ? 'told' : 'silent'
  }
  const listNames = (outcome: ReturnType<typeof getOutcome>): string[] =>
    [...notified, ...unreachable]
      .filter((hostId) => getOutcome(hostId) === outcome)
      .map((hostId) => getNodeName(record, hostId))
  const told = listNames('told')
  if (told.length === 0) {
    const message = 'No external store that takes part in repair is connected.'
    const next = msg`${command('doctor')} shows which stores are down, or take no part.`
    return errorResponse(409, 'repair.none', message, next)
  }
  const silent = listNames('silent')
  const withoutRepair = listNames('withoutRepair')
  return new HttpResponse(202, { told, silent, ...(withoutRepair.length > 0 && { withoutRepair }) })
}
