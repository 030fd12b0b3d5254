/**
 * Checks that the doctor's advice works. Each test drives a simulated cluster into the state that
 * causes a finding, runs the advised CLI commands through the agent's API, and expects the finding
 * to clear.
 */
import { describe, expect, test } from '@jest/globals'
import { formatStep } from '../../../src/base/text/advice.ts'
import { openApi } from '../../../src/agent/api/server.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { runCli } from '../../../src/cli/run.ts'
import { Node } from '../../../src/node/node.ts'
import { BASE_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { FINDINGS, type Finding, type FindingCode } from '../../../src/reports/finding.ts'
import { simpleStrategy } from '../../../src/ring/replication.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { readSources } from '../../harness/sources.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  listRingMembers,
  waitForRingRecord,
  type BootstrappedCluster,
} from '../../cluster/simulated/ring-helpers.ts'
import { nth, findEvents, getGossipView } from '../../gossip/simulated/cluster-helpers.ts'
import { createVirtualAgentSources } from '../../agent/virtual-agent.ts'
import { runChecksAt } from './advice/findings.ts'
import { NEXT_LEVEL, publishNextBuild } from '../../cluster/feature-levels.ts'

const SEED = 31

/**
 * An action from the advice: start the nodes that are down, stop the affected node, or run the
 * backticked command that matches the pattern.
 */
type Step = 'start' | 'stop' | RegExp

interface AdviceCase {
  /** The cause of the finding, for the test title. */
  readonly cause: string
  readonly build: () => BootstrappedCluster
  /** Alternative remedies. Each is a sequence of steps that must clear the finding. */
  readonly remedies: readonly (readonly Step[])[]
}

/** Creates a cluster with replication factor `copies` and crashes its last `downCount` nodes. */
function clusterWithNodesDown(
  nodeCount: number,
  downCount: number,
  replicationFactor = 3,
): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(nodeCount, { seed: SEED })
  createShopKeyspace(world, hosts, replicationFactor)
  for (const host of hosts.slice(-downCount)) world.crash(host)
  world.run(10_000)
  return { world, hosts }
}

/** A removal is blocked because the ring voters have no quorum. */
function clusterWithBlockedRemoval(): BootstrappedCluster {
  const { world, hosts } = clusterWithNodesDown(5, 3)
  submitChange(world, nth(hosts, 0), {
    kind: 'remove',
    hostIds: [nth(hosts, 4).hostId],
    loseData: false,
  })
  world.run(3000)
  return { world, hosts }
}

/** A new node contacted the cluster and crashed before the ring could admit it. */
function clusterWithDeadNonMember(): BootstrappedCluster {
  const { world, hosts } = clusterWithNodesDown(5, 3)
  const joiningHost = startJoiningHost(world, 'n9')
  world.run(5000)
  world.crash(joiningHost)
  world.run(10_000)
  return { world, hosts }
}

/** A joining node crashed while streaming its ranges, so its move cannot finish. */
function clusterWithDeadJoiningNode(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(4, { seed: SEED, keepsData: true })
  createShopKeyspace(world, hosts)
  const joiningHost = startJoiningHost(world, 'n9')
  const first = nth(hosts, 0)
  world.until(() => (first.node?.record?.record.moves.length ?? 0) > 0, 30_000)
  world.crash(joiningHost)
  world.run(10_000)
  return { world, hosts }
}

/** The replication factor of a keyspace is being raised from 1 to 3. */
function clusterChangingReplication(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(4, { seed: SEED, keepsData: true })
  createShopKeyspace(world, hosts, 1)
  submitChange(world, nth(hosts, 0), {
    kind: 'alter',
    name: 'shop',
    replication: simpleStrategy(3),
  })
  world.run(3000)
  return { world, hosts }
}

/**
 * A joining node crashed while it was the only read replica of its ranges, and its join is being
 * rolled back.
 */
