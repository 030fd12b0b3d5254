import { expect, test } from '@jest/globals'
import { CONFIRMING_CHECKS, SETTLING_CHECKS } from '../../../src/agent/health/address-watch.ts'
import { captureSubnet } from '../../../src/agent/net/advertised-address.ts'
import { preferLastingAddress } from '../../../src/agent/net/lasting-address.ts'
import {
  ANY,
  BRIDGE,
  LOOPBACK,
  MANAGEMENT,
  NAME,
  NEW,
  OLD,
  OTHER_PUBLIC,
  PUBLIC,
  WatchedHost,
  type Conditions,
  type Setup,
} from './watched-host.ts'

const CHOOSING: Setup = { bind: ANY }
const NAMED: Setup = { bind: ANY, advertise: NAME }
const AT_OLD: Conditions = { assigned: [OLD], routed: OLD }
const AT_NEW: Conditions = { assigned: [NEW], routed: NEW }
const OFFLINE: Conditions = { assigned: [] }
const named = (...hosts: string[]): Conditions => ({ ...AT_OLD, named: hosts })
const LOST = 'address.lost'

/** Each row ends with the addresses that the agent moves to, and the finding that remains. */
test.each<[string, Setup, readonly Conditions[], readonly string[]]>([
  ['moves to the address that DHCP has given its host', CHOOSING, [AT_OLD, AT_NEW], [NEW]],
  [
    'moves although any address can be bound',
    { ...CHOOSING, bindsAnything: true },
    [AT_OLD, AT_NEW],
    [NEW],
  ],
  [
    'returns to an address that is back',
    CHOOSING,
    [AT_OLD, AT_NEW, { assigned: [OLD, NEW] }, { assigned: [NEW, OLD] }],
    [NEW, OLD],
  ],
  ['leaves loopback once its host has an address', CHOOSING, [OFFLINE, AT_NEW], [NEW]],
  [
    'leaves the network that came up first for that of its seeds',
    CHOOSING,
    [OFFLINE, { assigned: [MANAGEMENT] }, { assigned: [MANAGEMENT, OLD], routed: OLD }],
    [MANAGEMENT, OLD],
  ],
  [
    'keeps the address to which it has moved when its route ends',
    CHOOSING,
    [OFFLINE, AT_OLD, { assigned: [MANAGEMENT, OLD], routed: MANAGEMENT }],
    [OLD],
  ],
  ['reports the loss of the network', CHOOSING, [AT_OLD, OFFLINE], [LOST]],
  ['recovers when the address returns', CHOOSING, [AT_OLD, OFFLINE, AT_OLD], []],
  ['reports loopback while it has remote peers', CHOOSING, [OFFLINE], [LOST]],
  [
    'does not move to another network',
    CHOOSING,
    [AT_OLD, { assigned: [MANAGEMENT], routed: MANAGEMENT }],
    [LOST],
  ],
  ['reports the loss of a fixed address', { bind: OLD }, [AT_OLD, AT_NEW], [LOST]],
  [
    'keeps a working address if another appears',
    CHOOSING,
    [AT_OLD, { ...AT_NEW, assigned: [NEW, OLD] }],
    [],
  ],
  [
    'keeps the address of an unplugged interface',
    CHOOSING,
    [AT_OLD, { ...AT_NEW, unplugged: [OLD] }],
    [],
  ],
  ['stays on loopback without remote peers', { ...CHOOSING, isAlone: true }, [OFFLINE, AT_OLD], []],
  [
    'leaves a bridge once the route to the seeds uses another address',
    CHOOSING,
    [{ assigned: [BRIDGE] }, { ...AT_NEW, assigned: [BRIDGE, NEW] }],
    [NEW],
  ],
  [
    'stays on a bridge without a route to any seed',
    CHOOSING,
    [{ assigned: [BRIDGE] }, { assigned: [BRIDGE, NEW] }],
    [],
  ],
  [
    'stays on a bridge that the route to the seeds has ever used',
    CHOOSING,
    [
      { assigned: [BRIDGE], routed: BRIDGE },
      { ...AT_NEW, assigned: [BRIDGE, NEW] },
    ],
    [],
  ],
  ['follows its name behind NAT', NAMED, [named(PUBLIC), named(OTHER_PUBLIC)], [OTHER_PUBLIC]],
  [
    'returns to its NAT after a DNS outage',
    NAMED,
    [named(PUBLIC), named(OLD), named(PUBLIC)],
    [OLD, PUBLIC],
  ],
  ['keeps an address behind NAT, also without DNS', NAMED, [named(PUBLIC), named()], []],
  [
    'ignores answers that it cannot use',
    NAMED,
    [named(PUBLIC), named(LOOPBACK, ANY, 'fd00::3')],
    [],
  ],
  [
    'keeps one of several addresses of its name',
    NAMED,
    [named(PUBLIC), named(OTHER_PUBLIC, PUBLIC)],
    [],
  ],
  ['keeps its own address if its name moves to another host', NAMED, [named(OLD), named(NEW)], []],
  [
    'does not follow its name to another host',
    NAMED,
    [named(OLD), { ...OFFLINE, named: [NEW] }],
    [LOST],
  ],
  [
    'follows its name to another address of its host',
    NAMED,
    [named(OLD), { assigned: [OLD, NEW], named: [NEW] }],
    [NEW],
  ],
  [
    'does not follow its name to another host, where it cannot listen',
    { ...NAMED, bind: NAME },
    [named(OLD), { ...OFFLINE, named: [NEW] }],
    [LOST],
  ],
  [
    'that cannot restart reports a new address of its name',
    { ...NAMED, isEmbedded: true },
    [named(PUBLIC), named(OTHER_PUBLIC)],
    [LOST],
  ],
])('an agent %s', async (_, setup, sequence, expected) => {
  const agent = await WatchedHost.start(setup, sequence[0] ?? OFFLINE)
  for (const conditions of sequence) await agent.run(conditions, 4 * CONFIRMING_CHECKS)
  expect([...agent.moves, ...agent.findings.keys()]).toEqual(expected)
})

