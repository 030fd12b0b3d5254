/**
 * Collaborative text rooms. Every agent runs this module and serves the page. Each room is owned by
 * exactly one agent, and any agent accepts requests for any room. README.md explains how to start
 * it. In your own server, call the default export with the result of `runAgent`.
 */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { parseRequest, Room } from './room.js'
import { createKeyspace, createRoomStorage } from './rows.js'

/**
 * @typedef {import('murmuration-cluster').Agent} Agent
 * @typedef {import('node:http').IncomingMessage} Request
 * @typedef {import('node:http').ServerResponse} Response
 * @typedef {{ lease: import('murmuration-cluster').ShardLease, since: number, rooms: Map<string, Promise<Room>> }} Shard
 */

/**
 * Must never change: a room's row is fenced by the lock of its shard, and a row can have only one
 * lock.
 */
const SHARD_COUNT = 64
/**
 * The page's port is the API port plus this offset: http://127.0.0.1:8080 for the first local
 * agent.
 */
const PAGE_PORT_OFFSET = 100
/** Each agent gossips the URL of its page under this key. */
const PAGE_METADATA_KEY = 'page'

const files = new Map([
  ['/', { type: 'text/html', body: readAsset('page.html') }],
  ['/text.js', { type: 'text/javascript', body: readAsset('text.js') }],
  ['/writer.js', { type: 'text/javascript', body: readAsset('writer.js') }],
])

/** @param {Agent} agent */
export default async function serveRooms(agent) {
  const share = await shareRooms(agent)
  const [host = '', port = ''] = agent.api.split(':')
  const page = `http://${host}:${Number(port) + PAGE_PORT_OFFSET}`
  const server = createServer((request, response) => {
    handleRequest(agent, share, request, response).catch((/** @type {unknown} */ error) =>
      response.writeHead(503).end(String(error)),
    )
  })
  await new Promise((resolve, reject) => {
    server
      .on('error', reject)
      .listen(Number(port) + PAGE_PORT_OFFSET, host, () => resolve(undefined))
  })
  agent.command({ kind: 'publish', key: PAGE_METADATA_KEY, value: Buffer.from(page) })
  const close = () => server.close()
  // `ended` rejects if the agent failed. The code that started the agent reports that error.
  agent.ended.then(close, close)
}

/**
 * Joins the shard group, and hosts the rooms of the shards that this agent owns.
 * @param {Agent} agent
 */
function shareRooms(agent) {
  /** @type {Map<number, Shard>} */
  const shards = new Map()
  return agent.share('rooms', {
    parts: SHARD_COUNT,
    start: async (part, lease) => {
      if (part === 0) await createKeyspace(agent)
      shards.set(part, { lease, since: Date.now(), rooms: new Map() })
    },
    stop: (part) => shards.delete(part),
    answer: async (part, name, bytes) => {
      const request = parseRequest(Buffer.from(bytes).toString())
      const shard = shards.get(part)
      if (request === undefined || shard === undefined) throw new Error('invalid request')
      const room =
        shard.rooms.get(name) ??
        Room.open(createRoomStorage(agent, name, shard.lease), shard.lease.signal)
      shard.rooms.set(name, room)
      const opened = await room
      const result =
        request.kind === 'read' ? await opened.read(request) : await opened.edit(request)
      return Buffer.from(JSON.stringify({ ...result, node: agent.name, since: shard.since }))
    },
  })
}

/**
 * @param {Agent} agent
 * @param {import('murmuration-cluster').Share} share
 * @param {Request} request
 * @param {Response} response
 */
async function handleRequest(agent, share, request, response) {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://page')
  const nodes = listPageServers(agent)
  const { origin } = request.headers
  if (origin !== undefined) {
    // Allow only the agents' own pages as origins; otherwise any website could write here.
    if (!nodes.some(({ page }) => page === origin)) return response.writeHead(403).end()
    response.setHeader('access-control-allow-origin', origin)
  }
  const file = files.get(pathname)
  if (file !== undefined) {
    return response.setHeader('content-type', `${file.type}; charset=utf-8`).end(file.body)
  }
  const rooms = searchParams.getAll('room')
  if (pathname === '/where') {
    const owners = rooms.map((room) => [room, share.owner(room)?.name ?? null])
    return response.end(JSON.stringify({ by: agent.name, nodes, owners }))
  }
  const [room] = rooms
  if (pathname !== '/ask' || room === undefined) return response.writeHead(404).end()
  const body = Buffer.concat(await request.toArray())
  // Retries are safe, because the room deduplicates each writer's edits.
  return response.end(await share.ask(room, body, { repeatable: true }))
}

/**
 * Lists all agents that serve the page, including those that are down.
 * @param {Agent} agent
 */
function listPageServers(agent) {
  const nodes = agent.node.view(agent.now()).members.flatMap(({ name, liveness, facts }) => {
    const page = facts.find(({ key }) => key === PAGE_METADATA_KEY)?.value
    return page === undefined ? [] : [{ name, liveness, page: Buffer.from(page).toString() }]
  })
  return nodes.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
}

/** @param {string} name */
function readAsset(name) {
  return readFileSync(new URL(name, import.meta.url))
}
