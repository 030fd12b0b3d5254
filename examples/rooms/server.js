/**
 * Collaborative text rooms. Every agent runs this module and serves the page. Each room is owned by
 * exactly one agent, and any agent accepts requests for any room. README.md explains how to start
 * it. In your own server, call the default export with the result of `runAgent`.
 */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { readAsked, Room } from './room.js'
import { createKeyspace, rowsOf } from './rows.js'

/**
 * @typedef {import('murmuration-cluster').Agent} Agent
 * @typedef {import('node:http').IncomingMessage} Request
 * @typedef {import('node:http').ServerResponse} Response
 * @typedef {{ tenure: import('murmuration-cluster').Tenure, since: number, rooms: Map<string, Promise<Room>> }} Part
 */

/**
 * Must never change: a room's row is fenced by the lock of its shard, and a row can have only one
 * lock.
 */
const PARTS = 64
/**
 * The page's port is the API port plus this offset: http://127.0.0.1:8080 for the first local
 * agent.
 */
const PORTS = 100
/** Each agent gossips the URL of its page under this key. */
const PAGE = 'page'

const files = new Map([
  ['/', { type: 'text/html', body: read('page.html') }],
  ['/text.js', { type: 'text/javascript', body: read('text.js') }],
  ['/writer.js', { type: 'text/javascript', body: read('writer.js') }],
])

/** @param {Agent} agent */
export default async function serveRooms(agent) {
  const share = await shareRooms(agent)
  const [host = '', port = ''] = agent.api.split(':')
  const page = `http://${host}:${Number(port) + PORTS}`
  const server = createServer((request, response) => {
    answer(agent, share, request, response).catch((/** @type {unknown} */ error) =>
      response.writeHead(503).end(String(error)),
    )
  })
  await new Promise((resolve, reject) => {
    server.on('error', reject).listen(Number(port) + PORTS, host, () => resolve(undefined))
  })
  agent.command({ kind: 'publish', key: PAGE, value: Buffer.from(page) })
  const close = () => server.close()
  // `ended` rejects if the agent failed. The code that started the agent reports that error.
  agent.ended.then(close, close)
}

/**
 * Joins the shard group, and hosts the rooms of the shards that this agent owns.
 * @param {Agent} agent
 */
function shareRooms(agent) {
  /** @type {Map<number, Part>} */
  const parts = new Map()
  return agent.share('rooms', {
    parts: PARTS,
    start: async (part, tenure) => {
      if (part === 0) await createKeyspace(agent)
      parts.set(part, { tenure, since: Date.now(), rooms: new Map() })
    },
    stop: (part) => parts.delete(part),
    answer: async (part, name, bytes) => {
      const asked = readAsked(Buffer.from(bytes).toString())
      const own = parts.get(part)
      if (asked === undefined || own === undefined) throw new Error('this cannot be read')
      const room =
        own.rooms.get(name) ?? Room.open(rowsOf(agent, name, own.tenure), own.tenure.signal)
      own.rooms.set(name, room)
      const opened = await room
      const said = asked.kind === 'read' ? await opened.read(asked) : await opened.edit(asked)
      return Buffer.from(JSON.stringify({ ...said, node: agent.name, since: own.since }))
    },
  })
}

/**
 * @param {Agent} agent
 * @param {import('murmuration-cluster').Share} share
 * @param {Request} request
 * @param {Response} response
 */
async function answer(agent, share, request, response) {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://page')
  const nodes = nodesOf(agent)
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
function nodesOf(agent) {
  const nodes = agent.node.view(agent.now()).members.flatMap(({ name, liveness, facts }) => {
    const page = facts.find(({ key }) => key === PAGE)?.value
    return page === undefined ? [] : [{ name, liveness, page: Buffer.from(page).toString() }]
  })
  return nodes.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
}

/** @param {string} name */
function read(name) {
  return readFileSync(new URL(name, import.meta.url))
}
