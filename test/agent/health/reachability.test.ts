/** Tests the diagnosis of connectivity problems between agents. */
import { describe, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { FINDINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { EndpointParser } from '../../../src/agent/net/endpoints.ts'
import {
  ConnectivityMonitor,
  type KeyringOwner,
} from '../../../src/agent/health/connectivity-monitor.ts'
import type { Finding, FindingCode } from '../../../src/reports/finding.ts'
import { createFinding } from '../../../src/reports/finding.ts'
import { encodeFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { checkUnstableMembers } from '../../../src/reports/suspected.ts'
import type { Identity } from '../../../src/gossip/identity.ts'
import type { Evidence, GossipView, MemberView } from '../../../src/gossip/view.ts'

const NOW = 1_800_000_000_000
const member = {
  ...{ hostId: 'h3', name: 'n3', address: '127.0.0.1:1', gone: null, liveness: 'up' },
  ...{ rtt: 1, facts: [], self: false },
} as unknown as MemberView

interface FixtureOptions {
  /** The number of recent suspicions that `member` has refuted. Above 0, the agent is a member. */
  readonly refutations?: number
  readonly overrides?: Partial<MemberView>
  /** The result of probing a silent seed for one-sided encryption. */
  readonly keyProbeResult?: KeyringOwner
  /** Whether a silent seed responds to a new ping. */
  readonly respondsOverUdp?: boolean
  /** Whether its process responds to the first connections. It responds to all later ones. */
  readonly tcpResponses?: boolean[]
}

function createFixture(
  address: string,
  {
    refutations = 0,
    overrides = {},
    keyProbeResult,
    respondsOverUdp = false,
    tcpResponses = [],
  }: FixtureOptions = {},
) {
  const keyProbe = { result: keyProbeResult }
  const sleeps = { count: 0, withPause: 0 }
  const selfAddresses = new Set<string>()
  const findings = new Map<FindingCode, Finding>()
  const logLines: string[] = []
  const seeds: { address: string; state: string; tries?: number }[] = []
  const view = { members: [{ ...member, ...overrides }], seeds } as unknown as GossipView
  const evidence = Array.from({ length: refutations }, (_, i): Evidence => {
    return { time: NOW - i * 10_000, kind: 'refuted', by: 'n3', phi: null, detail: '' }
  }).toReversed()
  const monitor: ConnectivityMonitor = new ConnectivityMonitor({
    address,
    findings: {
      report: (finding) => findings.set(finding.code, finding),
      clear: (code) => findings.delete(code),
    },
    log: (_, text) => logLines.push(text),
    view: () => view,
    seeds: () => view.seeds,
    getRoute: (to) => to,
    identity: () => ({ ...member, ...overrides }) as unknown as Identity,
    evidence: () => evidence,
    now: () => NOW,
    sleep: () => {
      if (++sleeps.count <= sleeps.withPause) monitor.handleLocalPause()
      return Promise.resolve(true)
    },
    canSendTo: (to) => new EndpointParser(4).getEndpoint(to) !== null,
    isRejectedBy: () => Promise.resolve(false),
    routesToSelf: (seed) => Promise.resolve(selfAddresses.has(seed)),
    respondsOverUdp: () => Promise.resolve(respondsOverUdp),
    respondsOverTcp: () => Promise.resolve(tcpResponses.shift() ?? true),
    servesHttp: () => Promise.resolve(false),
    detectOneSidedEncryption: () => Promise.resolve(keyProbe.result),
    isMember: () => refutations > 0,
  })
  return { monitor, findings, logLines, seeds, view, evidence, keyProbe, selfAddresses, sleeps }
}

test('bind.loopback is raised while an agent on loopback has remote seeds', async () => {
  const { monitor, findings, logLines } = createFixture('127.0.0.1:7946')
  monitor.checkSeedAddresses(['127.0.0.2:7946'])
  expect([...findings]).toEqual([])
  monitor.checkSeedAddresses(['127.0.0.2:7946', '10.0.0.2:7946'])
  monitor.checkSeedAddresses(['10.0.0.2:7946'])
  expect([...findings.keys()]).toEqual(['bind.loopback'])
  expect(logLines).toEqual([expect.stringMatching(/10\.0\.0\.2:7946 .* --bind 0\.0\.0\.0:/)])
  // The loopback bind explains the silent seed, so no other finding is added.
  await monitor.diagnoseSilentSeed('10.0.0.2:7946')
  expect([...findings.keys()]).toEqual(['bind.loopback'])
  monitor.checkSeedAddresses([])
  expect([...findings]).toEqual([])
})

test('an IPv6 seed of an IPv4 agent is diagnosed as an address family mismatch', async () => {
  const { monitor, findings } = createFixture('10.0.0.1:8301')
  await monitor.diagnoseSilentSeed('[2001:db8::1]:7946')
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
  const listFlappingCodes = ({ monitor, view }: ReturnType<typeof createFixture>, now = NOW) =>
    checkUnstableMembers(view, monitor, now).map(({ code }) => code)

  async function afterThreeRefutations(
    overrides: Partial<MemberView>,
  ): Promise<ReturnType<typeof createFixture>> {
    const fixture = createFixture('127.0.0.2:7946', { refutations: 3, overrides })
    await Promise.all([
      fixture.monitor.handleRefutation('h3'),
      fixture.monitor.handleRefutation('h3'),
    ])
    return fixture
  }

  test('is reported as unreachable only if a test connection was refused', async () => {
    const notProbed = createFixture('127.0.0.2:7946', { refutations: 3 })
    expect(listFlappingCodes(notProbed)).toEqual(['member.suspected'])
    const fixture = await afterThreeRefutations({})
    expect(listFlappingCodes(fixture)).toEqual(['member.unreached'])
    expect(listFlappingCodes(fixture, NOW + 300_000)).toEqual([])
    expect(fixture.logLines).toEqual([
      expect.stringMatching(
        /^n3 was suspected 3 times .* 127\.0\.0\.1:1 are refused\. Open port 1 /,
      ),
    ])
  })

  test('is reported as slow if it accepts connections', async () => {
    const { address, close } = await startSilentServer()
    const fixture = await afterThreeRefutations({ address })
    close()
    expect(listFlappingCodes(fixture)).toEqual(['member.suspected'])
    expect(fixture.logLines.join()).toMatch(/^n3 was suspected.*: it responds late\./)
    expect(fixture.logLines.join()).not.toMatch(/port/i)
  })

  test('is not diagnosed if it reports its own process pauses', async () => {
    const next = 'Look at its host.'
    const finding = { code: 'node.stalled', grave: false, what: 'it stood still', next } as const
    const value = encodeFindings([finding]) ?? new Uint8Array()
    const fixture = await afterThreeRefutations({
      facts: [{ key: FINDINGS_METADATA_KEY, version: 1, value }],
    })
    expect([listFlappingCodes(fixture), fixture.logLines]).toEqual([[], []])
  })

  test('is still diagnosed if it reports only short pauses', async () => {
    const finding = createFinding('node.stalled', { pauses: 160, longestMs: 300, pausedShare: 0.7 })
    const value = encodeFindings([finding]) ?? new Uint8Array()
    const fixture = await afterThreeRefutations({
      facts: [{ key: FINDINGS_METADATA_KEY, version: 1, value }],
    })
    expect(listFlappingCodes(fixture)).toEqual(['member.unreached'])
  })

  test.each<Partial<MemberView>>([{ liveness: 'down' }, { gone: 'left' }, { gone: 'removed' }])(
    'is not diagnosed by the refused connection if it has become %j',
    async (overrides) => {
      const { monitor, logLines } = await afterThreeRefutations(overrides)
      expect([monitor.getConnectResult('h3'), logLines]).toEqual([undefined, []])
    },
  )

  test('is not reported after only two refutations', async () => {
    const fixture = createFixture('127.0.0.2:7946', { refutations: 2 })
    await fixture.monitor.handleRefutation('h3')
    expect([fixture.logLines, listFlappingCodes(fixture)]).toEqual([[], []])
  })
})

test('a seed that accepts TCP but ignores UDP raises udp.blocked with its port', async () => {
  const { monitor, findings, logLines, seeds } = createFixture('127.0.0.1:7946')
  const { address, close } = await startSilentServer()
  const port = address.split(':')[1]
  seeds.push({ address, state: 'trying' })
  await monitor.diagnoseSilentSeed(address)
  close()
  expect(logLines).toEqual([expect.stringContaining(`UDP port ${port}`)])
  expect(findings.get('udp.blocked')?.evidence).toEqual({ seed: address, reason: 'no-udp-reply' })
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  // Meeting a different node does not clear the finding.
  monitor.clearResolvedFindings()
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1, { address, state: 'joined' })
  monitor.clearResolvedFindings()
  expect([...findings]).toEqual([])
})

test.each([
  [0, 1],
  [2, 3],
  [Infinity, 6],
])(
  'an agent that is paused in %d grace periods diagnoses a silent seed after %d',
  async (withPause, periods) => {
    const { monitor, findings, seeds, sleeps } = createFixture('127.0.0.1:7946')
    const { address, close } = await startSilentServer()
    seeds.push({ address, state: 'trying' })
    sleeps.withPause = withPause
    await monitor.diagnoseSilentSeed(address)
    close()
    expect(sleeps.count).toBe(periods)
    expect([...findings.keys()]).toEqual(['udp.blocked'])
  },
)

test.each([
  { seed: 'that is paused before the ping', options: { tcpResponses: [false] } },
  { seed: 'that is paused after the ping', options: { tcpResponses: [true, false] } },
  { seed: 'that has caught up since the last ping', options: { respondsOverUdp: true } },
])('udp.blocked is not raised for a seed $seed', async ({ options }) => {
  const { monitor, findings, seeds } = createFixture('127.0.0.1:7946', options)
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying' })
  await monitor.diagnoseSilentSeed(address)
  close()
  expect([...findings]).toEqual([])
})

test('udp.blocked is not raised if the seed responds or is this agent itself', async () => {
  const { monitor, findings, logLines, seeds, selfAddresses } = createFixture('127.0.0.1:7946')
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying', tries: 0 })
  await monitor.diagnoseSilentSeed(address)
  seeds.splice(0, 1, { address, state: 'trying', tries: 1 })
  selfAddresses.add(address)
  await monitor.diagnoseSilentSeed(address)
  await monitor.diagnoseSilentSeed(address)
  close()
  expect([...findings]).toEqual([])
  expect(logLines).toEqual([expect.stringContaining('resolves to this agent itself')])
  expect(monitor.view().seeds).toMatchObject([{ leadsTo: 'self' }])
  // The address no longer leads anywhere.
  await monitor.diagnoseSilentSeed(address)
  expect(monitor.view().seeds).toEqual(seeds)
})

test('udp.blocked clears if the seed turns out to belong to another ring', async () => {
  const { monitor, findings, seeds } = createFixture('127.0.0.1:7946')
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying' })
  await monitor.diagnoseSilentSeed(address)
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1, { address, state: 'foreign' })
  await monitor.diagnoseSilentSeed(address)
  close()
  expect([...findings]).toEqual([])
})

test.each([
  { node: 'a new node', refutations: 0, code: 'udp.blocked' },
  { node: 'a member', refutations: 1, code: 'key.unknown' },
])(
  '$node that lacks the keys of a silent seed gets the matching finding',
  async ({ refutations, code }) => {
    const { monitor, findings, seeds } = createFixture('127.0.0.1:7946', {
      refutations,
      keyProbeResult: 'the seed',
    })
    const { address, close } = await startSilentServer()
    seeds.push({ address, state: 'trying' })
    await monitor.diagnoseSilentSeed(address)
    close()
    expect([...findings.keys()]).toEqual([code])
    seeds.splice(0, 1, { address, state: 'joined' })
    monitor.clearResolvedFindings()
    expect([...findings]).toEqual([])
  },
)

test('a silent seed of another cluster raises only seed.foreign', async () => {
  const { monitor, findings, seeds } = createFixture('127.0.0.1:7946', {
    refutations: 1,
    keyProbeResult: 'another cluster',
  })
  const { address, close } = await startSilentServer()
  seeds.push({ address, state: 'trying' })
  await monitor.diagnoseSilentSeed(address)
  close()
  expect([...findings.keys()]).toEqual(['seed.foreign'])
})

test('two silent seeds get separate findings that clear independently', async () => {
  const { monitor, findings, seeds, keyProbe } = createFixture('127.0.0.1:7946', {
    refutations: 1,
    keyProbeResult: 'the seed',
  })
  const encrypted = await startSilentServer()
  const blocked = await startSilentServer()
  for (const { address } of [encrypted, blocked]) seeds.push({ address, state: 'trying' })
  await monitor.diagnoseSilentSeed(encrypted.address)
  keyProbe.result = undefined
  await monitor.diagnoseSilentSeed(blocked.address)
  encrypted.close()
  blocked.close()
  expect([...findings.keys()]).toEqual(['key.unknown', 'udp.blocked'])
  seeds.splice(0, 1)
  monitor.clearResolvedFindings()
  expect([...findings.keys()]).toEqual(['udp.blocked'])
  seeds.splice(0, 1)
  monitor.clearResolvedFindings()
  expect([...findings]).toEqual([])
})
