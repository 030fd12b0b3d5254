/**
 * Checks that a test provokes every finding, and the doctor's advice in single situations.
 * `follow.slow.test.ts` checks the findings and the advice in each state of `states.ts`.
 */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { FINDINGS, type FindingCode } from '../../../../src/reports/finding.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { diagnoseHost, listStepLabels, runCliAt } from './findings.ts'
import {
  createClusterWithKeyspace,
  withRecoveredAndOldRing,
  STATES,
  withSwappedDisks,
  SELF_REPORTED_FINDINGS,
} from './states.ts'

/**
 * Findings covered by other test files, because they need other versions, skewed clocks or many
 * nodes.
 */
const FINDINGS_TESTED_ELSEWHERE: Readonly<Record<string, readonly FindingCode[]>> = {
  'test/features/doctor/advised-steps.slow.test.ts': [
    'features.unused',
    'ring.uneven',
    'movement.waits',
  ],
  'test/features/doctor/doctor.test.ts': [
    ...(['ring.several', 'ring.too-large', 'seed.foreign', 'program.too-old'] as const),
    ...(['record.doubted', 'node.behind', 'data.mixed', 'clock.refused'] as const),
    'members.full',
    'rack.small',
  ],
  'test/cluster/simulated/external-store-epoch.test.ts': ['store.behind'],
  'test/features/kv/agent/external-store.slow.test.ts': [
    'store.down',
    'store.changed',
    'store.no-repair',
  ],
  'test/store/replicated-store.slow.test.ts': ['store.stale'],
  'test/gossip/simulated/partial-partition.medium.test.ts': ['link.broken'],
  'test/cluster/simulated/datacenter-names.test.ts': ['datacenter.case', 'datacenter.unused'],
  'test/cluster/simulated/datacenter-removal.medium.test.ts': [
    'ring.recovering',
    'datacenter.down',
  ],
  'test/cluster/simulated/change-preview.medium.test.ts': ['policy.waits'],
  'test/features/doctor/data-balance.medium.test.ts': ['data.uneven'],
  'test/features/doctor/uneven-settings.medium.test.ts': ['settings.uneven'],
  'test/features/doctor/silent-members.medium.test.ts': ['member.silent'],
  'test/features/doctor/overload.medium.test.ts': ['cluster.overloaded'],
  'test/gossip/simulated/clocks.medium.test.ts': ['clock.differs'],
  'test/features/kv/agent/corrupt-rows.medium.test.ts': ['copy.waits'],
  'test/reports/repair-status.test.ts': ['copies.unproved'],
  'test/cluster/simulated/stability.medium.test.ts': ['node.unstable'],
  'test/agent/health/reachability.test.ts': ['member.suspected', 'member.unreached'],
  'test/reports/address-conflicts.medium.test.ts': ['address.conflict'],
}

/**
 * Test files in which a real agent or store detects the problems that the state table only injects.
 * Only the detecting component can show that a finding is raised and cleared.
 */
const SELF_DETECTION_TESTS: Readonly<Record<string, readonly FindingCode[]>> = {
  'test/agent/health/component-findings.test.ts': [
    'tokens.refused',
    'keyring.refused',
    'rows.engine',
    'disk.low',
  ],
  'test/agent/health/reachability.test.ts': ['bind.loopback', 'udp.blocked'],
  'test/features/doctor/setting-mistakes.slow.test.ts': ['seed.http'],
  'test/agent/health/link-monitor.test.ts': ['tcp.blocked'],
  'test/agent/health/address-watch.test.ts': ['address.lost'],
  'test/agent/net/address-family.test.ts': ['address.family'],
  'test/agent/health/disk-confirmation.test.ts': ['rows.unconfirmed'],
  'test/agent/health/process-pauses.test.ts': ['node.stalled'],
  'test/agent/events/log-file.test.ts': ['log.unwritable'],
  'test/agent/configuration/setting-conflicts.test.ts': ['settings.conflict'],
  'test/agent/health/taken-port.slow.test.ts': ['default.taken'],
  'test/agent/configuration/token-file.medium.test.ts': ['join.open'],
  'test/agent/health/reopen-listeners.slow.test.ts': ['address.shut'],
  'test/features/security/api/certificate.medium.test.ts': [
    'certificate.ends',
    'certificate.refused',
  ],
  'test/features/kv/agent/write-failures.medium.test.ts': ['rows.refused'],
  'test/features/consul/unwritable.test.ts': ['database.unwritable'],
  'test/features/consul/store-capacity.test.ts': ['databases.full'],
  'test/features/services/agents.slow.test.ts': ['service.failing'],
  'test/agent/operator-mistakes.slow.test.ts': ['rows.old-disk', 'state.lost'],
  'test/features/kv/agent/corrupt-rows.medium.test.ts': ['rows.damaged'],
  'test/features/kv/agent/lost-rows-finding.test.ts': ['rows.lost'],
  'test/features/kv/agent/external-assembly.medium.test.ts': ['store.silent'],
  'test/features/kv/agent/restored-agents.medium.test.ts': ['store.ahead', 'keyspace.unlisted'],
}

