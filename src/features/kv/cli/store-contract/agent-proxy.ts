/**
 * An HTTP proxy between a store and its agent. It decides what the store learns and when, so that a
 * test can keep the cluster in a state that normally lasts for milliseconds.
 */
import { once } from 'node:events'
import { Agent as HttpAgent, createServer, request as httpRequest } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import * as v from 'valibot'
import { tryParseJson } from '../../../../base/wire/json.ts'
import { EventParser } from '../../../../client/event-parser.ts'

const TASKS_PATH = '/v1/moves/events'
const RECORDS_PATH = '/v1/watch'
const ROUTE_PATHS = ['/v1/ranges', '/v1/endpoints']
/** Far below the agent's own limit, so that no request is sent on a connection that it is closing. */
const IDLE_TIMEOUT_MS = 2000
const RecordEvent = v.object({ epoch: v.number() })

export class AgentProxy {
  /** The paths of the store's `copied` and `dropped` requests, including those that are held. */
  readonly confirmations = new Set<string>()
  /** How many epoch reports the agent has accepted, and how many this proxy has rejected. */
  readonly reports = { accepted: 0, rejected: 0 }
  /** While true, epoch reports fail as if the agent's disk were slow. */
  rejectsReports = false
  /** While set, the store sees one movement's tasks under another ID, and can so be made to stream twice. */
  moveAlias: { readonly real: string; readonly shown: string } | undefined

  private agentAddress: string
  private readonly server = createServer((request, response) => this.handle(request, response))
  private readonly connections = new HttpAgent({ keepAlive: true, timeout: IDLE_TIMEOUT_MS })
  /** The open event streams, with their paths. */
  private readonly streams = new Map<ServerResponse, string>()
  private pinnedEpoch: number | undefined
  private areTasksWithheld = false
  /** Repair would replace the rows that a store loses, and so hide its mistakes. */
  private allowsRepair = false
  /** Functions that forward the held `copied` requests. Undefined unless they are being held. */
  private heldConfirmations: (() => void)[] | undefined

  constructor(agentAddress: string) {
    this.agentAddress = agentAddress
    // A store may reuse an idle connection at any time, so the proxy never closes one.
    this.server.keepAliveTimeout = 0
  }

  hasConfirmedStreaming(move: string): boolean {
    return this.confirmations.has(`/v1/moves/${move}/copied`)
  }

  async listen(port: number): Promise<void> {
    await once(this.server.listen(port, '127.0.0.1'), 'listening')
  }

  close(): void {
    this.server.close()
    this.server.closeAllConnections()
    this.connections.destroy()
  }

  /** Puts another agent at the store's `MURMUR_API`. The store must not be running. */
  redirect(agentAddress: string): void {
    this.agentAddress = agentAddress
  }

  /** Shows the store the routes of this epoch and no later ones, as a partitioned agent would. */
  pinRoutes(epoch: number): void {
    this.pinnedEpoch = epoch
  }

  unpinRoutes(): void {
    this.pinnedEpoch = undefined
    this.forceReconnect(RECORDS_PATH)
  }

  /** Discards the agent's `copy`, `over` and `drop` events. */
  withholdTasks(): void {
    this.areTasksWithheld = true
  }

  releaseTasks(): void {
    this.areTasksWithheld = false
    this.forceReconnect(TASKS_PATH)
  }

  allowRepair(): void {
    this.allowsRepair = true
    this.forceReconnect(TASKS_PATH)
  }

  /** @returns false if the store is not subscribed to its tasks */
  sendTask(kind: 'copy' | 'over' | 'drop', task: unknown): boolean {
    const streams = this.listStreams(TASKS_PATH)
    for (const stream of streams) stream.write(`event: ${kind}\ndata: ${JSON.stringify(task)}\n\n`)
    return streams.length > 0
  }

  /** Delays the store's `copied` requests, which keeps a movement in its first stage. */
  holdConfirmations(): void {
    this.heldConfirmations ??= []
  }

