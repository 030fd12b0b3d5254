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

async function begin(store: WordStore): Promise<void> {
  const { name } = store
  const own = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = [...running.values()].slice(0, 1).map(({ address }) => address)
  const quick = { probePeriod: 200, gossipPeriod: 50, rankDelay: 100, dropGrace: 500 }
  const agent = await runAgent(
    configurationOf({ ...own, ...quick, seeds, expect: 3, ownData: true }),
  )
  await agent.ready
  await store.begin(agent.api)
  running.set(store, agent)
}

async function end(store: WordStore): Promise<void> {
  store.end()
  await running.get(store)?.stop('now')
  running.delete(store)
}

/** Returns the names of a word's replicas. Any agent can be queried. */
async function keepersOf(word: string): Promise<string[]> {
  const [agent] = running.values()
  const query = new URLSearchParams({ keyspace: 'words', key: word }).toString()
  const Answer = v.object({ endpoints: v.array(v.object({ name: v.string() })) })
  const answer: unknown = await (await fetch(`http://${agent?.api}/v1/endpoints?${query}`)).json()
  return v.parse(Answer, answer).endpoints.map(({ name }) => name)
}

/** Writes or deletes each word through one store, and reads it back through the next. */
async function write(words: readonly string[], what: 'there' | 'deleted' = 'there') {
  for (const [i, word] of words.entries()) {
    const stores = [...running.keys()]
    await stores[i % stores.length]?.put(word, what)
    const isThere = await stores[(i + 1) % stores.length]?.get(word)
    if (isThere !== (what === 'there')) console.log(`${word} is read wrong`)
  }
}

async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await holds())) await new Promise((again) => setTimeout(again, 50))
}

/** Whether each word is stored on exactly its replicas. */
async function areRight(words: readonly string[]): Promise<boolean> {
  for (const word of words) {
    const keepers = await keepersOf(word)
    const found = [...running.keys()].filter((store) => store.has(word)).map(({ name }) => name)
    if (found.sort().join() !== keepers.sort().join()) return false
  }
  return true
}

/** Whether repair has confirmed that all replicas match, as shown by `murmur repair status`. */
async function areProved(): Promise<boolean> {
  const [agent] = running.values()
  const Keyspace = v.object({ provedTo: v.nullable(v.string()) })
  const Answer = v.object({ keyspaces: v.array(Keyspace), behind: v.array(v.unknown()) })
  const answer: unknown = await (await fetch(`http://${agent?.api}/v1/repair`)).json()
  const { keyspaces, behind } = v.parse(Answer, answer)
  const isProved = keyspaces.length > 0 && keyspaces.every(({ provedTo }) => provedTo !== null)
  return isProved && behind.length === 0
}

const isAt = (epoch: number) => (): boolean =>
  [...running.values()].every((agent) => agent.node.status(agent.now()).epoch === epoch)

const ada = new WordStore('ada')
const bob = new WordStore('bob')
const dan = new WordStore('dan')
for (const store of [ada, bob, new WordStore('cyd')]) await begin(store)
await until(isAt(1))
const create = { kind: 'create', keyspace: 'words', replication: { dc1: 3 } }
const changes = `http://${running.get(ada)?.api}/v1/changes`
await fetch(changes, { method: 'POST', body: JSON.stringify(create) })
await until(isAt(2))

const words = Array.from({ length: 80 }, (_, i) => `word ${i}`)
await write(words)
console.log(`${words.length} words, each in three stores`)

const joined = begin(dan)
let more = 0
const hasDan = async (): Promise<boolean> =>
  (await Promise.all(words.slice(0, 8).map(keepersOf))).flat().includes('dan')
while (!(await hasDan())) {
  const word = `moved word ${more}`
  await write([word])
  await write(words.splice(more % words.length, 1), 'deleted')
  words.push(word)
  more++
}
await joined
await until(() => areRight(words))
console.log(`${more} words were written, ${more} deleted, and all read, while ranges moved to dan`)
console.log('every word is where the ring has it, three times, and nowhere else')

await end(bob)
const deleted = words.splice(0, 30)
const written = Array.from({ length: 30 }, (_, i) => `new word ${i}`)
await write(deleted, 'deleted')
await write(written)
console.log('30 words are deleted and 30 written while bob is away')
await begin(bob)
await until(() => areRight([...words, ...written]))
await until(() => ![...running.keys()].some((store) => deleted.some((word) => store.has(word))))
console.log('bob has what it missed, and no deleted word has returned')
await until(areProved)
console.log('all copies are proved equal')

for (const store of [...running.keys()]) await end(store)
await rm(base, { recursive: true })
process.exit(0)
