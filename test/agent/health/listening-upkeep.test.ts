/**
 * Closes an agent's listening sockets from outside. The agent must report that, reopen them, and
 * raise a finding while it cannot.
 */
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import * as v from 'valibot'
import { runAgent } from '../../../src/agent/agent.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { keepListening } from '../../../src/agent/health/listening-upkeep.js'
import type { Agent } from '../../../src/agent/running.js'
import { until } from '../../until.js'

const folder = mkdtempSync(join(tmpdir(), 'murmur-upkeep-'))
const run = join(folder, 'run')
let near: Agent
let far: Agent
let shut: string[] = []
let opened: string[] = []

beforeAll(async () => {
  mkdirSync(run)
  const start = (name: string, api: string, seeds: string[]): Promise<Agent> =>
    runAgent(
      configurationOf({ name, api, seeds, bind: '127.0.0.1:0', dataDir: join(folder, name) }),
    )
  near = await start('near', `unix:${join(run, 'api')}`, [])
  far = await start('far', '127.0.0.1:0', [near.address])
  await far.joined
  for (const agent of [near, far]) {
    agent.on('address.shut', ({ details }) => shut.push(details.address))
    agent.on('address.opened', ({ details }) => opened.push(details.address))
  }
})

afterAll(async () => {
  await Promise.all([near.stop('now'), far.stop('now')])
  rmSync(folder, { recursive: true })
})

function ask({ api }: Agent, path: string): Promise<string> {
  const place = api.startsWith('unix:')
    ? { socketPath: api.slice('unix:'.length) }
    : { host: '127.0.0.1', port: api.split(':')[1] }
  return new Promise((resolve, reject) => {
    request({ ...place, path, agent: false }, (answer) => void text(answer).then(resolve, reject))
      .on('error', reject)
      .end()
  })
}

interface Handle {
  address(): unknown
  close(): void
}

/** Matches listening sockets. Connections are excluded by their `bytesWritten` property. */
function isHandle(value: unknown): value is Handle {
  const isObject = typeof value === 'object' && value !== null
  return isObject && 'address' in value && 'close' in value && !('bytesWritten' in value)
}

const Place = v.looseObject({ port: v.number() })

/**
 * Closes all listening sockets of this process on a port, bypassing the agent. Returns their
 * number.
 */
function closeUnderneath(port: number): number {
  const active: unknown = Reflect.get(process, '_getActiveHandles')
  const all: unknown = typeof active === 'function' ? Reflect.apply(active, process, []) : []
  const found = (Array.isArray(all) ? all : []).filter(isHandle).filter((handle) => {
    try {
      const place = handle.address()
      return v.is(Place, place) && place.port === port
    } catch {
      return false
    }
  })
  for (const handle of found) handle.close()
  return found.length
}

const portOf = (address: string): number => Number(address.split(':').at(-1))
async function received(): Promise<number> {
  const found = /^murmur_datagrams_received_total (\d+)$/m.exec(await ask(far, '/metrics'))
  return Number(found?.[1])
}

test('closed UDP, TCP, API and Unix sockets are reopened', async () => {
  // The first request makes the HTTP server take over from the placeholder socket.
  await Promise.all([ask(near, '/livez'), ask(far, '/livez')])
  expect(closeUnderneath(portOf(far.address))).toBe(2)
  expect(closeUnderneath(portOf(far.api))).toBeGreaterThan(0)
  rmSync(join(run, 'api'))
  await expect(ask(far, '/livez')).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  await expect(ask(near, '/livez')).rejects.toMatchObject({ code: 'ENOENT' })
  await until(() => opened.length === 4)
  const all = [`UDP ${far.address}`, `TCP ${far.address}`, `HTTP ${far.api} (API)`, near.api].sort()
  expect(shut.sort()).toEqual(all)
  expect(opened.sort()).toEqual(all)
  expect(await ask(near, '/livez')).toBe('{"alive":true}')
  const before = await received()
  await until(async () => (await received()) > before)
})

test('a socket that cannot be reopened raises address.shut until it can', async () => {
  shut = []
  opened = []
  const findings = async (): Promise<boolean> =>
    (await ask(far, '/v1/doctor')).includes('"address.shut"')
  renameSync(run, `${run}-away`)
  await until(findings)
  expect(await ask(far, '/v1/doctor')).toContain(`near: No longer listening on ${near.api} (`)
  // The closed address may be the API itself, so the advice points to another host.
  expect(await ask(far, '/v1/doctor')).toContain('`murmur drain --check NODE` on another host')
  mkdirSync(run)
  await until(async () => !(await findings()))
  expect([shut, opened]).toEqual([[near.api], [near.api]])
  expect(await ask(near, '/livez')).toBe('{"alive":true}')
})

test('address.shut also clears if the socket file is restored', async () => {
  const stands = jest.fn(() => true).mockReturnValueOnce(false)
  const post = { address: 'unix:api', stands, open: () => Promise.reject(new Error('taken')) }
  const said: string[] = []
  const say = (what: string) => () => void said.push(what)
  const findings = { tell: say('found'), over: say('over') }
  jest.useFakeTimers()
  const end = keepListening([post], { shut: say('shut'), opened: say('opened'), findings })
  await jest.advanceTimersByTimeAsync(10_000)
  await end()
  jest.useRealTimers()
  expect(said).toEqual(['shut', 'found', 'opened', 'over'])
})
