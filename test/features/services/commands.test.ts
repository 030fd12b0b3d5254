/** Tests `murmur services` and `murmur service` against a stub agent. */
import { expect, test } from '@jest/globals'
import type { ServerResponse } from 'node:http'
import { runCli } from '../../../src/cli/run.ts'
import { until } from '../../harness/until.ts'
import { FakeContext, makeHostId, sendJson, withServer } from '../../cli/fake-context.ts'

const web = {
  ...{ id: 'web:80', name: 'web', address: '10.0.0.1:80', tags: [], texts: {}, state: 'up' },
  ...{ words: '', node: 'n1', hostId: makeHostId('1'), dc: 'dc1', rack: 'r1' },
}

test.each(['add', 'drain', 'resume', 'remove'])('service %s --json prints JSON', (subcommand) =>
  withServer(
    (_, response) => void response.writeHead(204).end(),
    async (api) => {
      const context = new FakeContext()
      expect(await runCli(['service', subcommand, 'web:80', '--json', '--api', api], context)).toBe(
        0,
      )
      expect(JSON.parse(context.out.text)).toEqual({ id: 'web:80' })
    },
  ),
)

test('services --watch reports a service that fails right after the initial listing', () => {
  const eventStreams: ServerResponse[] = []
  const sendEvent = (stream: ServerResponse, event: string, service: string): void => {
    const data = { time: '2026-03-01T12:00:00.000Z', event, service }
    stream.write(`id: 1-1\ndata: ${JSON.stringify(data)}\n\n`)
  }
  return withServer(
    ({ url = '' }, response) => {
      if (url.startsWith('/v1/events')) {
        response.writeHead(200).write('id: 1-0\n\n')
        return void eventStreams.push(response)
      }
      sendJson(response, { services: [web] })
      for (const stream of eventStreams) sendEvent(stream, 'service.down', 'web')
    },
    async (api) => {
      const context = new FakeContext()
      const exitCode = runCli(['services', '--watch', '--api', api], context)
      await until(
        () => eventStreams.length > 0 && context.out.text.includes('10.0.0.1:80'),
        'the list',
      )
      for (const stream of eventStreams) sendEvent(stream, 'service.up', 'db')
      await until(() => context.out.text.includes('service db'), 'a later event')
      context.interrupt()
      expect(await exitCode).toBe(0)
      expect(context.out.text).toMatch(/\nweb +up .*\n.*service\.down +service web\n/)
    },
  )
})

test('services --watch lists once the agent has synchronized, which no event announces', () => {
  let events: ServerResponse | undefined
  return withServer(
    ({ url = '' }, response) => {
      if (url.startsWith('/v1/events')) return void (events = response).write('id: 1-0\n\n')
      if (events === undefined) return sendJson(response, { services: [web] })
      const error = { code: 'agent.unsynchronized', message: 'Not yet.', next: 'Try again.' }
      response.writeHead(503).end(JSON.stringify({ error }))
      events = undefined
    },
    async (api) => {
      const context = new FakeContext()
      let hasEnded = false
      const exitCode = runCli(['services', '--watch', '--api', api], context)
      void exitCode.finally(() => (hasEnded = true))
      await until(() => hasEnded || context.out.text.includes(web.address))
      context.interrupt()
      expect([await exitCode, context.out.text]).toEqual([0, expect.stringContaining(web.address)])
    },
  )
})