function clusterWithDeadSoleReadReplica(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(1, { seed: SEED, keepsData: true })
  createShopKeyspace(world, hosts, 1)
  const joiningHost = startJoiningHost(world, 'n9')
  const first = nth(hosts, 0)
  const isAt = (wanted: string) => (): boolean =>
    first.node?.record?.record.moves[0]?.stage === wanted
  world.until(() => (joiningHost.node?.ringView().copies.length ?? 0) > 0, 30_000)
  for (const { move } of joiningHost.node?.ringView().copies ?? [])
    world.sendCommand(joiningHost, { kind: 'copied', move })
  world.until(isAt('read-new'), 30_000, 1)
  world.crash(joiningHost)
  world.run(10_000)
  submitChange(world, first, { kind: 'remove', hostIds: [joiningHost.hostId], loseData: false })
  world.until(isAt('back'), 30_000)
  world.run(5000)
  return { world, hosts: [first, joiningHost] }
}

/** A decommission is blocked by another node that crashed during the move. */
function clusterWithBlockedDecommission(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(5, { seed: SEED, keepsData: true })
  createShopKeyspace(world, hosts)
  submitChange(world, nth(hosts, 0), { kind: 'leave', hostId: nth(hosts, 3).hostId, force: true })
  world.until(() => (nth(hosts, 0).node?.record?.record.moves.length ?? 0) > 0, 30_000)
  world.crash(nth(hosts, 4))
  world.run(10_000)
  return { world, hosts }
}

/** n5 restarted from an older snapshot of its disk and has lost its later Paxos promises. */
function clusterWithStaleDisk(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(5, { seed: SEED })
  const last = nth(hosts, 4)
  const restart = (): void => {
    world.crash(last)
    world.run(5000)
    world.start(last, world.seedsOf(last))
    world.run(5000)
  }
  restart()
  createShopKeyspace(world, hosts)
  world.crash(last)
  last.restoreBackup()
  world.start(last, world.seedsOf(last))
  world.run(10_000)
  return { world, hosts }
}

/** Half of the nodes have left while automatic rebalancing is off. */
function unbalancedCluster(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(8, { seed: SEED })
  const first = nth(hosts, 0)
  submitChange(world, first, { kind: 'configure', name: 'autoRebalance', value: 'false' })
  createShopKeyspace(world, hosts, 1)
  for (const { hostId } of hosts.slice(4)) {
    submitChange(world, first, { kind: 'leave', hostId, force: true })
    const hasLeft = (): boolean =>
      first.node?.record?.record.members.every((m) => m.hostId !== hostId) === true
    world.until(hasLeft, 30_000)
  }
  world.run(5000)
  return { world, hosts: hosts.slice(0, 4) }
}

function clusterAwaitingAutoReplace(): BootstrappedCluster {
  const { world, hosts } = bootstrapCluster(4, { seed: SEED })
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'autoReplace', value: 'true' })
  waitForRingRecord(world, hosts, ({ config }) => config.length > 0)
  world.crash(nth(hosts, 3))
  world.run(10_000)
  return { world, hosts }
}

/** All agents were upgraded to this version, but the ring is still at the previous level. */
function upgradedCluster(): BootstrappedCluster {
  let features = BASE_FEATURE_LEVEL
  const { world, hosts } = bootstrapCluster(3, {
    ...{ seed: SEED, keepsData: true },
    make: (options, now, { name }) => {
      const dc = name === 'n3' ? 'dc2' : 'dc1'
      return new Node({ ...options, dc, features }, now)
    },
  })
  features = NEXT_LEVEL
  for (const host of hosts) {
    world.crash(host)
    world.start(host, world.seedsOf(host))
    world.run(5000)
    publishNextBuild(world, host)
  }
  waitForRingRecord(world, hosts, ({ members }) =>
    members.every((member) => member.features === NEXT_LEVEL),
  )
  return { world, hosts }
}

function clusterWithoutRing(): BootstrappedCluster {
  const world = new World({ seed: SEED })
  const hosts = world.boot(3)
  world.run(5000)
  return { world, hosts }
}

const REPLACE = /^murmur agent --replace /
const REMOVE = /^murmur remove /
const CANCEL = /^murmur cancel /
const ONE_OF_FIVE: AdviceCase = {
  cause: 'one of five is down',
  build: () => clusterWithNodesDown(5, 1),
  remedies: [['start'], [REPLACE], [REMOVE]],
}

/**
 * The test cases of each finding. 'manual' means that the remedy is on the host (set the clock,
 * free disk space, change settings). A finding code means that the remedy is tested under that
 * code.
 */
