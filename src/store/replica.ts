/** Serves the requests of other stores, subject to the epoch checks of docs/own-data.md. */
import type { LocalRows } from './local-rows.js'
import type { PeerReply, PeerRequest } from './peer-messages.js'
import type { Routing } from './routing.js'

/** @throws if the request is rejected, or storage fails */
export async function serveRequest(
  request: PeerRequest,
  routing: Routing,
  local: LocalRows,
): Promise<PeerReply> {
  const { epoch, keyspace } = request
  if (routing.servingHostId === undefined) throw new Error('the store is not serving yet')
  if (request.to !== routing.servingHostId) throw new Error('another store has this address now')
  if (epoch > routing.table.epoch) await routing.refresh()
  if (epoch > routing.table.epoch) throw new Error(`the store has not reached epoch ${epoch}`)
  switch (request.kind) {
    case 'read': {
      checkRoute(request, request.token, routing)
      const row = await local.find(keyspace, request.token, request.key)
      // The range may have been dropped while storage was reading.
      checkRoute(request, request.token, routing)
      return { rows: row === undefined ? [] : [row], next: null }
    }
    case 'write':
      for (const { token } of request.rows) checkRoute(request, token, routing)
      await local.merge(keyspace, request.rows)
      // A stream that started while storage was writing may have missed the rows.
      for (const { token } of request.rows) checkRoute(request, token, routing)
      return { rows: [], next: null }
    case 'scan':
      return local.readPage(keyspace, { first: request.first, last: request.last })
    case 'handover':
      await routing.runAtEpoch(epoch, () => local.merge(keyspace, request.rows))
      return { rows: [], next: null }
  }
}

function checkRoute(request: PeerRequest, token: bigint, { table }: Routing): void {
  if (request.keyspace !== table.keyspace) throw new Error('the store serves another keyspace')
  const { since, reads, writes } = table.find(token)
  if (request.epoch < since) throw new Error(`the range has changed in epoch ${since}`)
  const replicas = request.kind === 'read' ? reads : writes.flat()
  if (!replicas.includes(request.to)) throw new Error('the store is not a replica of the key')
}
