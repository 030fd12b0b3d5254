/**
 * Shards words over the ring of a live cluster, and prints how many each node owns and how many
 * move when a node joins or leaves. Start a cluster with `murmur local up --detach`, then run
 *
 *   node examples/shard.ts [HOST:PORT of any agent] [a text file to take the words from]
 *
 * In another terminal, try `murmur local add` and `murmur leave --api n2`. Stop with Ctrl-C.
 */
import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import * as v from 'valibot'
import { formatToken, parseToken, Ring, tokenOf } from 'murmuration-cluster/ring'

const [, , api = '127.0.0.1:7980', file] = process.argv

/** The fields of the `GET /v1/ring` response that this example uses. */
const RingResponse = v.object({
  waitingFor: v.array(v.unknown()),
  nodes: v.array(
    v.object({
      hostId: v.string(),
      name: v.string(),
      dc: v.string(),
      rack: v.string(),
      tokens: v.array(v.string()),
    }),
  ),
})

/** Events that may change the ring. */
const RING_EVENT_TYPES = 'member.up,member.facts,member.left,member.removed'
const RETRY_MS = 500

/**
 * The distinct words of the given file, or else of the system dictionary or this project's docs.
 */
function loadWords(): string[] {
  const dictionary = '/usr/share/dict/words'
  const pages = ['README.md', 'docs/api.md', 'docs/settings.md', 'examples/README.md']
  const known = existsSync(dictionary) ? [dictionary] : pages.map(resolveProjectFile)
  const text = (file === undefined ? known : [file]).map((path) => readFileSync(path, 'utf8'))
  return [...new Set(text.join('\n').match(/\p{L}+/gu) ?? [])]
}

function resolveProjectFile(page: string): string {
  return fileURLToPath(new URL(`../${page}`, import.meta.url))
}

/**
 * Fetches the agent's ring, with node names as IDs. Returns undefined while some tokens are still
 * unknown.
 */
async function fetchRing(): Promise<Ring | undefined> {
  const response = await fetch(`http://${api}/v1/ring`)
  const { nodes, waitingFor } = v.parse(RingResponse, await response.json())
  if (waitingFor.length > 0) return undefined
  return Ring.of(
    nodes.map(({ name, dc, rack, tokens }) => {
      return { id: name, dc, rack, tokens: tokens.flatMap((text) => parseToken(text) ?? []) }
    }),
  )
}

/**
 * Yields the ring after each event, and on each connection so that no change is missed. Reconnects
 * automatically.
 */
async function* watchRing(): AsyncGenerator<Ring | undefined, never> {
  for (let wasReachable = true; ;) {
    const stop = new AbortController()
    try {
      const { signal } = stop
      const { body } = await fetch(`http://${api}/v1/events?types=${RING_EVENT_TYPES}`, { signal })
      const reader = body?.getReader()
      while ((await reader?.read())?.done === false) {
        wasReachable = true
        yield await fetchRing()
      }
    } catch (error) {
      if (wasReachable) console.error(`${api} does not answer, trying again (${String(error)})`)
      wasReachable = false
    }
    // The event stream is still open if only fetching the ring failed.
    stop.abort()
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
  }
}

function findOwner(ring: Ring, word: string): string {
  return ring.ownerOfKey(word)?.id ?? 'nobody'
}

function countByName(names: readonly string[]): [string, number][] {
  const counts = new Map<string, number>()
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1)
  return [...counts].sort(([a], [b]) => (a < b ? -1 : 1))
}

function printCounts(counts: readonly [string, number][], of: number): void {
  for (const [name, count] of counts)
    console.log(`  ${name.padEnd(12)}${String(count).padStart(8)}  ${percent(count / of)}`)
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`
}

function printMovement(before: Ring, after: Ring, all: readonly string[]): void {
  const joined = after.members.filter(({ id }) => !before.has(id)).map(({ id }) => `${id} joined`)
  const left = before.members.filter(({ id }) => !after.has(id)).map(({ id }) => `${id} left`)
  const moved = all.filter((word) => findOwner(before, word) !== findOwner(after, word))
  const modulo = all.filter((word) => moduloSlot(word, before) !== moduloSlot(word, after))
  const how = [...joined, ...left].join(', ') || 'tokens moved'
  console.log(
    `${how}: ${moved.length} of ${all.length} words move, ${percent(moved.length / all.length)} ` +
      `(token modulo number of nodes: ${percent(modulo.length / all.length)})`,
  )
  printCounts(
    countByName(moved.map((word) => `${findOwner(before, word)} → ${findOwner(after, word)}`)),
    all.length,
  )
}

/** The word's node under hash-modulo-N sharding, for comparison. */
function moduloSlot(word: string, { members }: Ring): number {
  return tokenOf(word).lo % members.length
}

/** Equal for two rings only if they have the same tokens and owners. */
function fingerprintRing(ring: Ring): string {
  const own = Array.from({ length: ring.size }, (_, i) => {
    return `${formatToken(ring.tokenAt(i))} ${ring.ownerAt(i).id}`
  })
  return own.join()
}

const all = loadWords()
let ring: Ring | undefined
for await (const next of watchRing()) {
  if (next === undefined || (ring !== undefined && fingerprintRing(ring) === fingerprintRing(next)))
    continue
  if (ring !== undefined) printMovement(ring, next, all)
  console.log(`${all.length} words over ${next.members.length} nodes`)
  printCounts(countByName(all.map((word) => findOwner(next, word))), all.length)
  ring = next
}