const CASES_BY_FINDING: Readonly<
  Record<FindingCode, readonly AdviceCase[] | 'manual' | FindingCode>
> = {
  'node.down': [
    ONE_OF_FIVE,
    { cause: 'a node died while joining', build: clusterWithDeadJoiningNode, remedies: [[CANCEL]] },
  ],
  'ranges.degraded': [ONE_OF_FIVE],
  'voters.few': [
    {
      cause: 'one of four is down',
      build: () => clusterWithNodesDown(4, 1),
      remedies: [['start']],
    },
  ],
  'ranges.unavailable': [
    {
      cause: 'two of six are down',
      build: () => clusterWithNodesDown(6, 2),
      remedies: [['start'], [REMOVE]],
    },
    {
      cause: 'one of five is down, and the replication factor is 1',
      build: () => clusterWithNodesDown(5, 1, 1),
      remedies: [['start'], [REPLACE, /^murmur replace /], [REMOVE]],
    },
  ],
  'ring.frozen': [
    {
      cause: 'three of five are down',
      build: () => clusterWithNodesDown(5, 3),
      remedies: [['start']],
    },
  ],
  'locks.frozen': [
    {
      cause: 'four of five are down',
      build: () => clusterWithNodesDown(5, 4),
      remedies: [['start']],
    },
  ],
  'service.failing': 'manual',
  'node.expiring': [
    {
      cause: 'one of four is down, and autoReplace on',
      build: clusterAwaitingAutoReplace,
      remedies: [[/^murmur config set /]],
    },
  ],
  'intent.waits': [
    {
      cause: 'a removal finds no majority',
      build: clusterWithBlockedRemoval,
      remedies: [['start']],
    },
  ],
  'node.outside': [
    {
      cause: 'a new node died before it was admitted',
      build: clusterWithDeadNonMember,
      remedies: [[/^murmur forget /]],
    },
  ],
  'ring.none': [
    {
      cause: 'no agent has --expect',
      build: clusterWithoutRing,
      remedies: [[/^murmur cluster bootstrap/]],
    },
  ],
  'movement.waits': [
    { cause: 'a node died while joining', build: clusterWithDeadJoiningNode, remedies: [[CANCEL]] },
    {
      cause: 'the only read replica died',
      build: clusterWithDeadSoleReadReplica,
      remedies: [['start'], [REMOVE]],
    },
    {
      cause: 'a decommission waits for a dead node',
      build: clusterWithBlockedDecommission,
      remedies: [[CANCEL]],
    },
  ],
  'features.unused': [
    {
      cause: 'all agents were upgraded',
      build: upgradedCluster,
      remedies: [[/^murmur config upgrade$/]],
    },
  ],
  'copy.waits': 'movement.waits',
  'copies.unproved': 'node.down',
  'datacenter.down': 'node.down',
  'ring.uneven': [
    {
      cause: 'half of eight have left',
      build: unbalancedCluster,
      remedies: [[/^murmur rebalance$/]],
    },
  ],
  // `data-balance.medium.test.ts` follows its other step, which needs keyspace sizes.
  'data.uneven': 'ring.uneven',
  'replica.behind': 'manual',
  'voter.mute': [
    {
      cause: 'a ring voter has a stale disk',
      build: clusterWithStaleDisk,
      remedies: [['stop', REPLACE]],
    },
  ],
  'certificate.ends': 'manual',
  'certificate.refused': 'manual',
  'tokens.refused': 'manual',
  'address.shut': 'manual',
  'bind.loopback': 'manual',
  'udp.blocked': 'manual',
  'tcp.blocked': 'manual',
  'address.conflict': 'manual',
  'address.family': 'manual',
  'address.lost': 'manual',
  'link.broken': 'manual',
  'member.unreached': 'manual',
  'cluster.overloaded': 'manual',
  'member.suspected': 'manual',
  'member.silent': 'manual',
  'node.stalled': 'manual',
  'node.unstable': 'manual',
  'log.unwritable': 'manual',
  'settings.conflict': 'manual',
  'default.taken': 'manual',
  'seed.foreign': 'manual',
  'seed.http': 'manual',
  'program.too-old': 'manual',
  'ring.several': 'manual',
  'ring.founding': 'manual',
  'ring.too-large': 'manual',
  'ring.foreign': 'manual',
  'record.doubted': 'manual',
  'keyspace.few-nodes': 'manual',
  'rack.small': 'manual',
  'policy.waits': 'manual',
  'node.behind': 'manual',
  'node.banned': 'manual',
  'name.shared': 'manual',
  'datacenter.case': 'manual',
  'datacenter.unused': 'manual',
  'settings.differ': 'manual',
  'settings.uneven': 'manual',
  'clock.differs': 'manual',
  'clock.refused': 'manual',
  'members.full': 'manual',
  'encryption.partial': 'manual',
  'key.rotation': 'manual',
  'key.unknown': 'manual',
  'join.open': 'manual',
  'keyring.refused': 'manual',
  'disk.failing': 'manual',
  'state.lost': 'manual',
  'rows.refused': 'manual',
  'rows.engine': 'manual',
  'disk.low': 'manual',
  'rows.damaged': 'manual',
  'rows.lost': 'manual',
  'rows.old-disk': 'voter.mute',
  'database.unwritable': 'manual',
  'databases.full': 'manual',
  'locks.resting': 'manual',
  'data.mixed': 'manual',
  'store.behind': 'manual',
  'store.down': 'manual',
  'store.changed': 'manual',
  'store.no-repair': 'manual',
  'store.stale': 'manual',
  'store.silent': 'manual',
  'store.ahead': 'manual',
  'keyspace.unlisted': 'manual',
  'rows.unconfirmed': 'manual',
  'ring.recovering': 'manual',
}

