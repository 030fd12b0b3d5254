/**
 * Tests the client for server-sent events: parsing across chunk boundaries, and resuming after a
 * lost connection.
 */
import { describe, expect, test } from '@jest/globals'
import type { ServerResponse } from 'node:http'
import { followAgent } from '../../src/cli/client/follow.ts'
import { EventParser } from '../../src/client/event-parser.ts'
import { sendJson, withServer } from './fake-context.ts'

const STREAM =
  'id: 1-0\n: hello\n\nid: 1-1\nevent: a\ndata: {"x":1}\n\n' +
  ': beat\n\nid: 1-2\r\ndata: one\r\ndata:two\r\n\r\n'
const EXPECTED_EVENTS = [
  { id: '1-0', kind: '', data: '' },
  { id: '1-1', kind: 'a', data: '{"x":1}' },
  { id: '1-2', kind: '', data: 'one\ntwo' },
]

describe('EventParser', () => {
  test('parses events, comments and IDs without data', () => {
    expect(new EventParser().feed(STREAM)).toEqual(EXPECTED_EVENTS)
  })

  test('gives the same events wherever the stream is split', () => {
    for (let splitAt = 0; splitAt <= STREAM.length; splitAt++) {
      const parser = new EventParser()
      const events = [
        ...parser.feed(STREAM.slice(0, splitAt)),
        ...parser.feed(STREAM.slice(splitAt)),
      ]
      expect(events).toEqual(EXPECTED_EVENTS)
    }
  })
})

describe('following an event stream', () => {
  test('resumes from the last event ID after a disconnect', async () => {
    const requests: (string | undefined)[] = []
    let connection: ServerResponse | undefined
    await withServer(
      (request, response) => {
        const last = request.headers['last-event-id']
        requests.push(typeof last === 'string' ? last : undefined)
        response.writeHead(200, { 'content-type': 'text/event-stream' })
        const next = requests.length
        response.write(`id: 7-${next}\ndata: number ${next}\n\n`)
        connection = response
      },
      async (address) => {
        const stop = new AbortController()
        const disconnects: string[] = []
        const received: string[] = []
        const followOptions = {
          url: `http://${address}`,
          path: '/v1/events',
          stop: stop.signal,
          reconnectDelayMs: 1,
          onDisconnect: (error: Error) => void disconnects.push(error.message),
        }
        for await (const { data } of followAgent(followOptions)) {
          received.push(data)
          if (received.length === 3) stop.abort()
          else connection?.destroy()
        }
        expect(received).toEqual(['number 1', 'number 2', 'number 3'])
        expect(requests).toEqual([undefined, '7-1', '7-2'])
        expect(disconnects).toHaveLength(2)
      },
    )
  })

  test('reconnects if the agent is silent for too long', async () => {
    let requests = 0
    await withServer(
      (_, response) => {
        requests += 1
        response.writeHead(200, { 'content-type': 'text/event-stream' })
        response.write(`id: ${requests}\ndata: number ${requests}\n\n`)
      },
      async (address) => {
        const stop = new AbortController()
        const disconnects: string[] = []
        const options = { stop: stop.signal, reconnectDelayMs: 1, idleTimeoutMs: 100 }
        const onDisconnect = (error: Error): void => void disconnects.push(error.message)
        const received: string[] = []
        const followOptions = {
          url: `http://${address}`,
          path: '/v1/events',
          ...options,
          onDisconnect,
        }
        for await (const { data } of followAgent(followOptions))
          if (received.push(data) === 2) stop.abort()
        expect(received).toEqual(['number 1', 'number 2'])
        expect(disconnects).toEqual([expect.stringContaining('for 100 ms')])
      },
    )
  })

  test('fails if the first request is rejected', async () => {
    const error = { code: 'events.full', message: '64 programs listen already.', next: 'End one.' }
    await withServer(
      (_, response) => sendJson(response, { error }, 503),
      async (address) => {
        const stop = new AbortController().signal
        const first = followAgent({ url: `http://${address}`, path: '/v1/events', stop }).next()
        await expect(first).rejects.toThrow('64 programs listen already. End one.')
      },
    )
  })

  test('fails instead of retrying if the resume position has been trimmed', async () => {
    const error = { code: 'history.trimmed', message: 'Epoch 2 is forgotten.', next: 'From 9.' }
    let requests = 0
    await withServer(
      (_, response) => {
        if (requests++ > 0) return sendJson(response, { error }, 410)
        response.writeHead(200, { 'content-type': 'text/event-stream' })
        response.write('id: 1\ndata: one\n\n', () => response.destroy())
      },
      async (address) => {
        const stop = new AbortController().signal
        const received: string[] = []
        const disconnects: string[] = []
        const options = {
          stop,
          reconnectDelayMs: 1,
          onDisconnect: (error: Error) => void disconnects.push(error.message),
        }
        const read = async (): Promise<void> => {
          for await (const { data } of followAgent({
            url: `http://${address}`,
            path: '/',
            ...options,
          }))
            received.push(data)
        }
        await expect(read()).rejects.toThrow('Epoch 2 is forgotten. From 9.')
        expect(received).toEqual(['one'])
        expect(disconnects).toHaveLength(1)
      },
    )
  })
})
