/** Tests the diagnosis of connectivity problems between agents. */
import { describe, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { EndpointParser } from '../../../src/agent/net/endpoints.js'
import { Reach, type Keyed } from '../../../src/agent/health/reach.js'
import type { Finding, FindingCode } from '../../../src/cluster/reports/finding.js'
import { FINDINGS_FACT, findingsFactBytes } from '../../../src/cluster/reports/findings-fact.js'
import { suspected } from '../../../src/cluster/reports/suspected.js'
import type { Identity } from '../../../src/gossip/identity.js'
import type { Evidence, GossipView, MemberView } from '../../../src/gossip/view.js'

const NOW = 1_800_000_000_000
const member = {
  ...{ hostId: 'h3', name: 'n3', address: '127.0.0.1:1', gone: null, liveness: 'up' },
  ...{ rtt: 1, facts: [], self: false },
} as unknown as MemberView

function scene(address: string, refutations = 0, about: Partial<MemberView> = {}, keyed?: Keyed) {
  const keys = { with: keyed }
  const own = new Set<string>()
  const found = new Map<FindingCode, Finding>()
  const said: string[] = []
  const seeds: { address: string; state: string; tries?: number }[] = []
  const view = { members: [{ ...member, ...about }], seeds } as unknown as GossipView
  const evidence = Array.from({ length: refutations }, (_, i): Evidence => {
    return { time: NOW - i * 10_000, kind: 'refuted', by: 'n3', phi: null, detail: '' }
  })
  const reach = new Reach({
    address,
    findings: {
      tell: (finding) => found.set(finding.code, finding),
      over: (code) => found.delete(code),
    },
    say: (_, text) => said.push(text),
    view: () => view,
    seeds: () => view.seeds,
    identity: () => ({ ...member, ...about }) as unknown as Identity,
    evidence: () => evidence,
    now: () => NOW,
    pause: () => Promise.resolve(),
    sendsTo: (to) => new EndpointParser(4).of(to) !== null,
    isRefusedBy: () => Promise.resolve(false),
    leadsBack: (seed) => Promise.resolve(own.has(seed)),
    whoHasKeys: () => Promise.resolve(keys.with),
    isMember: () => refutations > 0,
  })
  return { reach, found, said, seeds, view, evidence, keys, own }
}

test('bind.loopback is raised while an agent on loopback has remote seeds', async () => {
  const { reach, found, said } = scene('127.0.0.1:7946')
  reach.seeds(['127.0.0.2:7946'])
  expect([...found]).toEqual([])
  reach.seeds(['127.0.0.2:7946', '10.0.0.2:7946'])
  reach.seeds(['10.0.0.2:7946'])
  expect([...found.keys()]).toEqual(['bind.loopback'])
  expect(said).toEqual([expect.stringMatching(/10\.0\.0\.2:7946 .* --bind 0\.0\.0\.0:/)])
  // The loopback bind explains the silent seed, so no other finding is added.
  await reach.silent('10.0.0.2:7946')
  expect([...found.keys()]).toEqual(['bind.loopback'])
  reach.seeds([])
  expect([...found]).toEqual([])
})

test('an IPv6 seed of an IPv4 agent is diagnosed as an address family mismatch', async () => {
  const { reach, found } = scene('10.0.0.1:8301')
  await reach.silent('[2001:db8::1]:7946')
  expect(found.get('udp.blocked')?.evidence).toMatchObject({ reason: 'ipv6-seed' })
  // The advice keeps the port, which is in the seed lists and firewalls of other nodes.
  expect(found.get('udp.blocked')?.next).toContain("--bind '[::]:8301'")
})

/** Starts a TCP server that accepts connections and never responds. */
async function listener(): Promise<{ address: string; close: () => void }> {
  const server = createServer((socket) => socket.on('error', () => undefined))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const bound = server.address()
  const port = typeof bound === 'object' ? bound?.port : 0
  return { address: `127.0.0.1:${port}`, close: () => server.close() }
}

describe('a member that refutes three suspicions in five minutes', () => {
  const codes = ({ reach, view }: ReturnType<typeof scene>, now = NOW) =>
    suspected(view, reach, now).map(({ code }) => code)

  async function refuting(about: Partial<MemberView>): Promise<ReturnType<typeof scene>> {
    const told = scene('127.0.0.2:7946', 3, about)
    await Promise.all([told.reach.refuted('h3'), told.reach.refuted('h3')])
    return told
  }

  test('is reported as unreachable only if a test connection was refused', async () => {
    const untried = scene('127.0.0.2:7946', 3)
    expect(codes(untried)).toEqual(['member.suspected'])
    const told = await refuting({})
    expect(codes(told)).toEqual(['member.unreached'])
    expect(codes(told, NOW + 300_000)).toEqual([])
    expect(told.said).toEqual([
      expect.stringMatching(
        /^n3 was suspected 3 times .* 127\.0\.0\.1:1 are refused\. Open port 1 /,
      ),
    ])
  })

  test('is reported as slow if it accepts connections', async () => {
    const { address, close } = await listener()
    const told = await refuting({ address })
    close()
    expect(codes(told)).toEqual(['member.suspected'])
    expect(told.said.join()).toMatch(/^n3 was suspected.*: it responds late\./)
    expect(told.said.join()).not.toMatch(/port/i)
  })

  test('is not diagnosed if it reports its own process pauses', async () => {
    const next = 'Look at its host.'
    const finding = { code: 'node.stalled', grave: false, what: 'it stood still', next } as const
    const value = findingsFactBytes([finding]) ?? new Uint8Array()
    const told = await refuting({ facts: [{ key: FINDINGS_FACT, version: 1, value }] })
    expect([codes(told), told.said]).toEqual([[], []])
  })

  test('is not reported after only two refutations', async () => {
    const few = scene('127.0.0.2:7946', 2)
    await few.reach.refuted('h3')
    expect([few.said, codes(few)]).toEqual([[], []])
  })
})

test('a seed that accepts TCP but ignores UDP raises udp.blocked with its port', async () => {
  const { reach, found, said, seeds } = scene('127.0.0.1:7946')
  const { address, close } = await listener()
  const port = address.split(':')[1]
  seeds.push({ address, state: 'trying' })
  await reach.silent(address)
  close()
  expect(said).toEqual([expect.stringContaining(`UDP port ${port}`)])
  expect(found.get('udp.blocked')?.evidence).toEqual({ seed: address, reason: 'no-udp-reply' })
  expect([...found.keys()]).toEqual(['udp.blocked'])
  // Meeting a different node does not clear the finding.
  reach.met()
  expect([...found.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1, { address, state: 'joined' })
  reach.met()
  expect([...found]).toEqual([])
})

test('udp.blocked is not raised if the seed responds or is this agent itself', async () => {
  const { reach, found, said, seeds, own } = scene('127.0.0.1:7946')
  const { address, close } = await listener()
  seeds.push({ address, state: 'trying', tries: 0 })
  await reach.silent(address)
  seeds.splice(0, 1, { address, state: 'trying', tries: 1 })
  own.add(address)
  await reach.silent(address)
  await reach.silent(address)
  close()
  expect([...found]).toEqual([])
  expect(said).toEqual([expect.stringContaining('resolves to this agent itself')])
  expect(reach.view().seeds).toMatchObject([{ leadsTo: 'self' }])
  // The address no longer leads anywhere.
  await reach.silent(address)
  expect(reach.view().seeds).toEqual(seeds)
})

test('udp.blocked clears if the seed turns out to belong to another ring', async () => {
  const { reach, found, seeds } = scene('127.0.0.1:7946')
  const { address, close } = await listener()
  seeds.push({ address, state: 'trying' })
  await reach.silent(address)
  expect([...found.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1, { address, state: 'foreign' })
  await reach.silent(address)
  close()
  expect([...found]).toEqual([])
})

test.each([
  ['a new node', 0, 'udp.blocked'],
  ['a member', 1, 'key.unknown'],
])(
  '%s that lacks the keys of a silent seed gets the matching finding',
  async (_, refutations, code) => {
    const { reach, found, seeds } = scene('127.0.0.1:7946', refutations, {}, 'the seed')
    const { address, close } = await listener()
    seeds.push({ address, state: 'trying' })
    await reach.silent(address)
    close()
    expect([...found.keys()]).toEqual([code])
    seeds.splice(0, 1, { address, state: 'joined' })
    reach.met()
    expect([...found]).toEqual([])
  },
)

test('a silent seed of another cluster raises only seed.foreign', async () => {
  const { reach, found, seeds } = scene('127.0.0.1:7946', 1, {}, 'another cluster')
  const { address, close } = await listener()
  seeds.push({ address, state: 'trying' })
  await reach.silent(address)
  close()
  expect([...found.keys()]).toEqual(['seed.foreign'])
})

test('two silent seeds get separate findings that clear independently', async () => {
  const { reach, found, seeds, keys } = scene('127.0.0.1:7946', 1, {}, 'the seed')
  const [sealed, blocked] = [await listener(), await listener()]
  for (const { address } of [sealed, blocked]) seeds.push({ address, state: 'trying' })
  await reach.silent(sealed.address)
  keys.with = undefined
  await reach.silent(blocked.address)
  sealed.close()
  blocked.close()
  expect([...found.keys()]).toEqual(['key.unknown', 'udp.blocked'])
  seeds.splice(0, 1)
  reach.met()
  expect([...found.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1)
  reach.met()
  expect([...found]).toEqual([])
})
