/** Tests the diagnosis of connectivity problems between agents. */
import { describe, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { FINDINGS_METADATA_KEY } from '../../../src/base/metadata-keys.js'
import { EndpointParser } from '../../../src/agent/net/endpoints.js'
import {
  ConnectivityMonitor,
  type KeyringOwner,
} from '../../../src/agent/health/connectivity-monitor.js'
import type { Finding, FindingCode } from '../../../src/cluster/reports/finding.js'
import { encodeFindings } from '../../../src/cluster/reports/findings-metadata.js'
import { checkFlappingMembers } from '../../../src/cluster/reports/suspected.js'
import type { Identity } from '../../../src/gossip/identity.js'
import type { Evidence, GossipView, MemberView } from '../../../src/gossip/view.js'

const NOW = 1_800_000_000_000
const member = {
  ...{ hostId: 'h3', name: 'n3', address: '127.0.0.1:1', gone: null, liveness: 'up' },
  ...{ rtt: 1, facts: [], self: false },
} as unknown as MemberView

function createFixture(
  address: string,
  refutations = 0,
  overrides: Partial<MemberView> = {},
  keyProbeResult?: KeyringOwner,
) {
  const keys = { with: keyProbeResult }
  const selfAddresses = new Set<string>()
  const findings = new Map<FindingCode, Finding>()
  const logLines: string[] = []
  const seeds: { address: string; state: string; tries?: number }[] = []
  const view = { members: [{ ...member, ...overrides }], seeds } as unknown as GossipView
  const evidence = Array.from({ length: refutations }, (_, i): Evidence => {
    return { time: NOW - i * 10_000, kind: 'refuted', by: 'n3', phi: null, detail: '' }
  })
  const reach = new ConnectivityMonitor({
    address,
    findings: {
      report: (finding) => findings.set(finding.code, finding),
      clear: (code) => findings.delete(code),
    },
    log: (_, text) => logLines.push(text),
    view: () => view,
    seeds: () => view.seeds,
    identity: () => ({ ...member, ...overrides }) as unknown as Identity,
    evidence: () => evidence,
    now: () => NOW,
    sleep: () => Promise.resolve(true),
    canSendTo: (to) => new EndpointParser(4).getEndpoint(to) !== null,
    isRejectedBy: () => Promise.resolve(false),
    routesToSelf: (seed) => Promise.resolve(selfAddresses.has(seed)),
    detectOneSidedEncryption: () => Promise.resolve(keys.with),
    isMember: () => refutations > 0,
  })
  return { reach, found: findings, said: logLines, seeds, view, evidence, keys, own: selfAddresses }
}

test('bind.loopback is raised while an agent on loopback has remote seeds', async () => {
  const { reach, found: findings, said: logLines } = createFixture('127.0.0.1:7946')
  reach.checkSeedAddresses(['127.0.0.2:7946'])
  expect([...findings]).toEqual([])
  reach.checkSeedAddresses(['127.0.0.2:7946', '10.0.0.2:7946'])
  reach.checkSeedAddresses(['10.0.0.2:7946'])
  expect([...findings.keys()]).toEqual(['bind.loopback'])
  expect(logLines).toEqual([expect.stringMatching(/10\.0\.0\.2:7946 .* --bind 0\.0\.0\.0:/)])
  // The loopback bind explains the silent seed, so no other finding is added.
  await reach.diagnoseSilentSeed('10.0.0.2:7946')
  expect([...findings.keys()]).toEqual(['bind.loopback'])
  reach.checkSeedAddresses([])
  expect([...findings]).toEqual([])
})

test('an IPv6 seed of an IPv4 agent is diagnosed as an address family mismatch', async () => {
  const { reach, found: findings } = createFixture('10.0.0.1:8301')
  await reach.diagnoseSilentSeed('[2001:db8::1]:7946')
  expect(findings.get('udp.blocked')?.evidence).toMatchObject({ reason: 'ipv6-seed' })
  // The advice keeps the port, which is in the seed lists and firewalls of other nodes.
  expect(findings.get('udp.blocked')?.next).toContain("--bind '[::]:8301'")
})

/** Starts a TCP server that accepts connections and never responds. */
async function startSilentServer(): Promise<{ address: string; close: () => void }> {
  const server = createServer((socket) => socket.on('error', () => undefined))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const bound = server.address()
  const port = typeof bound === 'object' ? bound?.port : 0
  return { address: `127.0.0.1:${port}`, close: () => server.close() }
}

describe('a member that refutes three suspicions in five minutes', () => {
  const codes = ({ reach, view }: ReturnType<typeof createFixture>, now = NOW) =>
    checkFlappingMembers(view, reach, now).map(({ code }) => code)

  async function afterThreeRefutations(
    overrides: Partial<MemberView>,
  ): Promise<ReturnType<typeof createFixture>> {
    const fixture = createFixture('127.0.0.2:7946', 3, overrides)
    await Promise.all([fixture.reach.handleRefutation('h3'), fixture.reach.handleRefutation('h3')])
    return fixture
  }

  test('is reported as unreachable only if a test connection was refused', async () => {
    const untried = createFixture('127.0.0.2:7946', 3)
    expect(codes(untried)).toEqual(['member.suspected'])
    const fixture = await afterThreeRefutations({})
    expect(codes(fixture)).toEqual(['member.unreached'])
    expect(codes(fixture, NOW + 300_000)).toEqual([])
    expect(fixture.said).toEqual([
      expect.stringMatching(
        /^n3 was suspected 3 times .* 127\.0\.0\.1:1 are refused\. Open port 1 /,
      ),
    ])
  })

  test('is reported as slow if it accepts connections', async () => {
    const { address, close } = await startSilentServer()
    const fixture = await afterThreeRefutations({ address })
    close()
    expect(codes(fixture)).toEqual(['member.suspected'])
    expect(fixture.said.join()).toMatch(/^n3 was suspected.*: it responds late\./)
    expect(fixture.said.join()).not.toMatch(/port/i)
  })

  test('is not diagnosed if it reports its own process pauses', async () => {
    const next = 'Look at its host.'
    const finding = { code: 'node.stalled', grave: false, what: 'it stood still', next } as const
    const value = encodeFindings([finding]) ?? new Uint8Array()
    const fixture = await afterThreeRefutations({
      facts: [{ key: FINDINGS_METADATA_KEY, version: 1, value }],
    })
    expect([codes(fixture), fixture.said]).toEqual([[], []])
  })

  test('is not reported after only two refutations', async () => {
    const few = createFixture('127.0.0.2:7946', 2)
    await few.reach.handleRefutation('h3')
    expect([few.said, codes(few)]).toEqual([[], []])
  })
})

test('a seed that accepts TCP but ignores UDP raises udp.blocked with its port', async () => {
  const { reach, found: findings, said: logLines, seeds } = createFixture('127.0.0.1:7946')
  const { address, close } = await startSilentServer()
  const port = address.split(':')[1]
  seeds.push({ address, state: 'trying' })
  await reach.diagnoseSilentSeed(address)
  close()
  expect(logLines).toEqual([expect.stringContaining(`UDP port ${port}`)])
  expect(findings.get('udp.blocked')?.evidence).toEqual({ seed: address, reason: 'no-udp-reply' })
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  // Meeting a different node does not clear the finding.
  reach.clearResolvedFindings()
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1, { address, state: 'joined' })
  reach.clearResolvedFindings()
  expect([...findings]).toEqual([])
})