function diagnoseFirstHost({ world, hosts }: BootstrappedCluster): Finding<string>[] {
  const host = nth(hosts, 0)
  const ring = assertDefined(host.node, 'the first host is running').ringView()
  return diagnose(getGossipView(world, host), ring, 1_700_000_000_000 + world.now)
}

/**
 * Runs a CLI command against the agent of the first host.
 * @returns the error output, or '' on success
 */
async function runCommandForError(cluster: BootstrappedCluster, command: string): Promise<string> {
  return omitWarnings((await runCommand(cluster, command)).err.text)
}

/** A change that is accepted may still warn about its risks. */
const omitWarnings = (text: string): string => text.replaceAll(/^Warning: .*\n/gm, '')

async function runCommand(
  { world, hosts }: BootstrappedCluster,
  command: string,
): Promise<FakeContext> {
  const sources = Promise.resolve(createVirtualAgentSources(world, nth(hosts, 0)))
  const api = await openApi({ host: '127.0.0.1', port: 0 }, sources)
  const context = new FakeContext()
  const [, ...args] = command.split(' ')
  // Set through the environment, because the advised commands would repeat an --api flag.
  context.env['MURMUR_API'] = api.address
  const code = await runCli(args, context)
  await api.close()
  expect(code === 0).toBe(omitWarnings(context.err.text) === '')
  return context
}

async function followStep(cluster: BootstrappedCluster, advice: string, step: Step): Promise<void> {
  const { world, hosts } = cluster
  if (step === 'stop') {
    expect(advice).toMatch(/Stop n\d/)
    world.crash(nth(hosts, hosts.length - 1))
    world.run(10_000)
    return
  }
  if (step === 'start') {
    expect(advice).toMatch(/^Start n\d.* again/)
    const dead = hosts.filter(({ node }) => node === undefined)
    for (const host of dead) world.start(host, world.seedsOf(host))
    return
  }
  const commands = advice.split('`').filter((_, i) => i % 2 === 1)
  const command = assertDefined(
    commands.find((candidate) => step.test(candidate)),
    `${String(step)} in: ${advice}`,
  )
  const [, replaced] =
    /--replace (\S+) --(?:join|seeds) \S+ --data-dir EMPTY-DIR/.exec(command) ?? []
  if (replaced === undefined) {
    expect(
      await runCommandForError(cluster, command.replace(/(\S+) --by ITS-NAME/, '$1 --by $1')),
    ).toBe('')
    return
  }
  // A replacement on the same host has the same name as the member that it replaces.
  const fresh: VirtualHost = world.add(replaced)
  fresh.replaces = replaced
  world.start(fresh, world.seedsOf(fresh))
  world.run(10_000)
}

