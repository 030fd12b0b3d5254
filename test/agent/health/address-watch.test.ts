import { expect, test } from '@jest/globals'
import { AddressWatch, CONFIRMING_CHECKS } from '../../../src/agent/health/address-watch.js'
import { captureSubnet } from '../../../src/agent/net/advertised-address.js'
import { preferLastingAddress } from '../../../src/agent/net/lasting-address.js'
import type { Finding } from '../../../src/reports/finding.js'

interface Surroundings {
  readonly assigned: readonly string[]
  /** The host that a restart would advertise. */
  readonly chosen?: string
  readonly named?: readonly string[]
  readonly isAlone?: boolean
  /** The source address of the route to the seeds. */
  readonly routed?: string | undefined
}

const OLD = '10.0.0.3'
const NEW = '10.0.0.33'
const PUBLIC = '203.0.113.5'
const BRIDGE = '172.17.0.1'
const LOOPBACK = '127.0.0.1'

function createWatch(host: string) {
  let now: Surroundings = { assigned: [] }
  const findings = new Map<string, Finding>()
  const losses: (string | undefined)[] = []
  const watch = new AddressWatch({
    address: `${host}:7946`,
    isAssigned: (each) => Promise.resolve([LOOPBACK, ...now.assigned].includes(each)),
    isInSubnet: (each) => each.split('.')[0] === host.split('.')[0],
    isVirtual: host === BRIDGE,
    findRouteSource: () => Promise.resolve(now.routed),
    lookUpName: () => Promise.resolve(now.named),
    chooseAgain: () => Promise.resolve(now.chosen && `${now.chosen}:7946`),
    hasRemotePeers: () => now.isAlone !== true,
    findings: {
      report: (finding) => void findings.set(finding.code, finding),
      clear: (code) => void findings.delete(code),
    },
    onLost: (replacement) => losses.push(replacement),
  })
  const run = async (surroundings: Surroundings, checks: number): Promise<void> => {
    now = surroundings
    for (let check = 0; check < checks; check++) await watch.check()
  }
  return { run, findings, losses }
}

const MOVES = [`${NEW}:7946`]
const IS_REPORTED = [undefined]
const STAYS: readonly string[] = []
const AT_OLD = { assigned: [OLD], chosen: OLD }
const OFFLINE = { assigned: [], chosen: LOOPBACK }

test.each<[string, string, Surroundings, readonly (string | undefined)[]]>([
  [
    'moves to the address that DHCP has given its host',
    OLD,
    { assigned: [NEW], chosen: NEW },
    MOVES,
  ],
  [
    'leaves loopback once its host has an address',
    LOOPBACK,
    { assigned: [NEW], chosen: NEW },
    MOVES,
  ],
  ['follows its name behind NAT', PUBLIC, { assigned: [OLD], chosen: NEW, named: [NEW] }, MOVES],
  ['reports the loss of the network', OLD, OFFLINE, IS_REPORTED],
  ['reports loopback while it has remote peers', LOOPBACK, OFFLINE, IS_REPORTED],
  ['does not move to another network', OLD, { assigned: [PUBLIC], chosen: PUBLIC }, IS_REPORTED],
  ['reports the loss of a fixed address', OLD, { assigned: [NEW], chosen: OLD }, IS_REPORTED],
  [
    'does not follow its name to another host',
    OLD,
    { assigned: [], chosen: NEW, named: [NEW] },
    IS_REPORTED,
  ],
  ['keeps a working address if another appears', OLD, { assigned: [OLD, NEW], chosen: NEW }, STAYS],
  ['keeps an address behind NAT, also without DNS', PUBLIC, { assigned: [NEW] }, STAYS],
  [
    'keeps one of several addresses of its name',
    PUBLIC,
    { assigned: [], chosen: NEW, named: [NEW, PUBLIC] },
    STAYS,
  ],
  ['stays on loopback without remote peers', LOOPBACK, { ...OFFLINE, isAlone: true }, STAYS],
])('an agent %s', async (_, host, surroundings, expected) => {
  const { run, findings, losses } = createWatch(host)
  await run(host === LOOPBACK ? OFFLINE : AT_OLD, 1)
  await run(surroundings, 10 * CONFIRMING_CHECKS)
  expect(losses).toEqual(expected)
  expect([...findings.keys()]).toEqual(expected.map(() => 'address.lost'))
})

test.each<[string, string | undefined, string | undefined, readonly string[]]>([
  ['gives way once the route to the seeds uses another', undefined, NEW, MOVES],
  ['stays without a route to any seed', undefined, undefined, STAYS],
  ['stays if the route to the seeds has ever used it', BRIDGE, NEW, STAYS],
])('the address of a container bridge %s', async (_, before, after, expected) => {
  const { run, losses } = createWatch(BRIDGE)
  await run({ assigned: [BRIDGE], chosen: BRIDGE, routed: before }, 1)
  await run({ assigned: [BRIDGE, NEW], chosen: NEW, routed: after }, 10 * CONFIRMING_CHECKS)
  expect(losses).toEqual(expected)
})

test('short losses of the address move nothing, however many there are', async () => {
  const { run, losses } = createWatch(OLD)
  for (let outage = 0; outage < 100; outage++) {
    await run(AT_OLD, 1)
    await run({ assigned: [NEW], chosen: NEW }, CONFIRMING_CHECKS - 1)
  }
  expect(losses).toEqual([])
})

test('the finding ends when the address returns', async () => {
  const { run, findings } = createWatch(OLD)
  await run(AT_OLD, 1)
  await run(OFFLINE, CONFIRMING_CHECKS)
  expect(findings.size).toBe(1)
  await run(AT_OLD, 1)
  expect(findings.size).toBe(0)
})

test('the subnet of a local address is that of its interface', () => {
  expect(['127.0.0.9', NEW, '::1'].map(captureSubnet(LOOPBACK))).toEqual([true, false, false])
})

test('a temporary IPv6 address gives way to a stable one of the same network', () => {
  const table = [
    'fd000000000000010000000000000009 02 40 00 80     eth0',
    'fd000000000000000000000000000aaa 02 40 00 01     eth0',
    'fd000000000000000000000000000003 02 40 00 00     eth0',
    'fd000000000000020000000000000bbb 02 40 00 01     eth0',
  ].join('\n')
  expect(preferLastingAddress('[fd00::aaa]:7', 7, table)).toBe('[fd00::3]:7')
  for (const address of ['[fd00:0:0:1::9]:7', '[fd00:0:0:2::bbb]:7', '10.0.0.3:7'])
    expect(preferLastingAddress(address, 7, table)).toBe(address)
})
