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

const [folder = '', peerPort, httpPort, ...otherPorts] = process.argv.slice(2)
const HOST = '127.0.0.1'
/**
 * Frame header: frame length (4 bytes), request ID (4), key length (2). Key and value follow; a
 * read has no value.
 */
const HEADER_BYTES = 10
const EMPTY = Buffer.alloc(0)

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
let pendingWrites: { readonly key: Buffer; readonly value: Buffer; readonly done: Done }[] = []
let isWriting = false

function write(key: Buffer, value: Buffer, done: Done): void {
  pendingWrites.push({ key, value, done })
  if (!isWriting) void flushWrites()
}

async function flushWrites(): Promise<void> {
  isWriting = true
  await Promise.resolve()
  while (pendingWrites.length > 0) {
    const batch = pendingWrites
    pendingWrites = []
    const puts = batch.map(({ key, value }) => ({ type: 'put' as const, key, value }))
    await store.batch(puts, { sync: true })
    for (const { done } of batch) done()
  }
  isWriting = false
}

/** Coalesces the frames of one event-loop tick into one socket write. */
function createBatchingSender(socket: Socket): Send {
  let frames: Buffer[] = []
  return (frame) => {
    if (frames.push(frame) > 1) return
    setImmediate(() => {
      socket.write(Buffer.concat(frames))
      frames = []
    })
  }
}

function readFrames(
  socket: Socket,
  onFrame: (requestId: number, key: Buffer, value: Buffer) => void,
): void {
  let rest: Buffer = EMPTY
  socket.on('data', (chunk) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    let at = 0
    while (rest.length - at >= HEADER_BYTES && rest.length - at >= rest.readUInt32LE(at)) {
      const end = at + rest.readUInt32LE(at)
      const keyEnd = at + HEADER_BYTES + rest.readUInt16LE(at + 8)
      onFrame(
        rest.readUInt32LE(at + 4),
        rest.subarray(at + HEADER_BYTES, keyEnd),
        rest.subarray(keyEnd, end),
      )
      at = end
    }
    rest = rest.subarray(at)
  })
}

function encodeFrame(requestId: number, key: Buffer, value: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + key.length + value.length)
  frame.writeUInt32LE(frame.length, 0)
  frame.writeUInt32LE(requestId, 4)
  frame.writeUInt16LE(key.length, 8)
  frame.set(key, HEADER_BYTES)
  frame.set(value, HEADER_BYTES + key.length)
  return frame
}

listen({ noDelay: true }, (socket) => {
  const send = createBatchingSender(socket)
  readFrames(socket, (requestId, key, value) => {
    if (value.length > 0) write(key, value, () => send(encodeFrame(requestId, EMPTY, EMPTY)))
    else send(encodeFrame(requestId, EMPTY, store.getSync(key) ?? EMPTY))
  })
}).listen(Number(peerPort), HOST)

/** Handlers of the requests in flight, by request ID. Bounded by the number of clients. */
const responseHandlers = new Map<number, Done>()
let lastRequestId = 0
/** Connected lazily on the first request, when all three replicas are listening. */
let peers: readonly Send[] | undefined

function connectToPeers(): readonly Send[] {
  return otherPorts.map((port) => {
    const socket = connect({ port: Number(port), host: HOST, noDelay: true })
    readFrames(socket, (requestId) => responseHandlers.get(requestId)?.())
    return createBatchingSender(socket)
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
  peers ??= connectToPeers()
  const isRead = method === 'GET'
  const targets = isRead ? peers.slice(0, 1) : peers
  const requestId = (lastRequestId = (lastRequestId + 1) % 2 ** 32)
  let count = 0
  const onResponse = (): void => {
    count++
    if (count === targets.length + 1) responseHandlers.delete(requestId)
    if (count !== 2) return
    const found = isRead ? String(store.getSync(key) ?? '') : null
    const body = JSON.stringify({ found: true, value: found })
    const head = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
    response.writeHead(200, head).end(body)
  }
  responseHandlers.set(requestId, onResponse)
  for (const send of targets) send(encodeFrame(requestId, key, value))
  if (isRead) onResponse()
  else write(key, value, onResponse)
}

createServer((request, response) => {
  const chunks: Buffer[] = []
  request.on('data', (chunk: Buffer) => chunks.push(chunk))
  request.on('end', () => serve(request, response, Buffer.concat(chunks)))
}).listen(Number(httpPort), HOST)
