/**
 * Demonstrates a custom data plane: in-memory word stores (`word-store.ts`), each next to an agent.
 * Three stores hold every word with replication factor 3. A fourth joins and streams its ranges
 * while words are written, deleted and read, and the others drop the ranges that they lose. Then
 * one store is down during more writes; after its restart it catches up, and no deleted word
 * reappears. Run
 *
 *   npx tsx examples/own-data.ts
 *
 * In your own project, install `valibot` first.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { configurationOf, runAgent, type Agent } from 'murmuration-cluster'
import { WordStore } from './word-store.js'

const base = await mkdtemp(join(tmpdir(), 'own-data-'))
/** The running stores and their agents. */
const running = new Map<WordStore, Agent>()

async function startNode(store: WordStore): Promise<void> {
  const { name } = store
  const identity = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = [...running.values()].slice(0, 1).map(({ address }) => address)
  const fastTimers = { probePeriod: 200, gossipPeriod: 50, rankDelay: 100, dropGrace: 500 }
  const agent = await runAgent(
    configurationOf({ ...identity, ...fastTimers, seeds, expect: 3, ownData: true }),
  )
  await agent.ready
  await store.start(agent.api)
  running.set(store, agent)
}

async function stopNode(store: WordStore): Promise<void> {
  store.stop()
  await running.get(store)?.stop('now')
  running.delete(store)
}

/** Returns the names of a word's replicas. Any agent can be queried. */
async function fetchReplicas(word: string): Promise<string[]> {
  const [agent] = running.values()
  const query = new URLSearchParams({ keyspace: 'words', key: word }).toString()
  const ResponseSchema = v.object({ endpoints: v.array(v.object({ name: v.string() })) })
  const response: unknown = await (await fetch(`http://${agent?.api}/v1/endpoints?${query}`)).json()
  return v.parse(ResponseSchema, response).endpoints.map(({ name }) => name)
}

/** Writes or deletes each word through one store, and reads it back through the next. */
async function writeAndVerify(words: readonly string[], what: 'there' | 'deleted' = 'there') {
  for (const [i, word] of words.entries()) {
    const stores = [...running.keys()]
    await stores[i % stores.length]?.put(word, what)
    const isThere = await stores[(i + 1) % stores.length]?.get(word)
    if (isThere !== (what === 'there')) console.log(`${word} is read wrong`)
  }
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, 50))
}

/** Whether each word is stored on exactly its replicas. */
async function isPlacementCorrect(words: readonly string[]): Promise<boolean> {
  for (const word of words) {
    const replicas = await fetchReplicas(word)
    const found = [...running.keys()].filter((store) => store.has(word)).map(({ name }) => name)
    if (found.sort().join() !== replicas.sort().join()) return false
  }
  return true
}

/** Whether repair has confirmed that all replicas match, as shown by `murmur repair status`. */
async function isRepaired(): Promise<boolean> {
  const [agent] = running.values()
  const Keyspace = v.object({ provedTo: v.nullable(v.string()) })
  const ResponseSchema = v.object({ keyspaces: v.array(Keyspace), behind: v.array(v.unknown()) })
  const response: unknown = await (await fetch(`http://${agent?.api}/v1/repair`)).json()
  const { keyspaces, behind } = v.parse(ResponseSchema, response)
  const isProved = keyspaces.length > 0 && keyspaces.every(({ provedTo }) => provedTo !== null)
  return isProved && behind.length === 0
}

const isAtEpoch = (epoch: number) => (): boolean =>
  [...running.values()].every((agent) => agent.node.status(agent.now()).epoch === epoch)

const ada = new WordStore('ada')
const bob = new WordStore('bob')
const dan = new WordStore('dan')
for (const store of [ada, bob, new WordStore('cyd')]) await startNode(store)
await until(isAtEpoch(1))
const create = { kind: 'create', keyspace: 'words', replication: { dc1: 3 } }
const changes = `http://${running.get(ada)?.api}/v1/changes`
await fetch(changes, { method: 'POST', body: JSON.stringify(create) })
await until(isAtEpoch(2))

const words = Array.from({ length: 80 }, (_, i) => `word ${i}`)
await writeAndVerify(words)
console.log(`${words.length} words, each in three stores`)

const joined = startNode(dan)
let movedWriteCount = 0
const hasDan = async (): Promise<boolean> =>
  (await Promise.all(words.slice(0, 8).map(fetchReplicas))).flat().includes('dan')
while (!(await hasDan())) {
  const word = `moved word ${movedWriteCount}`
  await writeAndVerify([word])
  await writeAndVerify(words.splice(movedWriteCount % words.length, 1), 'deleted')
  words.push(word)
  movedWriteCount++
}
await joined
await until(() => isPlacementCorrect(words))
console.log(
  `${movedWriteCount} words were written, ${movedWriteCount} deleted, and all read, while ranges moved to dan`,
)
console.log('every word is where the ring has it, three times, and nowhere else')

await stopNode(bob)
const deleted = words.splice(0, 30)
const written = Array.from({ length: 30 }, (_, i) => `new word ${i}`)
await writeAndVerify(deleted, 'deleted')
await writeAndVerify(written)
console.log('30 words are deleted and 30 written while bob is away')
await startNode(bob)
await until(() => isPlacementCorrect([...words, ...written]))
await until(() => ![...running.keys()].some((store) => deleted.some((word) => store.has(word))))
console.log('bob has what it missed, and no deleted word has returned')
await until(isRepaired)
console.log('all copies are proved equal')

for (const store of [...running.keys()]) await stopNode(store)
await rm(base, { recursive: true })
process.exit(0)
