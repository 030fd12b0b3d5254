/** The serving side of a store, without an agent. */
import { LocalRows } from '../../src/store/local-rows.ts'
import { MissedWriteTable } from '../../src/store/missed-writes.ts'
import { decodeRequest, encodeMessage } from '../../src/store/peer-messages.ts'
import { serveRequest } from '../../src/store/replica.ts'
import { Routing, StoreRoutes } from '../../src/store/routing.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { Throttle } from '../../src/store/throttle.ts'
import { MemoryStorage } from './memory-storage.ts'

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
