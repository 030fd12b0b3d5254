/** Clusters in which some hosts are dual-stack and others have only one IP version. */
import { expect, test } from '@jest/globals'
import { isIP } from 'node:net'
import type { FindingReporter } from '../../../src/agent/health/local-findings.ts'
import { AddressFamilyCheck } from '../../../src/agent/health/address-family.ts'
import { EndpointParser } from '../../../src/agent/net/endpoints.ts'
import { chooseAdvertisedAddress } from '../../../src/agent/net/advertised-address.ts'
import type { Finding } from '../../../src/reports/finding.ts'
import type { Identity } from '../../../src/gossip/identity.ts'
import { createTestIdentity } from '../../gossip/fixture.ts'

const ADDRESS_BY_IP_VERSION = { 4: '10.9.0.1:7946', 6: '[fd77::1]:7946' }
/** What the name of a seed resolves to, in the order of the name service. */
const RECORDS: Readonly<Record<string, readonly string[]>> = {
  v4: ['10.9.0.2'],
  v6: ['fd77::2'],
  'v4-first': ['10.9.0.2', 'fd77::2'],
  'v6-first': ['fd77::2', '10.9.0.2'],
  self: ['127.0.1.1'],
}

/** Returns the address that a dual-stack agent with these seeds advertises. */
function chooseAddress(names: readonly string[]): Promise<string> {
  return chooseAdvertisedAddress(
    { host: '::', port: 7946, version: 6 },
    {
      interfaces: [],
      seeds: names.map((name) => `${name}:7946`),
      resolver: { addresses: (name) => Promise.resolve(RECORDS[name] ?? []) },
      findSourceAddress: (host) => Promise.resolve(isIP(host) === 4 ? '10.9.0.1' : 'fd77::1'),
      log: () => undefined,
    },
  )
}

test('a dual-stack agent advertises an IP version that all seeds have, if there is one', async () => {
  const kinds = ['v4', 'v6', 'v4-first', 'v6-first']
  const lists = kinds.flatMap((a) => kinds.flatMap((b) => kinds.map((c) => [a, b, c])))
  for (const seeds of lists.filter((list) => !(list.includes('v4') && list.includes('v6')))) {
    // With dual-stack seeds only, the order of the name service decides.
    const isIPv4 = seeds.includes('v4') || (!seeds.includes('v6') && seeds[0] === 'v4-first')
    expect([seeds, await chooseAddress(seeds)]).toEqual([
      seeds,
      ADDRESS_BY_IP_VERSION[isIPv4 ? 4 : 6],
    ])
  }
})

test('seeds that resolve to loopback or to nothing do not affect the IP version', async () => {
  expect(await chooseAddress(['v6-first', 'self', 'unknown'])).toBe(ADDRESS_BY_IP_VERSION[6])
})

test('an IPv4-only agent reports an IPv6 member with both addresses until it is reachable', () => {
  let current: Finding | undefined
  const findings: FindingReporter = {
    report: (finding) => (current = finding),
    clear: () => (current = undefined),
  }
  const parser = new EndpointParser(4)
  const canSendTo = (address: string): boolean => parser.getEndpoint(address) !== null
  const check = new AddressFamilyCheck({ address: '10.9.0.3:7946', canSendTo, findings })
  const markUp = (member: Identity): void =>
    check.handleEvent({ kind: 'member.up', member, incarnation: 0 })
  const a = createTestIdentity(1)
  const b = createTestIdentity(2)

  markUp({ ...a, address: ADDRESS_BY_IP_VERSION[4] })
  expect(current).toBeUndefined()
  markUp({ ...a, address: ADDRESS_BY_IP_VERSION[6] })
  expect(current).toMatchObject({ code: 'address.family', grave: true })
  for (const value of ['10.9.0.3:7946', ADDRESS_BY_IP_VERSION[6], a.name])
    expect(current?.what).toContain(value)

  markUp({ ...b, address: '[fd77::2]:7946' })
  markUp({ ...a, address: ADDRESS_BY_IP_VERSION[4] })
  expect(current?.what).toContain('[fd77::2]:7946')
  check.handleEvent({ kind: 'member.left', member: b })
  expect(current).toBeUndefined()
})