test('udp.blocked is not raised if the seed responds or is this agent itself', async () => {
  const {
    reach,
    found: findings,
    said: logLines,
    seeds,
    own: selfAddresses,
  } = createFixture('127.0.0.1:7946')
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying', tries: 0 })
  await reach.diagnoseSilentSeed(address)
  seeds.splice(0, 1, { address, state: 'trying', tries: 1 })
  selfAddresses.add(address)
  await reach.diagnoseSilentSeed(address)
  await reach.diagnoseSilentSeed(address)
  close()
  expect([...findings]).toEqual([])
  expect(logLines).toEqual([expect.stringContaining('resolves to this agent itself')])
  expect(reach.view().seeds).toMatchObject([{ leadsTo: 'self' }])
  // The address no longer leads anywhere.
  await reach.diagnoseSilentSeed(address)
  expect(reach.view().seeds).toEqual(seeds)
})

test('udp.blocked clears if the seed turns out to belong to another ring', async () => {
  const { reach, found: findings, seeds } = createFixture('127.0.0.1:7946')
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying' })
  await reach.diagnoseSilentSeed(address)
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1, { address, state: 'foreign' })
  await reach.diagnoseSilentSeed(address)
  close()
  expect([...findings]).toEqual([])
})

test.each([
  ['a new node', 0, 'udp.blocked'],
  ['a member', 1, 'key.unknown'],
])(
  '%s that lacks the keys of a silent seed gets the matching finding',
  async (_, refutations, code) => {
    const {
      reach,
      found: findings,
      seeds,
    } = createFixture('127.0.0.1:7946', refutations, {}, 'the seed')
    const { address, close } = await startSilentServer()
    seeds.push({ address, state: 'trying' })
    await reach.diagnoseSilentSeed(address)
    close()
    expect([...findings.keys()]).toEqual([code])
    seeds.splice(0, 1, { address, state: 'joined' })
    reach.clearResolvedFindings()
    expect([...findings]).toEqual([])
  },
)

test('a silent seed of another cluster raises only seed.foreign', async () => {
  const {
    reach,
    found: findings,
    seeds,
  } = createFixture('127.0.0.1:7946', 1, {}, 'another cluster')
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying' })
  await reach.diagnoseSilentSeed(address)
  close()
  expect([...findings.keys()]).toEqual(['seed.foreign'])
})

test('two silent seeds get separate findings that clear independently', async () => {
  const { reach, found: findings, seeds, keys } = createFixture('127.0.0.1:7946', 1, {}, 'the seed')
  const [sealed, blocked] = [await startSilentServer(), await startSilentServer()]
  for (const { address } of [sealed, blocked]) seeds.push({ address, state: 'trying' })
  await reach.diagnoseSilentSeed(sealed.address)
  keys.with = undefined
  await reach.diagnoseSilentSeed(blocked.address)
  sealed.close()
  blocked.close()
  expect([...findings.keys()]).toEqual(['key.unknown', 'udp.blocked'])
  seeds.splice(0, 1)
  reach.clearResolvedFindings()
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1)
  reach.clearResolvedFindings()
  expect([...findings]).toEqual([])
})