test('every finding code has an advice test or is marked as needing manual action', () => {
  expect(Object.keys(CASES_BY_FINDING).sort()).toEqual(Object.keys(FINDINGS).sort())
})

const cases = Object.entries(CASES_BY_FINDING).flatMap(([code, adviceCases]) =>
  typeof adviceCases === 'string'
    ? []
    : adviceCases.flatMap(({ cause, build, remedies }) =>
        remedies.map((remedy) => ({ code, cause, build, remedy })),
      ),
)

describe.each(cases)('advice for $code when $cause', ({ code, build, remedy }) => {
  test(`clears the finding with ${remedy.map(String).join(' and ')}`, async () => {
    const cluster = build()
    const finding = diagnoseFirstHost(cluster).find((each) => each.code === code)
    const { next: advice } = assertDefined(
      finding,
      `${code} in ${JSON.stringify(diagnoseFirstHost(cluster))}`,
    )
    await runChecksAt(cluster.world, nth(cluster.hosts, 0), diagnoseFirstHost(cluster))
    for (const step of remedy) await followStep(cluster, advice, step)
    const isCleared = (): boolean => diagnoseFirstHost(cluster).every((each) => each.code !== code)
    expect(cluster.world.until(isCleared, 60_000, 500)).toBeDefined()
  })
})

/** Commands that are rejected, each with the follow-up command that the error suggests. */
const REJECTED_COMMANDS: readonly (readonly [
  typed: string,
  build: () => BootstrappedCluster,
  step: Step,
])[] = [
  [
    'murmur remove n5 n6',
    () => clusterWithNodesDown(6, 2),
    /^murmur remove n5 n6 --accept-data-loss$/,
  ],
  [
    'murmur remove n5',
    () => clusterWithNodesDown(5, 1, 1),
    /^murmur remove n5 --accept-data-loss$/,
  ],
  ['murmur remove n2', () => clusterWithNodesDown(5, 1), /^murmur decommission n2$/],
  ['murmur forget n5', () => clusterWithNodesDown(5, 1), /^murmur remove n5$/],
  ['murmur forget n2', () => clusterWithNodesDown(5, 1), /^murmur decommission n2$/],
  [
    'murmur keyspace create shop --replication dc1=3',
    clusterWithoutRing,
    /^murmur cluster bootstrap$/,
  ],
  [
    'murmur keyspace create shop --replication dc1=2',
    () => clusterWithNodesDown(5, 1),
    /^murmur keyspace alter /,
  ],
  [
    'murmur keyspace alter shops --replication dc1=2',
    () => clusterWithNodesDown(5, 1),
    /^murmur keyspace create /,
  ],
  ['murmur keyspace alter shop --replication dc1=1', clusterChangingReplication, CANCEL],
  [
    'murmur decommission n2',
    () => clusterWithNodesDown(4, 1, 4),
    /^murmur decommission n2 --force$/,
  ],
  ['murmur decommission n9', clusterWithDeadJoiningNode, CANCEL],
  ['murmur keyspace drop shops', () => clusterWithNodesDown(5, 1), /^murmur keyspace list$/],
  ['murmur cancel abc', () => clusterWithNodesDown(5, 1), /^murmur moves$/],
]

test.each(REJECTED_COMMANDS)(
  '%s is rejected with a suggested command that succeeds',
  async (commandLine, build, step) => {
    const cluster = build()
    const errorOutput = await runCommandForError(cluster, commandLine)
    expect(errorOutput).not.toBe('')
    await followStep(cluster, errorOutput, step)
  },
)

test('--replace with an ambiguous name is rejected, and the suggested host ID works', () => {
  const { world, hosts } = bootstrapCluster(4, { seed: SEED })
  const twin = startJoiningHost(world, 'n4')
  waitForRingRecord(world, [...hosts, twin], ({ members }) => members.length === 5)
  world.crash(twin)
  world.run(10_000)
  const byName = world.add('n8')
  const byHostId = world.add('n9')
  byName.replaces = 'n4'
  world.start(byName, world.seedsOf(byName))
  world.run(5000)
  const [rejectionSteps] = findEvents(world, 'ring.refused').map(({ event }) => event.steps)
  expect(rejectionSteps).toMatchObject([
    { how: expect.stringContaining(`--replace ${twin.hostId}`) },
  ])
  byHostId.replaces = twin.hostId
  world.start(byHostId, world.seedsOf(byHostId))
  waitForRingRecord(world, hosts, (record) => listRingMembers(record).join() === 'n1,n2,n3,n4,n9')
})

