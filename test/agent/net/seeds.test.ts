/**
 * Tests seed resolution against a fake DNS resolver with fake timers, and how seeds affect
 * readiness.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { readiness, type Circumstances } from '../../../src/agent/health/readiness.js'
import { SeedLookup } from '../../../src/agent/net/seeds.js'
import { bindSockets, type Bound } from '../../../src/agent/net/sockets.js'
import { Wires } from '../../../src/agent/net/wires.js'

type Names = Record<string, readonly string[] | undefined>

function scene(seeds: readonly string[], names: Names, sendsTo = (_: string) => true) {
  const told: (readonly string[])[] = []
  const rests: unknown[] = []
  const problems: string[] = []
  const asked: string[] = []
  const resolver = {
    addresses: (host: string) => {
      asked.push(host)
      const found = /^[\d.]+$|:/.test(host) ? [host] : names[host]
      return found === undefined
        ? Promise.reject(new Error(`getaddrinfo ENOTFOUND ${host}`))
        : Promise.resolve(found)
    },
    services: (name: string) =>
      Promise.resolve((names[name] ?? []).map((target) => ({ name: target, port: 7000 }))),
  }
  const list = new SeedLookup({
    seeds,
    isSelf: (address) => address === '10.0.0.9:7946',
    sendsTo,
    resolver,
    onAddresses: (addresses, rest) => {
      told.push(addresses)
      rests.push(rest)
    },
    onProblem: (seed, problem) => problems.push(`${seed}: ${problem}`),
  })
  return { list, told, rests, problems, asked }
}

beforeEach(() => {
  jest.useFakeTimers()
})

afterEach(() => {
  jest.useRealTimers()
})

test('numeric seeds are canonicalized and never resolved again', async () => {
  const { list, told } = scene(['10.0.0.1:7946', '[0:0::1]:7946'], {})
  await list.start()
  expect(told).toEqual([['10.0.0.1:7946', '[::1]:7946']])
  expect(jest.getTimerCount()).toBe(0)
})

test('an IPv4 agent uses the IPv6 addresses of a name only if it has no others', async () => {
  const names: Names = {
    both: ['2001:db8::1', '10.0.0.1'],
    own: ['2001:db8::9', '10.0.0.9'],
    six: ['2001:db8::2'],
  }
  const isFour = (address: string): boolean => !address.startsWith('[')
  const { list, told } = scene(['both:7946', 'own:7946', 'six:7946'], names, isFour)
  await list.start()
  list.stop()
  expect(told).toEqual([['10.0.0.1:7946', '[2001:db8::2]:7946']])
})

test("a name resolves to all its addresses except the agent's own, and is refreshed every 30 s", async () => {
  const names: Names = { 'seed.example': ['10.0.0.1', '10.0.0.9', '2001:db8::1'] }
  const { list, told, rests } = scene(['seed.example:7946'], names)
  await list.start()
  expect(told).toEqual([['10.0.0.1:7946', '[2001:db8::1]:7946']])
  expect(rests).toEqual([{ self: true, unresolved: false }])
  names['seed.example'] = ['10.0.0.2']
  await jest.advanceTimersByTimeAsync(29_999)
  expect(told).toHaveLength(1)
  await jest.advanceTimersByTimeAsync(1)
  expect(told[1]).toEqual(['10.0.0.2:7946'])
  list.stop()
  await jest.advanceTimersByTimeAsync(60_000)
  expect(told).toHaveLength(2)
})

test('a socket on all interfaces treats any loopback address with its port as itself', async () => {
  jest.useRealTimers()
  const [everywhere, here] = [await bindSockets('0.0.0.0', 0), await bindSockets('127.0.0.1', 0)]
  const [all, one] = [new Wires(everywhere), new Wires(here)]
  const places = ['127.0.1.1', '127.0.0.1', '192.0.2.1']
  const found = ({ port }: Bound, wires: Wires): boolean[] =>
    places.map((host) => wires.leadsHere(`${host}:${port}`))
  expect([found(everywhere, all), found(here, one)]).toEqual([
    [true, true, false],
    [false, true, false],
  ])
  expect(all.leadsHere(`127.0.1.1:${here.port}`)).toBe(false)
  all.close()
  one.close()
})

test('a socket on one address treats a loopback address as itself only if it came from a name', () => {
  const nothing = { udp: createSocket('udp4'), tcp: createServer(), version: 4 } as const
  const wires = new Wires({ ...nothing, host: '192.0.2.7', port: 7946 })
  const found = ['127.0.1.1:7946', '127.0.1.1:7947', '192.0.2.7:7946', '192.0.2.8:7946'].map(
    (address) => [wires.leadsHere(address, true), wires.leadsHere(address)],
  )
  expect(found).toEqual([
    [true, false],
    [false, false],
    [true, true],
    [false, false],
  ])
  wires.close()
})

test('SRV records give host and port', async () => {
  const { list, told } = scene(['srv:_murmur._udp.example'], {
    '_murmur._udp.example': ['a.example', 'b.example'],
    'a.example': ['10.0.0.1'],
    'b.example': ['10.0.0.2'],
  })
  await list.start()
  expect(told).toEqual([['10.0.0.1:7000', '10.0.0.2:7000']])
  list.stop()
})

test('a failed lookup is retried quickly and reported once a minute', async () => {
  const names: Names = {}
  const { list, told, rests, problems, asked } = scene(['seed.example:7946'], names)
  await list.start()
  await jest.advanceTimersByTimeAsync(59_000)
  expect(problems).toEqual([
    'seed.example:7946: DNS lookup failed (getaddrinfo ENOTFOUND seed.example)',
  ])
  expect(asked.length).toBeGreaterThan(4)
  names['seed.example'] = ['10.0.0.1']
  await jest.advanceTimersByTimeAsync(30_000)
  expect(told.at(-1)).toEqual(['10.0.0.1:7946'])
  expect(list.list()).toEqual([
    {
      seed: 'seed.example:7946',
      addresses: ['10.0.0.1:7946'],
      isSelf: false,
      problem: undefined,
    },
  ])
  expect([rests[0], rests.at(-1)]).toEqual([
    { self: false, unresolved: true },
    { self: false, unresolved: false },
  ])
  list.stop()
})

test('adding seeds during a lookup does not start a second refresh timer', async () => {
  const names: Names = { 'one.example': ['10.0.0.1'], 'two.example': ['10.0.0.2'] }
  const { list, told, asked } = scene(['one.example:7946'], names)
  await Promise.all([list.start(), list.add(['two.example:7946'])])
  expect(told.at(-1)).toEqual(['10.0.0.1:7946', '10.0.0.2:7946'])
  expect(jest.getTimerCount()).toBe(1)
  asked.length = 0
  await jest.advanceTimersByTimeAsync(30_000)
  expect(asked).toEqual(['one.example', 'two.example'])
  list.stop()
  expect(jest.getTimerCount()).toBe(0)
})

test('a seed added to a full list evicts the oldest', async () => {
  const seeds = Array.from({ length: 64 }, (_, i) => `10.0.1.${i}:7946`)
  const { list, told } = scene(seeds, {})
  await list.start()
  await list.add(['10.0.0.2:7946'])
  expect(told.at(-1)).toEqual([...seeds.slice(1), '10.0.0.2:7946'])
})

test('a name that stops resolving keeps its last addresses', async () => {
  const names: Names = { 'seed.example': ['10.0.0.1'] }
  const { list, told } = scene(['seed.example:7946'], names)
  await list.start()
  delete names['seed.example']
  await jest.advanceTimersByTimeAsync(30_000)
  expect(told.at(-1)).toEqual(['10.0.0.1:7946'])
  list.stop()
})

const view: Circumstances['view'] = {
  cluster: 'blue',
  self: '',
  started: true,
  members: [],
  digest: 0,
  differing: [],
  clocks: [],
  health: 0,
  seeds: [
    { address: '10.0.0.1:1', state: 'trying', tries: 3 },
    { address: '10.0.0.2:1', state: 'foreign', tries: 1 },
  ],
  counters: {},
}

const calm: Circumstances = { stopping: false, view, seeds: [], joined: false, banned: undefined }

test('an agent without seeds is ready once it has started', () => {
  expect(readiness(calm).ready).toBe(true)
  expect(readiness({ ...calm, view: { ...view, started: false } }).reasons[0]?.code).toBe(
    'starting',
  )
})

test('an agent that is stopping is not ready', () => {
  expect(readiness({ ...calm, stopping: true }).reasons[0]?.code).toBe('stopping')
})

test('an agent whose only seed is itself is ready', () => {
  const seeds = [{ seed: 'self.example:1', addresses: [], problem: undefined }]
  expect(readiness({ ...calm, seeds }).ready).toBe(true)
})

test('readiness lists each failing seed with its reason until the agent has joined', () => {
  const seeds = [
    { seed: '10.0.0.1:1', addresses: ['10.0.0.1:1'], problem: undefined },
    { seed: 'two.example:1', addresses: ['10.0.0.2:1'], problem: undefined },
    { seed: 'gone.example:1', addresses: [], problem: 'DNS lookup failed (ENOTFOUND)' },
  ]
  expect(readiness({ ...calm, seeds })).toEqual({
    ready: false,
    reasons: [
      { code: 'seed.silent', message: 'Seed 10.0.0.1:1 does not respond (3 tries).' },
      {
        code: 'seed.foreign',
        message: 'Seed two.example:1 at 10.0.0.2:1 does not belong to the cluster blue.',
      },
      {
        code: 'seed.unresolvable',
        message: expect.stringMatching(/gone\.example:1.*ENOTFOUND/),
      },
    ],
  })
  expect(readiness({ ...calm, seeds, joined: true }).ready).toBe(true)
})

test('an unresolvable SRV target does not affect the other targets', async () => {
  const names: Names = {
    '_murmur._udp.example': ['gone.example', 'n2.example'],
    'n2.example': ['10.0.0.2'],
  }
  const { list, told, problems } = scene(['srv:_murmur._udp.example'], names)
  await list.start()
  expect([told, problems]).toEqual([[['10.0.0.2:7000']], []])
  names['n2.example'] = undefined
  await jest.advanceTimersByTimeAsync(30_000)
  expect(problems).toEqual([expect.stringContaining('ENOTFOUND gone.example')])
})

test('a hung DNS lookup does not delay numeric seeds', async () => {
  const told: unknown[] = []
  const list = new SeedLookup({
    seeds: ['seed.example:7946', '10.0.0.9:7946', '10.0.0.1:7946'],
    isSelf: (address) => address === '10.0.0.9:7946',
    sendsTo: () => true,
    resolver: {
      addresses: (host) =>
        host === 'seed.example' ? new Promise(() => undefined) : Promise.resolve([host]),
      services: () => Promise.resolve([]),
    },
    onAddresses: (addresses, rest) => told.push([addresses, rest]),
    onProblem: () => undefined,
  })
  void list.start()
  await jest.advanceTimersByTimeAsync(1000)
  expect(told).toEqual([[['10.0.0.1:7946'], { self: true, unresolved: true }]])
  list.stop()
})
