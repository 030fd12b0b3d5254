/** A one-node store in memory. `examples/store/store.ts` adds durability and a transport. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent } from 'murmuration-cluster'
import { Client } from 'murmuration-cluster/client'
import { ReplicatedStore, type RowStorage, type StoreRow } from 'murmuration-cluster/store'

const stored = new Map<string, StoreRow & { keyspace: string }>()
const storage: RowStorage = {
  scan: (keyspace, { first, last }, limit) =>
    [...stored.values()]
      .filter((row) => row.keyspace === keyspace && first <= row.token && row.token <= last)
      .sort((a, b) => Number(a.token - b.token))
      .slice(0, limit),
  merge(keyspace, rows) {
    for (const row of rows) {
      const id = `${keyspace}/${row.key}`
      if (row.version > (stored.get(id)?.version ?? '')) stored.set(id, { ...row, keyspace })
    }
  },
  delete(keyspace, rows) {
    for (const { key, version } of rows)
      if (stored.get(`${keyspace}/${key}`)?.version === version) stored.delete(`${keyspace}/${key}`)
  },
}

const dataDir = await mkdtemp(join(tmpdir(), 'store-'))
const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
const agent = await runAgent({ ...addresses, dataDir, expect: 1, externalData: true })
const client = new Client({ agents: agent.api })
while ((await client.moves()).epoch === null)
  await new Promise((resolve) => setTimeout(resolve, 50))
await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
for await (const { keyspaces = [] } of client.watch()) if (keyspaces.length > 0) break

const send = () => Promise.reject(new Error('There is no other store.'))
const store = new ReplicatedStore({
  agent: agent.api,
  keyspace: 'shop',
  address: 'local',
  storage,
  send,
})
const stop = new AbortController()
const running = store.run(stop.signal)

await store.put('colour', Buffer.from('blue'))
console.log(`colour = ${Buffer.from((await store.get('colour')) ?? []).toString()}`)

stop.abort()
await running
await agent.stop('now')
await rm(dataDir, { recursive: true })