test.each([
  ['too few voters are', () => clusterWithNodesDown(5, 3), 'ring.frozen'],
  ['a quorum of replicas is not', () => clusterWithNodesDown(6, 2), 'ranges.unavailable'],
])("when %s available, a blocked change shows the doctor's advice", async (_, build, code) => {
  const cluster = build()
  const { next: advice, steps } = assertDefined(
    diagnoseFirstHost(cluster).find((each) => each.code === code),
    code,
  )
  const leave = 'murmur decommission n1 --force'
  expect((await runCommand(cluster, `${leave} --dry-run`)).out.text).toContain(advice)
  expect(await runCommandForError(cluster, leave)).toBe('')
  cluster.world.run(10_000)
  const { text } = (await runCommand(cluster, 'murmur moves')).out
  steps.forEach((step, index) => expect(text).toContain(`${index + 1}. ${formatStep(step)}`))
})

/** Harmless commands that advice and errors also suggest. Each must succeed exactly as written. */
const HARMLESS_COMMANDS = [
  'murmur health',
  'murmur describecluster',
  'murmur doctor',
  'murmur status',
  'murmur moves',
  'murmur config get',
  'murmur keyspace create NAME --replication dc1=3',
  'murmur keyspace list',
  'murmur services',
  'murmur info',
  'murmur top',
]
/**
 * These commands need more than a ring (tokens, keys, rows, locks, files, datacenters, connections
 * between agents or an older release) and have their own tests.
 */
const COMMANDS_TESTED_ELSEWHERE = [
  ...[
    'access',
    'agent',
    'datacenter',
    'drain',
    'key',
    'lock',
    'snapshot',
    'repair',
    'replay',
    'leave',
    'cluster join-token',
  ],
  ...['contract', 'explain', 'history', 'watch'],
]

test('harmless commands that the advice suggests succeed as written', async () => {
  const cluster = bootstrapCluster(3, { seed: SEED })
  for (const command of HARMLESS_COMMANDS)
    expect([command, await runCommandForError(cluster, command)]).toEqual([command, ''])
})

const RESET = 'murmur config reset app.schema'

test('config reset, as advised for a full ring record, removes a custom setting', async () => {
  const cluster = bootstrapCluster(1, { seed: SEED })
  const { world, hosts } = cluster
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'app.schema', value: '7' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 1)
  expect(await runCommandForError(cluster, RESET)).toBe('')
  waitForRingRecord(world, hosts, ({ config }) => config.length === 0)
})

test('every command that the doctor, the planner or the API suggests is covered by a test', () => {
  const steps = Object.values(CASES_BY_FINDING).flatMap((adviceCases) =>
    typeof adviceCases === 'string'
      ? []
      : adviceCases.flatMap(({ remedies }) => remedies.flat().map(String)),
  )
  const rejectedCommands = REJECTED_COMMANDS.flatMap(([commandLine, , step]) => [
    commandLine,
    String(step),
  ])
  const testedCommands = [
    ...steps,
    ...rejectedCommands,
    ...HARMLESS_COMMANDS,
    RESET,
    'murmur cluster recover',
  ].join('\n')
  const folders = ['cluster', 'locks', 'reports', 'stops', 'node', 'operations', 'agent/api']
  const suggestedCommands = readSources(...folders.map((name) => `src/${name}`)).flatMap(
    ({ text }) =>
      [
        ...text.matchAll(
          /(?<=[$][{](?:remoteC|c)ommand\(')((?:cluster|config|keyspace) [a-z-]+|[a-z]+)/g,
        ),
      ].map(([, command = '']) => command),
  )
  expect(suggestedCommands.length).toBeGreaterThan(10)
  const untested = suggestedCommands.filter(
    (command) =>
      !COMMANDS_TESTED_ELSEWHERE.includes(command) && !testedCommands.includes(`murmur ${command}`),
  )
  expect(untested).toEqual([])
})
