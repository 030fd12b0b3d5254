/**
 * A chat server whose rooms live in memory, and survive deployments and scaling. `agent.share` moves
 * a shard, but not its state. With `store`, a line is saved before it is acknowledged, so it also
 * survives a crash and a stop of all instances. With `channel`, `stop` hands the rooms over, and a
 * crash loses what was said since their shard last moved.
 *
 * Requests are typed, and those for one room take turns, which `agent.share` does not make them do.
 *
 *   node examples/handover.ts store|channel PORT [agent settings as JSON]
 */
import assert from 'node:assert'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import { runAgent, type Agent, type ShardLease } from 'murmuration-cluster'
import { Client } from 'murmuration-cluster/client'

function encode(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value))
}

function decode<T>(schema: v.GenericSchema<T>, bytes: Uint8Array): T {
  return v.parse(schema, JSON.parse(Buffer.from(bytes).toString()))
}

const Lines = v.array(v.string())
type Lines = v.InferOutput<typeof Lines>

/** The rooms of one shard, while this instance owns it. */
interface Rooms {
  get(room: string): Promise<Lines>
  set(room: string, lines: Lines): Promise<void>
  /** Called when the shard stops. */
  close?(): Promise<unknown>
}
type OpenRooms = (lease: ShardLease) => Promise<Rooms>

/**
 * Needs disks, and keeps the state even while no instance runs. Saving in `stop` would be too late:
 * the last instances have no quorum. Each room has its own row, so that saves cannot overtake each other.
 */
async function openStore(agent: Agent): Promise<OpenRooms> {
  const client = new Client({ agents: agent.api })
  await client.ensureKeyspace('chat', { dc1: 3 })
  // The fence rejects the write of an owner that was paused, and has been succeeded.
  return (fence) => {
    const saved = new Map<string, Lines>()
    return Promise.resolve({
      async get(room) {
        if (!saved.has(room)) {
          const { value } = await client.get('chat', room, { fence })
          saved.set(room, v.parse(Lines, JSON.parse(value ?? '[]')))
        }
        return saved.get(room) ?? []
      },
      async set(room, lines) {
        await client.put('chat', room, JSON.stringify(lines), { fence })
        saved.set(room, lines)
      },
    })
  }
}

const Copy = v.object({
  lock: v.string(),
  token: v.number(),
  rooms: v.array(v.tuple([v.string(), Lines])),
})
type Copy = v.InferOutput<typeof Copy>

/**
 * Needs no disk, and keeps the state while any instance runs. Every instance gets a copy, because
 * the one that `owner(key)` names may itself be about to stop.
 */
function openChannel(agent: Agent): OpenRooms {
  const copies = new Map<string, Copy>()
  /** Keeps the copy of the latest owner, whose token is the highest, and returns that copy. */
  const keepLatest = (bytes: Uint8Array): Uint8Array => {
    const copy = decode(Copy, bytes)
    if (copy.token >= (copies.get(copy.lock)?.token ?? 0)) copies.set(copy.lock, copy)
    return encode(copies.get(copy.lock))
  }
  const channel = agent.channel('copies', { answer: keepLatest })
  const exchange = async (copy: Copy): Promise<Copy['rooms']> => {
    const replies = await channel.sendAll(keepLatest(encode(copy)))
    for (const { answer } of replies) if (answer !== undefined) keepLatest(answer)
    return copies.get(copy.lock)?.rooms ?? []
  }
  return async ({ lock, token }) => {
    const rooms = new Map(await exchange({ lock, token: 0, rooms: [] }))
    return {
      get: (room) => Promise.resolve(rooms.get(room) ?? []),
      set: (room, lines) => Promise.resolve(void rooms.set(room, lines)),
      close: () => exchange({ lock, token, rooms: [...rooms] }),
    }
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
const openRooms = way === 'store' ? await openStore(agent) : openChannel(agent)

const Request = v.variant('kind', [
  v.object({ kind: v.literal('read') }),
  v.object({ kind: v.literal('say'), line: v.string() }),
])
type Request = v.InferOutput<typeof Request>
const Reply = v.object({ owner: v.string(), pid: v.number(), lines: Lines })
type Reply = v.InferOutput<typeof Reply>

interface Shard {
  readonly rooms: Rooms
  /** For each busy room, the end of its last request. */
  readonly queues: Map<string, Promise<unknown>>
}
const shards = new Map<number, Shard>()

/** Runs a task after the earlier ones for its room, whether or not they have succeeded. */
async function runInTurn<T>({ queues }: Shard, room: string, task: () => Promise<T>): Promise<T> {
  const result = (queues.get(room) ?? Promise.resolve()).then(task, task)
  queues.set(room, result)
  try {
    return await result
  } finally {
    if (queues.get(room) === result) queues.delete(room)
  }
}

/** Stands for a call to another service, such as a spam filter. */
async function moderate(line: string): Promise<string> {
  await sleep(10)
  if (line.length > 1000) throw new Error('A line has at most 1,000 characters.')
  return line
}

/** Reads a room, waits, and writes it. Two calls for one room at once would lose a line. */
async function handle({ rooms }: Shard, room: string, request: Request): Promise<Reply> {
  let lines = await rooms.get(room)
  if (request.kind === 'say') {
    lines = [...lines, await moderate(request.line)].slice(-20)
    await rooms.set(room, lines)
  }
  return { owner: agent.name, pid: process.pid, lines }
}

const chat = await agent.share('chat', {
  parts: 16,
  async start(part, lease) {
    shards.set(part, { rooms: await openRooms(lease), queues: new Map() })
  },
  async stop(part) {
    const shard = shards.get(part)
    shards.delete(part)
    await shard?.rooms.close?.()
  },
  answer(part, room, request) {
    const shard = shards.get(part)
    assert(shard !== undefined, '`answer` is called only between `start` and `stop`')
    return runInTurn(shard, room, async () => {
      // A handover waits for the queue, but after the loss of the lock `stop` does not.
      if (shards.get(part) !== shard) throw new Error('The shard has stopped.')
      return encode(await handle(shard, room, decode(Request, request)))
    })
  },
})

async function ask(room: string, request: Request): Promise<Reply> {
  return decode(Reply, await chat.ask(room, encode(request)))
}

// GET /ROOM returns a room's last lines, and POST /ROOM first adds one. Any instance accepts any room.
const server = createServer((request, response) => {
  const { method, url: room = '' } = request
  text(request)
    .then((line) => ask(room, method === 'POST' ? { kind: 'say', line } : { kind: 'read' }))
    .then((reply) => response.end(encode(reply)))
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