test('short losses of the address move nothing, however many there are', async () => {
  const agent = await WatchedHost.start(CHOOSING, AT_OLD)
  for (let outage = 0; outage < 100; outage++) {
    await agent.run(AT_OLD, 1)
    await agent.run(AT_NEW, CONFIRMING_CHECKS - 1)
  }
  expect([agent.moves, agent.reports]).toEqual([[], 0])
})

test('a sole agent is healthy on another network until it has a remote peer', async () => {
  const elsewhere = { assigned: [MANAGEMENT] }
  const agent = await WatchedHost.start({ ...CHOOSING, isAlone: true }, AT_OLD)
  await agent.run(elsewhere, 4 * CONFIRMING_CHECKS)
  expect([agent.findings.size, agent.reports]).toEqual([0, 0])
  agent.isAlone = false
  await agent.run(elsewhere, 4 * CONFIRMING_CHECKS)
  expect([agent.findings.size, agent.reports]).toEqual([1, 1])
})

test('a name that keeps changing is followed more slowly, until it has been stable for an hour', async () => {
  const agent = await WatchedHost.start(NAMED, named(PUBLIC))
  const countChecksUntilAt = async (host: string): Promise<number> => {
    let checks = 0
    for (; agent.host !== host && checks < SETTLING_CHECKS; checks++)
      await agent.run(named(host), 1)
    return checks / CONFIRMING_CHECKS
  }
  const waits: number[] = []
  for (const host of [OLD, PUBLIC, OLD, PUBLIC, OLD]) waits.push(await countChecksUntilAt(host))
  await agent.run(named(OLD), SETTLING_CHECKS)
  expect([...waits, await countChecksUntilAt(PUBLIC)]).toEqual([1, 1, 2, 2, 4, 1])
})

test('an agent that cannot restart stops reporting a name that rotates', async () => {
  const agent = await WatchedHost.start({ ...NAMED, isEmbedded: true }, named(PUBLIC))
  for (let round = 0; round < 20; round++)
    for (const host of [PUBLIC, OLD]) await agent.run(named(host), 3 * CONFIRMING_CHECKS)
  expect(agent.reports).toBe(4)
})

test.each([30, 70])(
  'after %i losses of its address, an agent still returns to one that is back within an hour',
  async (losses) => {
    const agent = await WatchedHost.start(CHOOSING, AT_OLD)
    for (let i = 1; i <= losses + 1; i++)
      await agent.run(i % 2 === 1 ? AT_NEW : AT_OLD, CONFIRMING_CHECKS)
    const moves = agent.moves.length
    await agent.run({ assigned: [OLD, NEW] }, CONFIRMING_CHECKS)
    expect([moves, agent.moves.length]).toEqual([losses + 1, losses + 1])
    await agent.run({ assigned: [OLD, NEW] }, SETTLING_CHECKS)
    expect(agent.moves.slice(moves)).toEqual([OLD])
  },
)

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
