/** Tests `murmur services` and `murmur service` against a stub agent. */
import { expect, test } from '@jest/globals'
import type { ServerResponse } from 'node:http'
import { runCli } from '../../src/cli/run.js'
import { until } from '../until.js'
import { FakeWorld, id, json, withServer } from './fake-world.js'

const web = {
  ...{ id: 'web:80', name: 'web', address: '10.0.0.1:80', tags: [], texts: {}, state: 'up' },
  ...{ words: '', node: 'n1', hostId: id('1'), dc: 'dc1', rack: 'r1' },
}

test.each(['add', 'drain', 'resume', 'remove'])('service %s --json prints JSON', (deed) =>
  withServer(
    (_, response) => void response.writeHead(204).end(),
    async (api) => {
      const world = new FakeWorld()
      expect(await runCli(['service', deed, 'web:80', '--json', '--api', api], world)).toBe(0)
      expect(JSON.parse(world.out.text)).toEqual({ id: 'web:80' })
    },
  ),
)

test('services --watch reports a service that fails right after the initial listing', () => {
  const ears: ServerResponse[] = []
  const tell = (ear: ServerResponse, event: string, service: string): void => {
    const data = { time: '2026-03-01T12:00:00.000Z', event, service }
    ear.write(`id: 1-1\ndata: ${JSON.stringify(data)}\n\n`)
  }
  return withServer(
    ({ url = '' }, response) => {
      if (url.startsWith('/v1/events')) {
        response.writeHead(200).write('id: 1-0\n\n')
        return void ears.push(response)
      }
      json(response, { services: [web] })
      for (const ear of ears) tell(ear, 'service.down', 'web')
    },
    async (api) => {
      const world = new FakeWorld()
      const over = runCli(['services', '--watch', '--api', api], world)
      await until(() => ears.length > 0 && world.out.text.includes('10.0.0.1:80'), 'the list')
      for (const ear of ears) tell(ear, 'service.up', 'db')
      await until(() => world.out.text.includes('service db'), 'a later event')
      world.interrupt()
      expect(await over).toBe(0)
      expect(world.out.text).toMatch(/\nweb +up .*\n.*service\.down +service web\n/)
    },
  )
})