test('every self-reported finding has a test in which an agent detects it', () => {
  expect(Object.values(SELF_DETECTION_TESTS).flat().sort()).toEqual(
    [...SELF_REPORTED_FINDINGS].sort(),
  )
  expect(Object.entries(SELF_DETECTION_TESTS).flatMap(findUnmentionedCodes)).toEqual([])
})

/** Returns the codes that do not appear in the file. */
function findUnmentionedCodes([path, codes]: readonly [
  string,
  readonly FindingCode[],
]): readonly string[] {
  const text = readFileSync(path, 'utf8')
  return codes.filter((code) => !text.includes(`'${code}'`))
}

test('ring.foreign is reported until the other ring has stopped', () => {
  const { world, hosts } = withRecoveredAndOldRing()
  const [first, ...others] = hosts
  const listCodes = () => diagnoseHost(world, assertDefined(first, 'n1')).map(({ code }) => code)
  expect(listCodes()).toContain('ring.foreign')
  for (const host of others.slice(1)) world.crash(host)
  world.run(120_000)
  expect(listCodes()).not.toContain('ring.foreign')
})

test("findings use a node's current name, not the name it joined with", async () => {
  const { world, hosts } = withSwappedDisks()
  const [first, healthy, dead] = hosts
  const findings = diagnoseHost(world, assertDefined(first, 'n1'))
  expect(findings.find(({ code }) => code === 'node.down')).toMatchObject({ node: 'n3' })
  const steps = findings.flatMap((each) => each.steps)
  expect(steps).toContainEqual({ do: 'start', nodes: ['n3'] })
  expect(JSON.stringify(steps)).not.toContain('n2')
  const runForJson = async (argv: readonly string[]): Promise<unknown> =>
    JSON.parse((await runCliAt(world, assertDefined(first, 'n1'), [...argv, '--json'])).out.text)
  expect(await runForJson(['murmur', 'explain', 'n2'])).toMatchObject({
    hostId: healthy?.hostId,
    next: null,
  })
  expect(await runForJson(['murmur', 'explain', 'n3'])).toMatchObject({ hostId: dead?.hostId })
  // Removing n3 by name must target the dead node.
  const removal = ['murmur', 'remove', 'n3', '--dry-run']
  expect((await runCliAt(world, assertDefined(first, 'n1'), removal)).err.text).toBe('')
})

test('a change blocked by a dead node is reported as blocked when it is accepted', async () => {
  const { world, hosts } = createClusterWithKeyspace(5)
  world.crash(assertDefined(hosts[4], 'n5'))
  world.run(10_000)
  const { out } = await runCliAt(world, assertDefined(hosts[0], 'n1'), [
    'murmur',
    'decommission',
    'n2',
  ])
  expect(out.text).toMatch(/^Accepted for n2 .*, but blocked: .*n5/)
  expect(out.text).toContain('Start n5 again')
})

test('with several pending changes, cancelling is advised only for the blocking one', async () => {
  const { world, hosts } = createClusterWithKeyspace(6)
  const first = assertDefined(hosts[0], 'n1')
  await runCliAt(world, first, ['murmur', 'decommission', 'n2'])
  expect(world.until(() => first.node?.record?.record.moves.length === 1, 10_000, 1)).toBeDefined()
  world.crash(assertDefined(hosts[5], 'n6'))
  world.run(20_000)
  await runCliAt(world, first, ['murmur', 'decommission', 'n3'])
  world.run(20_000)
  const findings = diagnoseHost(world, first)
  expect(findings.map(({ code }) => code)).toContain('intent.waits')
  const cancels = findings
    .flatMap(({ steps }) => steps.flatMap(listStepLabels))
    .filter((each) => {
      return each === 'murmur cancel'
    })
  expect(cancels).toHaveLength(1)
})

test('if a host bootstraps a second ring, only that host is advised to stop', () => {
  const { world, hosts } = createClusterWithKeyspace(3)
  for (const host of hosts) world.crash(host)
  const rebootstrapped = assertDefined(hosts[2], 'n3')
  world.loseDisk(rebootstrapped)
  world.start(rebootstrapped, [])
  world.run(2000)
  world.sendCommand(rebootstrapped, { kind: 'found' })
  world.run(10_000)
  for (const host of hosts.slice(0, 2)) world.start(host, world.seedsOf(host))
  world.run(30_000)
  const stepKindsByHost = hosts.map((host) =>
    diagnoseHost(world, host)
      .filter(({ code }) => code === 'ring.foreign')
      .flatMap(({ steps }) => steps.flatMap((step) => (step.do === 'run' ? [] : [step.do]))),
  )
  expect(stepKindsByHost).toEqual([['mend'], ['mend'], ['stop', 'mend', 'join', 'mend']])
})

test('every finding code is required by at least one test state', () => {
  const covered = [
    ...STATES.flatMap(({ required }) => required),
    ...Object.values(FINDINGS_TESTED_ELSEWHERE).flat(),
  ]
  expect([...new Set(covered)].sort()).toEqual(Object.keys(FINDINGS).sort())
  expect(Object.entries(FINDINGS_TESTED_ELSEWHERE).flatMap(findUnmentionedCodes)).toEqual([])
})

test('a healthy ring has no findings', () => {
  const { world, hosts } = createClusterWithKeyspace(4)
  expect(hosts.flatMap((host) => diagnoseHost(world, host))).toEqual([])
})
