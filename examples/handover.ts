/**
 * A chat server whose rooms live in memory, and survive deployments and scaling. `agent.share` moves
 * a shard, but not its state: `stop` saves that, and the next `start` loads it. A crash loses what
 * was said since the shard last moved. The editor in rooms/ stores every edit instead.
 *
 *   npx tsx examples/handover.ts store|channel PORT [agent settings as JSON]
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import * as v from 'valibot'
import { runAgent, type Agent, type ShardLease } from 'murmuration-cluster'
import { Client } from 'murmuration-cluster/client'

/** Carries a shard's state from one owner to the next. */
interface Carrier {
  save(lease: ShardLease, state: string): Promise<unknown>
  /** Returns null for a shard that has never been saved. */
  load(lease: ShardLease): Promise<string | null>
}

/** Needs disks, and keeps the state even while no instance runs. */
async function openStore(agent: Agent): Promise<Carrier> {
  const client = new Client({ agents: agent.api })
  await client.ensureKeyspace('chat', { dc1: 3 })
  // The fence rejects the write of an owner that was paused, and has been succeeded.
  return {
    save: (lease, state) => client.put('chat', lease.lock, state, { fence: lease }),
    load: async (lease) => (await client.get('chat', lease.lock, { fence: lease })).value,
  }
}

const Copy = v.object({ lock: v.string(), token: v.number(), state: v.nullable(v.string()) })
type Copy = v.InferOutput<typeof Copy>

/**
 * Needs no disk, and keeps the state while any instance runs. Every instance gets a copy, because
 * the one that `owner(key)` names may itself be about to stop.
 */
function openChannel(agent: Agent): Carrier {
  const copies = new Map<string, Copy>()
  /** Keeps the copy of the latest owner, whose token is the highest, and returns that copy. */
  const keepLatest = (bytes: Uint8Array): Uint8Array => {
    const copy = v.parse(Copy, JSON.parse(Buffer.from(bytes).toString()))
    if (copy.token >= (copies.get(copy.lock)?.token ?? 0)) copies.set(copy.lock, copy)
    return Buffer.from(JSON.stringify(copies.get(copy.lock)))
  }
  const channel = agent.channel('copies', { answer: keepLatest })
  const exchange = async (copy: Copy): Promise<string | null> => {
    const replies = await channel.sendAll(keepLatest(Buffer.from(JSON.stringify(copy))))
    for (const { answer } of replies) if (answer !== undefined) keepLatest(answer)
    return copies.get(copy.lock)?.state ?? null
  }
  return {
    save: ({ lock, token }, state) => exchange({ lock, token, state }),
    load: ({ lock }) => exchange({ lock, token: 0, state: null }),
  }
}

const [, , way, port = '8080', moreSettings = '{}'] = process.argv
const agent = await runAgent(
  {
    cluster: `chat-${way}`,
    expect: 1,
    ...(way === 'store' ? { kv: true, api: '127.0.0.1:0' } : { ephemeral: true, api: 'off' }),
    ...v.parse(v.record(v.string(), v.unknown()), JSON.parse(moreSettings)),
  },
  { signals: false },
)
await agent.joined
// A new ring of ephemeral agents grants no locks at first, so no shard could start.
await (await agent.lock('ready')).release()
const carrier = way === 'store' ? await openStore(agent) : openChannel(agent)

/** The lines of each room of a shard. */
const Rooms = v.array(v.tuple([v.string(), v.array(v.string())]))
const shards = new Map<number, { lease: ShardLease; rooms: Map<string, string[]> }>()

const chat = await agent.share('chat', {
  parts: 16,
  async start(part, lease) {
    const saved = v.parse(Rooms, JSON.parse((await carrier.load(lease)) ?? '[]'))
    shards.set(part, { lease, rooms: new Map(saved) })
  },
  async stop(part) {
    const shard = shards.get(part)
    shards.delete(part)
    if (shard !== undefined) await carrier.save(shard.lease, JSON.stringify([...shard.rooms]))
  },
  answer(part, room, line) {
    const rooms = shards.get(part)?.rooms
    const lines = [...(rooms?.get(room) ?? []), Buffer.from(line).toString()].slice(-20)
    rooms?.set(room, lines)
    return Buffer.from(JSON.stringify({ owner: agent.name, pid: process.pid, lines }))
  },
})

// POST /ROOM adds a line to a room, and returns its last lines. Any instance accepts any room.
const server = createServer((request, response) => {
  text(request)
    .then((line) => chat.ask(request.url ?? '', Buffer.from(line)))
    .then((reply) => response.end(reply))
    .catch((error: unknown) => response.writeHead(503).end(String(error)))
})

/** The server closes first, because its requests need the agent. */
async function shutDown(isForGood: boolean): Promise<void> {
  await once(server.close(), 'close')
  if (isForGood) await agent.decommission().catch(console.error)
  await agent.stop()
}
process.once('SIGTERM', () => void shutDown(false)) // A deployment: this instance will return.
process.once('SIGUSR2', () => void shutDown(true)) // A scale-down.

server.listen(Number(port), '127.0.0.1', () => console.log(`listening on port ${port}`))