  releaseConfirmations(): void {
    for (const forward of this.heldConfirmations ?? []) forward()
    this.heldConfirmations = undefined
  }

  /** A new connection starts with the current state, which replaces the discarded events. */
  private forceReconnect(path: string): void {
    for (const stream of this.listStreams(path)) {
      this.streams.delete(stream)
      stream.end()
    }
  }

  private listStreams(path: string): ServerResponse[] {
    return [...this.streams].filter(([, each]) => each === path).map(([stream]) => stream)
  }

  private handle(request: IncomingMessage, response: ServerResponse): void {
    const url = new URL(`http://${this.agentAddress}`)
    const [path = '', query = ''] = (request.url ?? '').split('?', 2)
    url.pathname = path
    url.search = query
    if (path === TASKS_PATH && !this.allowsRepair) url.searchParams.delete('repair')
    if (this.pinnedEpoch !== undefined) {
      if (ROUTE_PATHS.includes(path)) url.searchParams.set('epoch', String(this.pinnedEpoch))
      if (path === RECORDS_PATH) url.searchParams.set('from', String(this.pinnedEpoch))
    }
    if (/\/(copied|dropped)$/.test(path)) this.confirmations.add(path)
    const forward = (): void => this.forward(url, request, response)
    if (isEpochReport(request) && this.rejectsReports) this.rejectReport(response)
    else if (path.endsWith('/copied') && this.heldConfirmations !== undefined)
      this.heldConfirmations.push(forward)
    else forward()
  }

  private rejectReport(response: ServerResponse): void {
    this.reports.rejected++
    const error = { code: 'store.failed', message: 'The test rejects this report.', next: 'Retry.' }
    response.writeHead(503, { 'content-type': 'application/json' }).end(JSON.stringify({ error }))
  }

  private forward(url: URL, request: IncomingMessage, response: ServerResponse): void {
    if (response.destroyed) return
    // On loopback, compression only costs CPU time.
    const headers = { ...request.headers, host: url.host, 'accept-encoding': 'identity' }
    const upstream = httpRequest(
      url,
      { method: request.method, headers, agent: this.connections },
      (reply) => {
        const status = reply.statusCode ?? 502
        if (isEpochReport(request) && status < 300) this.reports.accepted++
        response.writeHead(status, reply.headers)
        reply.on('error', () => response.destroy())
        if (status === 200 && [TASKS_PATH, RECORDS_PATH].includes(url.pathname))
          this.relayEvents(url.pathname, reply, response)
        else reply.pipe(response)
      },
    )
    upstream.on('error', () => response.destroy())
    response.on('close', () => upstream.destroy())
    request.pipe(upstream)
  }

  private relayEvents(path: string, reply: IncomingMessage, response: ServerResponse): void {
    let partialBlock = ''
    this.streams.set(response, path)
    response.on('close', () => this.streams.delete(response))
    reply.on('end', () => response.end())
    reply.setEncoding('utf8').on('data', (text: string) => {
      const blocks = (partialBlock + text).split('\n\n')
      partialBlock = blocks.pop() ?? ''
      const { moveAlias: alias } = this
      for (const block of blocks) {
        const shown = alias && path === TASKS_PATH ? block.replace(alias.real, alias.shown) : block
        if (this.isVisible(path, block) && !response.writableEnded) response.write(`${shown}\n\n`)
      }
    })
  }

  /** @param block an event or a keepalive, as the agent sent it */
  private isVisible(path: string, block: string): boolean {
    const [event] = new EventParser().feed(`${block}\n\n`)
    if (event === undefined) return true
    if (path === TASKS_PATH) return !this.areTasksWithheld
    const record = tryParseJson(event.data)
    return !v.is(RecordEvent, record) || record.epoch <= (this.pinnedEpoch ?? Infinity)
  }
}

function isEpochReport({ method, url }: IncomingMessage): boolean {
  return method === 'PUT' && url === '/v1/store'
}
