/**
 * Tests seed resolution against a fake DNS resolver with fake timers, and how seeds affect
 * readiness.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import type { GossipView } from '../../../src/gossip/view.ts'
import { listSeedProblems } from '../../../src/agent/health/readiness.ts'
import { SeedLookup } from '../../../src/agent/net/seeds.ts'
import { bindSockets, type BoundSockets } from '../../../src/agent/net/sockets.ts'
import { AgentTransport } from '../../../src/agent/net/transport.ts'
import { createTestScope } from '../test-scope.ts'

type DnsRecords = Record<string, readonly string[] | undefined>

function createSeedLookup(
  seeds: readonly string[],
  records: DnsRecords,
  canSendTo = (_: string) => true,
) {
  const addressLists: (readonly string[])[] = []
  const statuses: unknown[] = []
  const problems: string[] = []
  const queriedHosts: string[] = []
  const resolver = {
    addresses: (host: string) => {
      queriedHosts.push(host)
      const found = /^[\d.]+$|:/.test(host) ? [host] : records[host]
      return found === undefined
        ? Promise.reject(new Error(`getaddrinfo ENOTFOUND ${host}`))
        : Promise.resolve(found)
    },
    services: (name: string) =>
      Promise.resolve((records[name] ?? []).map((target) => ({ name: target, port: 7000 }))),
  }
  const lookup = new SeedLookup(createTestScope(), {
    seeds,
    isSelf: (address) => address === '10.0.0.9:7946',
    canSendTo,
    resolver,
    onAddresses: (addresses, status) => {
      addressLists.push(addresses)
      statuses.push(status)
    },
    onProblem: (seed, problem) => problems.push(`${seed}: ${problem}`),
  })
  return { lookup, addressLists, statuses, problems, queriedHosts }
}

beforeEach(() => {
  jest.useFakeTimers()
})

afterEach(() => {
  jest.useRealTimers()
})

test('numeric seeds are canonicalized and never resolved again', async () => {
  const { lookup, addressLists } = createSeedLookup(['10.0.0.1:7946', '[0:0::1]:7946'], {})
  await lookup.start()
  expect(addressLists).toEqual([['10.0.0.1:7946', '[::1]:7946']])
  expect(jest.getTimerCount()).toBe(0)
})

test('an IPv4 agent uses the IPv6 addresses of a name only if it has no others', async () => {
  const records: DnsRecords = {
    both: ['2001:db8::1', '10.0.0.1'],
    own: ['2001:db8::9', '10.0.0.9'],
    six: ['2001:db8::2'],
  }
  const isIPv4 = (address: string): boolean => !address.startsWith('[')
  const { lookup, addressLists } = createSeedLookup(
    ['both:7946', 'own:7946', 'six:7946'],
    records,
    isIPv4,
  )
  await lookup.start()
  lookup.stop()
  expect(addressLists).toEqual([['10.0.0.1:7946', '[2001:db8::2]:7946']])
})

test("a name resolves to all its addresses except the agent's own, and is refreshed every 30 s", async () => {
  const records: DnsRecords = { 'seed.example': ['10.0.0.1', '10.0.0.9', '2001:db8::1'] }
  const { lookup, addressLists, statuses } = createSeedLookup(['seed.example:7946'], records)
  await lookup.start()
  expect(addressLists).toEqual([['10.0.0.1:7946', '[2001:db8::1]:7946']])
  expect(statuses).toEqual([{ pooled: addressLists[0], self: true, unresolved: false }])
  records['seed.example'] = ['10.0.0.2']
  await jest.advanceTimersByTimeAsync(29_999)
  expect(addressLists).toHaveLength(1)
  await jest.advanceTimersByTimeAsync(1)
  expect(addressLists[1]).toEqual(['10.0.0.2:7946'])
  lookup.stop()
  await jest.advanceTimersByTimeAsync(60_000)
  expect(addressLists).toHaveLength(2)
})

test('a socket on all interfaces treats any loopback address with its port as itself', async () => {
  jest.useRealTimers()
  const wildcardSockets = await bindSockets('0.0.0.0', 0)
  const loopbackSockets = await bindSockets('127.0.0.1', 0)
  const wildcard = new AgentTransport(wildcardSockets)
  const loopback = new AgentTransport(loopbackSockets)
  const hosts = ['127.0.1.1', '127.0.0.1', '192.0.2.1']
  const checkHosts = ({ port }: BoundSockets, transport: AgentTransport): boolean[] =>
    hosts.map((host) => transport.isOwnAddress(`${host}:${port}`))
  expect([checkHosts(wildcardSockets, wildcard), checkHosts(loopbackSockets, loopback)]).toEqual([
    [true, true, false],
    [false, true, false],
  ])
  expect(wildcard.isOwnAddress(`127.0.1.1:${loopbackSockets.port}`)).toBe(false)
  wildcard.close()
  loopback.close()
})

test('a socket on one address treats a loopback address as itself only if it came from a name', () => {
  const unboundSockets = { udp: createSocket('udp4'), tcp: createServer(), version: 4 } as const
  const transport = new AgentTransport({ ...unboundSockets, host: '192.0.2.7', port: 7946 })
  const results = ['127.0.1.1:7946', '127.0.1.1:7947', '192.0.2.7:7946', '192.0.2.8:7946'].map(
    (address) => [transport.isOwnAddress(address, true), transport.isOwnAddress(address)],
  )
  expect(results).toEqual([
    [true, false],
    [false, false],
    [true, true],
    [false, false],
  ])
  transport.close()
})

test('SRV records give host and port', async () => {
  const { lookup, addressLists } = createSeedLookup(['srv:_murmur._udp.example'], {
    '_murmur._udp.example': ['a.example', 'b.example'],
    'a.example': ['10.0.0.1'],
    'b.example': ['10.0.0.2'],
  })
  await lookup.start()
  expect(addressLists).toEqual([['10.0.0.1:7000', '10.0.0.2:7000']])
  lookup.stop()
})

test('a failed lookup is retried quickly and reported once a minute', async () => {
  const records: DnsRecords = {}
  const { lookup, addressLists, statuses, problems, queriedHosts } = createSeedLookup(
    ['seed.example:7946'],
    records,
  )
  await lookup.start()
  await jest.advanceTimersByTimeAsync(59_000)
  expect(problems).toEqual([
    'seed.example:7946: DNS lookup failed (getaddrinfo ENOTFOUND seed.example)',
  ])
  expect(queriedHosts.length).toBeGreaterThan(4)
  records['seed.example'] = ['10.0.0.1']
  await jest.advanceTimersByTimeAsync(30_000)
  expect(addressLists.at(-1)).toEqual(['10.0.0.1:7946'])
  expect(lookup.list()).toEqual([
    {
      seed: 'seed.example:7946',
      addresses: ['10.0.0.1:7946'],
      isSelf: false,
      problem: undefined,
    },
  ])
  expect([statuses[0], statuses.at(-1)]).toEqual([
    { pooled: [], self: false, unresolved: true },
    { pooled: [], self: false, unresolved: false },
  ])
  lookup.stop()
})

test('adding seeds during a lookup does not start a second refresh timer', async () => {
  const records: DnsRecords = { 'one.example': ['10.0.0.1'], 'two.example': ['10.0.0.2'] }
  const { lookup, addressLists, queriedHosts } = createSeedLookup(['one.example:7946'], records)
  await Promise.all([lookup.start(), lookup.add(['two.example:7946'])])
  expect(addressLists.at(-1)).toEqual(['10.0.0.1:7946', '10.0.0.2:7946'])
  expect(jest.getTimerCount()).toBe(1)
  queriedHosts.length = 0
  await jest.advanceTimersByTimeAsync(30_000)
  expect(queriedHosts).toEqual(['one.example', 'two.example'])
  lookup.stop()
  expect(jest.getTimerCount()).toBe(0)
})

test('a seed added to a full list evicts the oldest', async () => {
  const seeds = Array.from({ length: 64 }, (_, i) => `10.0.1.${i}:7946`)
  const { lookup, addressLists } = createSeedLookup(seeds, {})
  await lookup.start()
  await lookup.add(['10.0.0.2:7946'])
  expect(addressLists.at(-1)).toEqual([...seeds.slice(1), '10.0.0.2:7946'])
})

test('a name that stops resolving keeps its last addresses', async () => {
  const records: DnsRecords = { 'seed.example': ['10.0.0.1'] }
  const { lookup, addressLists } = createSeedLookup(['seed.example:7946'], records)
  await lookup.start()
  delete records['seed.example']
  await jest.advanceTimersByTimeAsync(30_000)
  expect(addressLists.at(-1)).toEqual(['10.0.0.1:7946'])
  lookup.stop()
})

const view: GossipView = {
  cluster: 'blue',
  self: '',
  started: true,
  members: [],
  digest: 0,
  differing: [],
  clocks: [],
  health: 0,
  phiThreshold: 8,
  seeds: [
    { address: '10.0.0.1:1', state: 'trying', tries: 3 },
    { address: '10.0.0.2:1', state: 'foreign', tries: 1 },
  ],
  counters: {},
}

test('a seed that is the agent itself is no problem', () => {
  const seeds = [{ seed: 'self.example:1', addresses: [], problem: undefined }]
  expect(listSeedProblems(seeds, view)).toEqual([])
})

test('each failing seed is listed with its reason', () => {
  const seeds = [
    { seed: '10.0.0.1:1', addresses: ['10.0.0.1:1'], problem: undefined },
    { seed: 'two.example:1', addresses: ['10.0.0.2:1'], problem: undefined },
    { seed: 'gone.example:1', addresses: [], problem: 'DNS lookup failed (ENOTFOUND)' },
  ]
  expect(listSeedProblems(seeds, view)).toEqual([
    { code: 'seed.silent', message: 'Seed 10.0.0.1:1 does not respond (3 tries).' },
    {
      code: 'seed.foreign',
      message: 'Seed two.example:1 at 10.0.0.2:1 does not belong to the cluster blue.',
    },
    {
      code: 'seed.unresolvable',
      message: expect.stringMatching(/gone\.example:1.*ENOTFOUND/),
    },
  ])
})

test('an unresolvable SRV target does not affect the other targets', async () => {
  const records: DnsRecords = {
    '_murmur._udp.example': ['gone.example', 'n2.example'],
    'n2.example': ['10.0.0.2'],
  }
  const { lookup, addressLists, problems } = createSeedLookup(['srv:_murmur._udp.example'], records)
  await lookup.start()
  expect([addressLists, problems]).toEqual([[['10.0.0.2:7000']], []])
  records['n2.example'] = undefined
  await jest.advanceTimersByTimeAsync(30_000)
  expect(problems).toEqual([expect.stringContaining('ENOTFOUND gone.example')])
})

test('a hung DNS lookup does not delay numeric seeds', async () => {
  const addressLists: unknown[] = []
  const lookup = new SeedLookup(createTestScope(), {
    seeds: ['seed.example:7946', '10.0.0.9:7946', '10.0.0.1:7946'],
    isSelf: (address) => address === '10.0.0.9:7946',
    canSendTo: () => true,
    resolver: {
      addresses: (host) =>
        host === 'seed.example' ? new Promise(() => undefined) : Promise.resolve([host]),
      services: () => Promise.resolve([]),
    },
    onAddresses: (addresses, status) => addressLists.push([addresses, status]),
    onProblem: () => undefined,
  })
  void lookup.start()
  await jest.advanceTimersByTimeAsync(1000)
  expect(addressLists).toEqual([[['10.0.0.1:7946'], { pooled: [], self: true, unresolved: true }]])
  lookup.stop()
})
