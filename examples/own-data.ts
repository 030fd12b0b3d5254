/**
 * Runs `store/store.ts` on three nodes, writes rows, and replaces a node. The stores listen on the
 * four ports from $STORE_PORT, by default 9001. Run
 *
 *   node examples/own-data.ts
 */
import { fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent } from 'murmuration-cluster'
import { Client } from 'murmuration-cluster/client'

const base = await mkdtemp(join(tmpdir(), 'own-data-'))
const env = { ...process.env, STORE_SECRET: randomUUID() }
let nextPort = Number(process.env['STORE_PORT'] ?? 9001)

async function startNode(name: string, settings: object) {
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  const fastTimers = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
  const dataDir = join(base, name)
  const agent = await runAgent({
    ...addresses,
    ...fastTimers,
    name,
    dataDir,
    externalData: true,
    ...settings,
  })
  const port = String(nextPort++)
  const store = fork(new URL('store/store.ts', import.meta.url), {
    env: { ...env, MURMUR_API: agent.api, STORE_PORT: port, STORE_DIR: `${dataDir}-store` },
  })
  const exited = once(store, 'exit')
  async function stop(): Promise<void> {
    store.kill()
    await Promise.all([exited, agent.stop('now')])
  }
  return { agent, url: `http://127.0.0.1:${port}`, stop }
}

/** Repeats a request while the store is starting or has no quorum. */
async function request(url: string, init?: RequestInit): Promise<string> {
  for (;;) {
    const response = await fetch(url, init).catch(() => undefined)
    if (response !== undefined && response.status !== 503) return response.text()
    await sleep(100)
  }
}

const n1 = await startNode('n1', { expect: 3 })
const seeds = [n1.agent.address]
const n2 = await startNode('n2', { expect: 3, seeds })
const n3 = await startNode('n3', { expect: 3, seeds })
const client = new Client({ agents: n1.agent.api })
while ((await client.moves()).epoch === null) await sleep(100)
await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 3 } })

const keys = Array.from({ length: 100 }, (_, i) => `key-${i}`)
for (const key of keys) await request(`${n3.url}/rows/${key}`, { method: 'PUT', body: key })
console.log(`${keys.length} rows are written`)

await n3.stop()
const n4 = await startNode('n4', { replace: 'n3', seeds })
const isReplica = async (): Promise<boolean> =>
  (await client.endpoints('shop', 'key-0')).endpoints.some(({ name }) => name === 'n4')
while (!(await isReplica())) await sleep(100)

let found = 0
for (const key of keys) if ((await request(`${n4.url}/local/${key}`)) === key) found++
console.log(`n4 has replaced n3, and has ${found} of them`)
if (found < keys.length) process.exitCode = 1

await Promise.all([n1, n2, n4].map((node) => node.stop()))
await rm(base, { recursive: true })
