/**
 * A minimal replica that shows the Node runtime's own cost of a QUORUM request. It has no ring,
 * versions, checksums or failure handling. A write goes to the LevelDB of all three replicas, and a
 * read to this replica and one other. Two responses complete a request.
 *
 *   node --import tsx bench/requests/bare-replica.ts FOLDER OWN-PORT HTTP-PORT OTHER-PORT OTHER-PORT
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { connect, createServer as listen, type Socket } from 'node:net'
import { ClassicLevel } from 'classic-level'

const [folder = '', own, http, ...others] = process.argv.slice(2)
const HOST = '127.0.0.1'
/**
 * Frame header: frame length (4 bytes), request ID (4), key length (2). Key and value follow; a
 * read has no value.
 */
const HEAD = 10
const NOTHING = Buffer.alloc(0)

type Done = () => void
type Send = (frame: Buffer) => void

const store = new ClassicLevel<Buffer, Buffer>(folder, {
  keyEncoding: 'buffer',
  valueEncoding: 'buffer',
})
await store.open()

/**
 * Writes queued while the disk is busy, committed as one synced batch. Bounded by the number of
 * clients.
 */
let waiting: { readonly key: Buffer; readonly value: Buffer; readonly done: Done }[] = []
let isWriting = false

function write(key: Buffer, value: Buffer, done: Done): void {
  waiting.push({ key, value, done })
  if (!isWriting) void writeAll()
}

async function writeAll(): Promise<void> {
  isWriting = true
  await Promise.resolve()
  while (waiting.length > 0) {
    const taken = waiting
    waiting = []
    const puts = taken.map(({ key, value }) => ({ type: 'put' as const, key, value }))
    await store.batch(puts, { sync: true })
    for (const { done } of taken) done()
  }
  isWriting = false
}

/** Coalesces the frames of one event-loop tick into one socket write. */
function senderTo(socket: Socket): Send {
  let frames: Buffer[] = []
  return (frame) => {
    if (frames.push(frame) > 1) return
    setImmediate(() => {
      socket.write(Buffer.concat(frames))
      frames = []
    })
  }
}

function eachFrame(
  socket: Socket,
  take: (question: number, key: Buffer, value: Buffer) => void,
): void {
  let rest: Buffer = NOTHING
  socket.on('data', (piece) => {
    rest = rest.length === 0 ? piece : Buffer.concat([rest, piece])
    let at = 0
    while (rest.length - at >= HEAD && rest.length - at >= rest.readUInt32LE(at)) {
      const end = at + rest.readUInt32LE(at)
      const keyEnd = at + HEAD + rest.readUInt16LE(at + 8)
      take(rest.readUInt32LE(at + 4), rest.subarray(at + HEAD, keyEnd), rest.subarray(keyEnd, end))
      at = end
    }
    rest = rest.subarray(at)
  })
}

function frameOf(question: number, key: Buffer, value: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(HEAD + key.length + value.length)
  frame.writeUInt32LE(frame.length, 0)
  frame.writeUInt32LE(question, 4)
  frame.writeUInt16LE(key.length, 8)
  frame.set(key, HEAD)
  frame.set(value, HEAD + key.length)
  return frame
}

listen({ noDelay: true }, (socket) => {
  const send = senderTo(socket)
  eachFrame(socket, (question, key, value) => {
    if (value.length > 0) write(key, value, () => send(frameOf(question, NOTHING, NOTHING)))
    else send(frameOf(question, NOTHING, store.getSync(key) ?? NOTHING))
  })
}).listen(Number(own), HOST)

/** Handlers of the requests in flight, by request ID. Bounded by the number of clients. */
const answers = new Map<number, Done>()
let questions = 0
/** Connected lazily on the first request, when all three replicas are listening. */
let peers: readonly Send[] | undefined

function connected(): readonly Send[] {
  return others.map((port) => {
    const socket = connect({ port: Number(port), host: HOST, noDelay: true })
    eachFrame(socket, (question) => answers.get(question)?.())
    return senderTo(socket)
  })
}

function serve(
  { url = '', method }: IncomingMessage,
  response: ServerResponse,
  value: Buffer,
): void {
  const key = Buffer.from(url.slice(url.lastIndexOf('/') + 1))
  // An empty key is a readiness check.
  if (key.length === 0) return void response.end()
  peers ??= connected()
  const isRead = method === 'GET'
  const asked = isRead ? peers.slice(0, 1) : peers
  const question = (questions = (questions + 1) % 2 ** 32)
  let count = 0
  const answered = (): void => {
    count++
    if (count === asked.length + 1) answers.delete(question)
    if (count !== 2) return
    const found = isRead ? String(store.getSync(key) ?? '') : null
    const body = JSON.stringify({ found: true, value: found })
    const head = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
    response.writeHead(200, head).end(body)
  }
  answers.set(question, answered)
  for (const send of asked) send(frameOf(question, key, value))
  if (isRead) answered()
  else write(key, value, answered)
}

createServer((request, response) => {
  const pieces: Buffer[] = []
  request.on('data', (piece: Buffer) => pieces.push(piece))
  request.on('end', () => serve(request, response, Buffer.concat(pieces)))
}).listen(Number(http), HOST)
