/** The serving side of a store, without an agent. */
import { LocalRows } from '../../src/store/local-rows.js'
import { MissedWriteTable } from '../../src/store/missed-writes.js'
import { decodeRequest, encodeMessage } from '../../src/store/peer-messages.js'
import { serveRequest } from '../../src/store/replica.js'
import { Routing, StoreRoutes } from '../../src/store/routing.js'
import { systemRuntime } from '../../src/store/runtime.js'
import { Throttle } from '../../src/store/throttle.js'
import { MemoryStorage } from './memory-storage.js'

/** The header of the requests that such a store accepts. */
export const PEER = { to: 'peer', epoch: 1, keyspace: 'shop@1' }

export function createServedStore() {
  const storage = new MemoryStorage()
  const agent = { epoch: PEER.epoch }
  const routing = new Routing(() => Promise.resolve(new StoreRoutes(agent.epoch, new Map())))
  routing.servingHostId = PEER.to
  const local = new LocalRows(storage, systemRuntime)
  const deps = {
    routing,
    local,
    missed: new MissedWriteTable(),
    throttle: new Throttle(),
    runtime: systemRuntime,
  }
  const handle = async (message: string): Promise<string> =>
    encodeMessage(await serveRequest(decodeRequest(message), deps))
  return { ...deps, storage, agent, handle }
}
