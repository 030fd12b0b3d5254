/** A stub of the agent's HTTP API that grants locks and emits events on demand. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { json } from './fake-world.js'

/** Treats all lock names as one lock, and grants it in request order. */
export class PlayedAgent {
  readonly requests: string[] = []
  /** Open lock request streams, in arrival order. */
  streams: ServerResponse[] = []
  /** The stream that holds the lock. All other streams are waiting. */
  holder: ServerResponse | undefined
  beats = true
  /** Whether the lock voters have a quorum. Without one, no lock is granted. */
  votes = true
  /** Total number of event subscriptions so far. */
  listeners = 0
  private readonly ears = new Set<ServerResponse>()
  private token = 40
  private readonly server: Server = createServer((request, response) => {
    this.answer(request, response)
  })
  private readonly heart = setInterval(() => {
    if (this.beats) for (const stream of this.streams) say(stream, { event: 'beat' })
  }, 100)

  async listen(): Promise<void> {
    await new Promise<void>((resolve) => this.server.listen(0, '127.0.0.1', resolve))
  }

  get api(): string {
    const place = this.server.address()
    return `127.0.0.1:${typeof place === 'object' && place !== null ? place.port : 0}`
  }

  reset(): void {
    this.requests.length = 0
    for (const stream of this.streams) stream.destroy()
    this.holder = undefined
    this.beats = true
    this.votes = true
  }

  async close(): Promise<void> {
    clearInterval(this.heart)
    this.server.closeAllConnections()
    await new Promise((resolve) => this.server.close(resolve))
  }

  /** Releases the lock and grants it to the next waiter. */
  free(): void {
    this.streams = this.streams.filter((each) => each !== this.holder)
    this.holder?.end()
    this.holder = undefined
    this.grant()
  }

  /** Sends an event to all subscribers. */
  announce(event: string, details: object): void {
    const data = { time: '2026-03-01T12:00:00.000Z', level: 'warn', event, agent: 'n1', ...details }
    for (const ear of this.ears) ear.write(`id: 1-1\ndata: ${JSON.stringify(data)}\n\n`)
  }

  private answer(request: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://agent')
    if (pathname === '/v1/events') {
      this.listeners += 1
      this.ears.add(response)
      response.on('close', () => this.ears.delete(response))
      return void response.writeHead(200).write('id: 1-0\n\n')
    }
    this.requests.push(`${request.method ?? ''} ${decodeURIComponent(pathname)}`)
    if (request.method === 'DELETE') {
      response.writeHead(204).end()
      return this.free()
    }
    if (this.holder !== undefined && searchParams.get('wait') === '0') {
      const message = 'The lock nightly is held by n3 (pid 7).'
      return json(response, { error: { code: 'lock.held', message, next: 'Wait.' } }, 409)
    }
    if (!this.votes && searchParams.has('wait')) {
      const message = 'Too few voters of the locks answer.'
      return json(response, { error: { code: 'lock.majority', message, next: 'Wait.' } }, 503)
    }
    this.streams.push(response.writeHead(200))
    response.on('close', () => (this.streams = this.streams.filter((each) => each !== response)))
    if (!this.votes) return
    this.grant()
    if (this.holder !== response)
      say(response, {
        event: 'waiting',
        why: 'held',
        holder: { hostId: 'x', name: 'n3', since: null, note: 'pid 7' },
      })
  }

  private grant(): void {
    if (this.holder !== undefined) return
    this.holder = this.streams[0]
    if (this.holder !== undefined) say(this.holder, { event: 'granted', token: ++this.token })
  }
}

export function say(stream: ServerResponse, line: object): void {
  stream.write(`${JSON.stringify(line)}\n`)
}
