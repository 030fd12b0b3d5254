/** Tests the HTTP API for locks on a single-node ring. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Agent } from '../../../src/index.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentCleanup, startRing } from './ring.ts'

setUpAgentCleanup()

interface JsonResponse {
  readonly status: number
  readonly body: unknown
}

async function sendRequest({ api }: Agent, path: string, method = 'GET'): Promise<JsonResponse> {
  const response = await fetch(`http://${api}${path}`, { method })
  const text = await response.text()
  return { status: response.status, body: text === '' ? null : JSON.parse(text) }
}

/** Heartbeats, and the notice that the voters are slow, which a busy machine can cause. */
const INCIDENTAL_LINE = /^\{"event":"beat"\}$|"why":"majority"/

/** Collects the lines of an NDJSON response, except incidental ones. */
class JsonLineStream {
  readonly lines: unknown[] = []
  ended = false
  private readonly abortController = new AbortController()

  constructor({ api }: Agent, path: string, method = 'POST') {
    void this.read(`http://${api}${path}`, method).catch(() => (this.ended = true))
  }

  /** Waits for the line with index `n` and returns it. */
  async at(n: number): Promise<unknown> {
    await until(() => this.lines.length > n)
    return this.lines[n]
  }

  /** Drops the connection, as a crashed client would. */
  abort(): void {
    this.abortController.abort()
  }

  private async read(url: string, method: string): Promise<void> {
    const response = await fetch(url, { method, signal: this.abortController.signal })
    const chunks: AsyncIterable<Uint8Array> = assertDefined(response.body, 'a body')
    let partialLine = ''
    for await (const chunk of chunks) {
      const lines = (partialLine + new TextDecoder().decode(chunk)).split('\n')
      partialLine = lines.pop() ?? ''
      for (const line of lines) if (!INCIDENTAL_LINE.test(line)) this.lines.push(JSON.parse(line))
    }
    this.ended = true
  }
}

async function startSingleNodeRing(): Promise<Agent> {
  const [agent] = await startRing(1)
  return assertDefined(agent, 'an agent')
}

test('a stream holds a lock until it is released, and the next waiter gets it immediately', async () => {
  const agent = await startSingleNodeRing()
  const first = new JsonLineStream(agent, '/v1/locks/doc%2F17?note=curl')
  const granted = { event: 'granted', name: 'doc/17', token: expect.any(Number), node: 'n1' }
  expect(await first.at(0)).toEqual(granted)
  const second = new JsonLineStream(agent, '/v1/locks/doc%2F17')
  expect(await second.at(0)).toMatchObject({
    event: 'waiting',
    why: 'held',
    holder: { name: 'n1', note: 'curl' },
  })
  expect(await sendRequest(agent, '/v1/locks/doc%2F17?wait=0', 'POST')).toMatchObject({
    status: 409,
    body: { error: { code: 'lock.held', message: expect.stringContaining('n1 (curl)') } },
  })
  const listedLock = { name: 'doc/17', holder: { name: 'n1' }, note: 'curl' }
  expect(await sendRequest(agent, '/v1/locks?prefix=doc&holder=n1')).toMatchObject({
    body: { locks: [listedLock], next: null },
  })
  expect(await sendRequest(agent, '/v1/locks/doc%2F17')).toMatchObject({
    body: { state: 'held', holder: { note: 'curl' }, voters: [{ name: 'n1', answers: true }] },
  })
  const { token } = (await first.at(0)) as { token: number }
  const releasePath = `/v1/locks/doc%2F17?token=${token}`
  expect(await sendRequest(agent, releasePath, 'DELETE')).toEqual({ status: 204, body: null })
  expect(await second.at(1)).toEqual(granted)
  await until(() => first.ended)
  expect(await sendRequest(agent, releasePath, 'DELETE')).toMatchObject({ status: 404 })
})

