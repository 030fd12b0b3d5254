/**
 * Tests address parsing and canonical form for IPv4 and IPv6, and the choice of the advertised
 * address.
 */
import { expect, test } from '@jest/globals'
import {
  formatPeerAddress,
  canonicalAddress,
  EndpointParser,
  lookupNumeric,
} from '../../../src/agent/net/endpoints.ts'
import {
  chooseAdvertisedAddress,
  findSourceAddress,
  listAlternativeHosts,
} from '../../../src/agent/net/advertised-address.ts'
import { systemResolver } from '../../../src/agent/net/seeds.ts'

test.each([
  ['::1', 7946, '[::1]:7946'],
  ['0:0:0:0:0:0:0:1', 7946, '[::1]:7946'],
  ['FE80::A', 1, '[fe80::a]:1'],
  ['::ffff:10.0.0.1', 1, '10.0.0.1:1'],
  ['10.0.0.1', 1, '10.0.0.1:1'],
])('host %s with port %i has the canonical form %s', (host, port, canonical) => {
  expect(canonicalAddress(host, port)).toBe(canonical)
})

test('an IPv4-mapped sender address is converted to IPv4', () => {
  expect(formatPeerAddress('::ffff:127.0.0.1', 9)).toBe('127.0.0.1:9')
})

test('an IPv6 socket reaches IPv4 by a mapped address, and an IPv4 socket cannot reach IPv6', () => {
  expect(new EndpointParser(6).getEndpoint('10.0.0.1:5')).toEqual({
    host: '::ffff:10.0.0.1',
    port: 5,
  })
  expect(new EndpointParser(4).getEndpoint('[::1]:5')).toBeNull()
})

test.each(['', 'name:1', '10.0.0.1:0', '10.0.0.1:99999', 'junk'])(
  '%j is not a valid endpoint',
  (address) => {
    expect(new EndpointParser(4).getEndpoint(address)).toBeNull()
  },
)

test('lookupNumeric calls back synchronously', () => {
  const results: unknown[] = []
  lookupNumeric('::1', {}, (...result) => results.push(result))
  expect(results).toEqual([[null, '::1', 6]])
})

const INTERFACES = [
  { name: 'lo', address: '127.0.0.1', family: 'IPv4', internal: true },
  { name: 'docker0', address: '172.17.0.1', family: 'IPv4', internal: false },
  { name: 'eth0', address: 'fe80::1', family: 'IPv6', internal: false },
  { name: 'eth0', address: '10.1.2.3', family: 'IPv4', internal: false },
  { name: 'eth0', address: '2001:db8::5', family: 'IPv6', internal: false },
]

test('a wildcard bind is advertised as an address that other hosts can use', async () => {
  const warnings: string[] = []
  const chooseAddress = (host: string, version: 4 | 6, interfaces = INTERFACES): Promise<string> =>
    chooseAdvertisedAddress(
      { host, port: 7, version },
      {
        interfaces,
        seeds: [],
        resolver: systemResolver,
        log: (text) => warnings.push(String(text)),
      },
    )
  expect(await chooseAddress('::', 6)).toBe('[2001:db8::5]:7')
  expect(await chooseAddress('0.0.0.0', 4, [])).toBe('127.0.0.1:7')
  expect(await chooseAddress('10.9.9.9', 4)).toBe('10.9.9.9:7')
  expect(warnings).toEqual([])
  expect(await chooseAddress('0.0.0.0', 4)).toBe('10.1.2.3:7')
  expect(warnings).toEqual([
    expect.stringMatching(/172\.17\.0\.1, 10\.1\.2\.3.* 10\.1\.2\.3; .*--advertise/),
  ])
})

test('the advertised address is the one that routes to the seeds', async () => {
  const warnings: string[] = []
  const resolver = {
    addresses: (host: string) =>
      host === 'seed' ? Promise.resolve(['10.7.0.9']) : Promise.reject(new Error('ENOTFOUND')),
  }
  const findFakeSource = (host: string): Promise<string | undefined> =>
    Promise.resolve(host === '10.7.0.9' ? '10.7.0.1' : undefined)
  const environment = {
    interfaces: INTERFACES,
    resolver,
    findSourceAddress: findFakeSource,
    log: (text: unknown) => warnings.push(String(text)),
  }
  const bound = { host: '0.0.0.0', port: 7, version: 4 } as const
  expect(
    await chooseAdvertisedAddress(bound, { ...environment, seeds: ['lost:1', 'seed:7946'] }),
  ).toBe('10.7.0.1:7')
  expect(warnings).toEqual([])
  // A seed on loopback gives no usable source address.
  expect(await findSourceAddress('127.0.0.1', 7946)).toBe('127.0.0.1')
  const local = {
    ...environment,
    findSourceAddress,
    resolver: { addresses: () => Promise.resolve(['127.0.0.1']) },
  }
  expect(await chooseAdvertisedAddress(bound, { ...local, seeds: ['me:7946'] })).toBe('10.1.2.3:7')
})

test('an IPv4 socket is never advertised with an IPv6 address', async () => {
  const environment = {
    interfaces: INTERFACES,
    seeds: ['seed:7946'],
    resolver: { addresses: () => Promise.resolve(['2001:db8::9', '10.1.2.9']) },
    findSourceAddress: (host: string) =>
      Promise.resolve(host.includes(':') ? '2001:db8::5' : '10.1.2.3'),
    log: () => undefined,
  }
  expect(await chooseAdvertisedAddress({ host: '::', port: 7, version: 6 }, environment)).toBe(
    '[2001:db8::5]:7',
  )
  const bound = { host: '0.0.0.0', port: 7, version: 4 } as const
  expect(await chooseAdvertisedAddress(bound, environment)).toBe('10.1.2.3:7')
  const interfaces = INTERFACES.filter(({ family }) => family === 'IPv6')
  expect(await chooseAdvertisedAddress(bound, { ...environment, interfaces, seeds: [] })).toBe(
    '127.0.0.1:7',
  )
})

test.each([
  ['0.0.0.0:7946', '', ['192.168.56.11']],
  ['0.0.0.0:7946', '10.0.2.15:7946', []],
  ['10.0.2.15:7946', '', []],
])(
  'with bind %s and advertise "%s", the other usable addresses are %j',
  (bind, advertise, hosts) => {
    const cards = Object.entries({
      lo: '127.0.0.1',
      eth0: '10.0.2.15',
      eth1: '192.168.56.11',
      eth2: '169.254.0.9',
      eth3: 'fd00::1',
      docker0: '172.17.0.1',
    }).map(([name, address]) => ({ name, address, family: '', internal: name === 'lo' }))
    expect(listAlternativeHosts({ bind, advertise }, '10.0.2.15:7946', cards)).toEqual(hosts)
  },
)
