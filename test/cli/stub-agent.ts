/** A stub of the agent's HTTP API that grants locks and emits events on demand. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { sendJson } from './fake-context.ts'

/** Treats all lock names as one lock, and grants it in request order. */
export class StubAgent {
  readonly requests: string[] = []
  /** Open lock request streams, in arrival order. */
  streams: ServerResponse[] = []
  /** The stream that holds the lock. All other streams are waiting. */
  holder: ServerResponse | undefined
  sendsHeartbeats = true
  /** Whether the lock voters have a quorum. Without one, no lock is granted. */
  hasQuorum = true
  /** Total number of event subscriptions so far. */
  subscriptionCount = 0
  private readonly eventStreams = new Set<ServerResponse>()
  private token = 40
  private readonly server: Server = createServer((request, response) => {
    this.handleRequest(request, response)
  })
  private readonly heartbeatTimer = setInterval(() => {
    if (this.sendsHeartbeats)
      for (const stream of this.streams) sendJsonLine(stream, { event: 'beat' })
  }, 100)

  async listen(): Promise<void> {
    await new Promise<void>((resolve) => this.server.listen(0, '127.0.0.1', resolve))
  }

  get api(): string {
    const address = this.server.address()
    return `127.0.0.1:${typeof address === 'object' && address !== null ? address.port : 0}`
  }

  async close(): Promise<void> {
    clearInterval(this.heartbeatTimer)
    this.server.closeAllConnections()
    await new Promise((resolve) => this.server.close(resolve))
  }

  /** Releases the lock and grants it to the next waiter. */
  releaseLock(): void {
    this.streams = this.streams.filter((each) => each !== this.holder)
    this.holder?.end()
    this.holder = undefined
    this.grantNext()
  }

  /** Sends an event to all subscribers. */
  emitEvent(event: string, details: object): void {
    const data = { time: '2026-03-01T12:00:00.000Z', level: 'warn', event, agent: 'n1', ...details }
    for (const stream of this.eventStreams)
      stream.write(`id: 1-1\ndata: ${JSON.stringify(data)}\n\n`)
  }

  private handleRequest(request: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://agent')
    if (pathname === '/v1/events') {
      this.subscriptionCount += 1
      this.eventStreams.add(response)
      response.on('close', () => this.eventStreams.delete(response))
      return void response.writeHead(200).write('id: 1-0\n\n')
    }
    this.requests.push(`${request.method ?? ''} ${decodeURIComponent(pathname)}`)
    if (request.method === 'DELETE') {
      response.writeHead(204).end()
      return this.releaseLock()
    }
    if (this.holder !== undefined && searchParams.get('wait') === '0') {
      const message = 'The lock nightly is held by n3 (pid 7).'
      return sendJson(response, { error: { code: 'lock.held', message, next: 'Wait.' } }, 409)
    }
    if (!this.hasQuorum && searchParams.has('wait')) {
      const message = 'Too few voters of the locks answer.'
      return sendJson(response, { error: { code: 'lock.majority', message, next: 'Wait.' } }, 503)
    }
    this.streams.push(response.writeHead(200))
    response.on('close', () => (this.streams = this.streams.filter((each) => each !== response)))
    if (!this.hasQuorum) return
    this.grantNext()
    if (this.holder !== response)
      sendJsonLine(response, {
        event: 'waiting',
        why: 'held',
        holder: { hostId: 'x', name: 'n3', since: null, note: 'pid 7' },
      })
  }

  private grantNext(): void {
    if (this.holder !== undefined) return
    this.holder = this.streams[0]
    if (this.holder !== undefined)
      sendJsonLine(this.holder, { event: 'granted', token: ++this.token })
  }
}

export function sendJsonLine(stream: ServerResponse, line: object): void {
  stream.write(`${JSON.stringify(line)}\n`)
}