test('the lock of a disconnected client is kept for a two-second grace period', async () => {
  const agent = await startSingleNodeRing()
  const client = new JsonLineStream(agent, '/v1/locks/a')
  await client.at(0)
  const disconnectedAt = performance.now()
  client.abort()
  await (await agent.lock('a')).release()
  expect(performance.now() - disconnectedAt).toBeGreaterThan(1900)
})

test('a session holds several locks and is notified when the agent stops', async () => {
  const agent = await startSingleNodeRing()
  const stream = new JsonLineStream(agent, '/v1/sessions')
  const { session } = (await stream.at(0)) as { session: string }
  const names = ['a', 'b', 'c']
  const responses = await Promise.all(
    names.map((name) => sendRequest(agent, `/v1/locks/${name}?session=${session}`, 'POST')),
  )
  expect(responses.map(({ body }) => body)).toMatchObject(
    names.map((name) => ({ name, node: 'n1' })),
  )
  expect(await sendRequest(agent, '/v1/locks/d?session=other', 'POST')).toMatchObject({
    status: 404,
    body: { error: { code: 'session.unknown' } },
  })
  const stopping = agent.stop('drain')
  expect(await stream.at(3)).toMatchObject({
    event: 'lost',
    why: expect.stringMatching(/shutting down/),
  })
  stream.abort()
  await stopping
})

test('a watcher receives the held locks, then the changes', async () => {
  const agent = await startSingleNodeRing()
  const lock = await agent.lock('a')
  const watch = new JsonLineStream(agent, '/v1/locks?watch=true', 'GET')
  expect(await watch.at(0)).toMatchObject({ event: 'locks', held: [{ name: 'a' }], free: [] })
  await lock.release()
  expect(await watch.at(1)).toEqual({ event: 'locks', held: [], free: ['a'] })
  watch.abort()
})

test('a session beyond the limit gives lock.full, and locks still work', async () => {
  const agent = await startSingleNodeRing()
  const sessions = Array.from({ length: 256 }, () => new JsonLineStream(agent, '/v1/sessions'))
  await Promise.all(sessions.map((stream) => stream.at(0)))
  expect(await sendRequest(agent, '/v1/sessions', 'POST')).toMatchObject({
    status: 503,
    body: { error: { code: 'lock.full', message: expect.stringContaining('256 sessions') } },
  })
  const other = new JsonLineStream(agent, '/v1/locks/a')
  expect(await other.at(0)).toMatchObject({ event: 'granted' })
  for (const stream of [...sessions, other]) stream.abort()
})

test('invalid lock names and parameters give 400 and are not echoed', async () => {
  const agent = await startSingleNodeRing()
  const paths = ['', '%1b%5b2J', 'a%c2%9bb', 'x'.repeat(300), 'a?wait=soon', 'a?wait=-1']
  for (const path of paths) {
    const { status, body } = await sendRequest(agent, `/v1/locks/${path}`, 'POST')
    expect([path, status]).toEqual([path, 400])
    expect(JSON.stringify(body)).not.toMatch(/2J|xxx|soon/)
  }
  expect(await sendRequest(agent, '/v1/locks/a', 'DELETE')).toMatchObject({ status: 400 })
  expect(await sendRequest(agent, '/v1/locks/a?sesion=x', 'POST')).toMatchObject({
    status: 400,
    body: { error: { next: expect.stringContaining('mean session?') } },
  })
})

test('a TCP client is never told to rely on the lease, since a firewall can hide its end', async () => {
  const agent = await startSingleNodeRing()
  const url = `http://${agent.api}`
  const init = { method: 'POST', headers: { 'murmur-connected-to': url } }
  let text = ''
  const { body } = await fetch(`${url}/v1/locks/a`, init)
  const chunks: AsyncIterable<Uint8Array> = assertDefined(body, 'a body')
  for await (const chunk of chunks) {
    text += new TextDecoder().decode(chunk)
    if (text.includes('"granted"')) break
  }
  expect(text.match(/"(now|until|granted)"/g)?.slice(-2)).toEqual(['"now"', '"granted"'])
})
