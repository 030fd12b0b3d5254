/**
 * Every command that takes a node accepts its name, its host ID, and its address with or without the
 * port, and refuses a reference that fits two nodes. The commands run against the real API.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import type { Command } from 'commander'
import { openApi } from '../../src/agent/api/server.ts'
import { Journal } from '../../src/agent/events/journal.ts'
import { acceptsApiFlag } from '../../src/cli/client/command-lookup.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { runToExitCode } from '../../src/cli/command-outcome.ts'
import { getCommandPath } from '../../src/cli/token-guard.ts'
import type { NodeCommand } from '../../src/node/node.ts'
import { withCurrentNames } from '../../src/cluster/record/current-names.ts'
import type { MemberView } from '../../src/gossip/view.ts'
import { withFeatures } from '../agent/fake-sources.ts'
import { createApiSources } from '../agent/large-ring.ts'
import { createJoiningNode, hostIdFor } from '../cluster/fixture.ts'
import { createGossipView, createMember, createRingView } from '../cluster/views.ts'
import { FakeContext } from './fake-context.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { STANDBY_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { encodeStandby } from '../../src/cluster/changes/wire/standby-metadata.ts'

const UP = { liveness: 'up' } as const
const DOWN = { liveness: 'down' } as const
/** After Ctrl-C or `murmur leave`. */
const STOPPED = { liveness: 'down', gone: 'left' } as const
const STANDBY = {
  ...UP,
  facts: [{ key: STANDBY_METADATA_KEY, value: encodeStandby(true), version: 1 }],
}

const MEMBERS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7@dc2/rack1']
const ring = createFirstRecord(
  MEMBERS.map((spec) => createJoiningNode(spec, 8, MAX_FEATURE_LEVEL)),
  0,
)
/** n8 and n9 are not in the ring. */
const OTHERS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8', 'n9'].map((name) =>
  createMember(name, ['n6', 'n7'].includes(name) ? DOWN : UP),
)

const ROLES = {
  'live member': { target: 'n4', twin: 'n5', state: UP, twinStates: [UP, DOWN, STOPPED] },
  'dead member': { target: 'n4', twin: 'n5', state: DOWN, twinStates: [UP, DOWN, STOPPED] },
  'live non-member': { target: 'n8', twin: 'n9', state: UP, twinStates: [UP] },
  standby: { target: 'n8', twin: 'n9', state: STANDBY, twinStates: [UP] },
  'dead non-member': { target: 'n8', twin: 'n9', state: DOWN, twinStates: [UP, DOWN] },
} as const

/** For each parameter that takes a node: a command line, and the kind of node that it applies to. */
const USES: Readonly<Record<string, readonly [string, keyof typeof ROLES]>> = {
  'explain node': ['explain NODE', 'live member'],
  'gossipinfo node': ['gossipinfo NODE', 'live member'],
  'leave node': ['leave NODE', 'live member'],
  'drain node': ['drain NODE', 'live member'],
  'decommission nodes': ['decommission NODE', 'live member'],
  'decommission --to': ['decommission n4 --to NODE --dry-run', 'standby'],
  'reweight node': ['reweight NODE 2', 'live member'],
  'config get --node': ['config get --node NODE', 'live member'],
  'config set --node': ['config set logLevel debug --node NODE', 'live member'],
  'config reset --node': ['config reset logLevel --node NODE', 'live member'],
  'locks --holder': ['locks --holder NODE --json', 'live member'],
  'remove nodes': ['remove NODE', 'dead member'],
  'replace node': ['replace NODE --by n9', 'dead member'],
  'replace --by': ['replace n6 --by NODE', 'live non-member'],
  'datacenter remove --also-remove': [
    'datacenter remove dc2 --also-remove NODE --dry-run',
    'dead member',
  ],
  'forget node': ['forget NODE', 'dead non-member'],
  'wait --normal': ['wait --normal NODE --timeout 0', 'live non-member'],
  'wait --standby': ['wait --standby NODE --timeout 0', 'live non-member'],
  'wait --gone': ['wait --gone NODE --timeout 0', 'live member'],
}

const context = new FakeContext()

function listCommands(parent: Command = buildProgram(context)): Command[] {
  return parent.commands.flatMap((each) => [each, ...listCommands(each)])
}

const agentCommands = listCommands().filter(
  (each) => acceptsApiFlag(each) && each.name() !== 'agent',
)

/** @param changes the attributes of some members, by their original names */
function createCluster(changes: Readonly<Record<string, Partial<MemberView>>>) {
  const view = createGossipView(...OTHERS.map((each) => ({ ...each, ...changes[each.name] })))
  const getCurrentName = (id: string) => view.members.find(({ hostId }) => hostId === id)?.name
  const record = withCurrentNames(ring, { getCurrentName })
  const submitted: (NodeCommand | 'stop')[] = []
  const { digest } = ring
  const peers = view.members.map(({ hostId, liveness }) => ({
    hostId,
    present: liveness === 'up',
    clusterId: digest,
    epoch: 1,
    digest,
    votes: true,
    served: null,
  }))
  return { view, record, ringView: createRingView(record, { history: [ring], peers }), submitted }
}

let cluster = createCluster({})
let api: Awaited<ReturnType<typeof openApi>>

beforeAll(async () => {
  const journal = new Journal({ name: 'n1', hostId: cluster.view.self }, Date.now)
  const initial = createApiSources(cluster.view, cluster.ringView, journal)
  // The lock voters report one lock, which n4 holds.
  const holder = { session: { host: hostIdFor('n4') }, since: 0, note: '' }
  const locks = [{ name: 'backup', token: 1, holder, waiting: 0 }]
  const list = () => Promise.resolve({ kind: 'lock.listed', locks, next: null })
  Object.assign(initial.locks, { list, host: { record: () => cluster.record.record } })
  const sources = withFeatures({
    ...initial,
    view: () => cluster.view,
    record: () => cluster.record,
    ring: () => cluster.ringView,
    command: (command) => void cluster.submitted.push(command),
    stop: () => void cluster.submitted.push('stop'),
  })
  api = await openApi({ host: '127.0.0.1', port: 0 }, Promise.resolve(sources))
})
afterAll(() => api.close())

async function run(
  line: string,
  changes: Parameters<typeof createCluster>[0] = {},
  apiVariable = api.address,
) {
  cluster = createCluster(changes)
  for (const { chunks } of [context.out, context.err]) chunks.length = 0
  context.env['MURMUR_API'] = apiVariable
  // A program remembers the options that it has parsed, and would warn of them as repeated.
  const parse = () => buildProgram(context).parseAsync(line.split(' '), { from: 'user' })
  const code = await runToExitCode(parse, context)
  return { code, text: context.out.text + context.err.text, submitted: cluster.submitted }
}

test('the table has every parameter that names a node to an agent', () => {
  const parameters = agentCommands.flatMap((command) =>
    [
      ...command.registeredArguments.map((each) => each.name()).filter((it) => /^nodes?$/.test(it)),
      ...command.options.filter(({ flags }) => /<NODES?>/.test(flags)).map(({ long }) => long),
    ].map((parameter) => `${getCommandPath(command)} ${parameter ?? ''}`),
  )
  // The planner changes a hypothetical ring, in which nodes have only names. A history also has
  // the nodes that had a name before.
  const live = parameters.filter((each) => !/^(plan|history) /.test(each))
  expect(live.sort()).toEqual(Object.keys(USES).sort())
})

describe.each(Object.values(USES))('murmur %s', (line, role) => {
  const { target, twin, state, twinStates } = ROLES[role]
  const attributes = { ...state, name: 'db1', address: '127.0.9.1:7946' }
  const runFor = async (reference: string, twinAttributes: Partial<MemberView> = {}) => {
    const result = await run(line.replace('NODE', reference), {
      [target]: attributes,
      [twin]: twinAttributes,
    })
    // Advice repeats the reference as it was typed.
    const text = result.text.replaceAll(`--node ${reference}`, '--node NODE')
    // Only an address gets this warning, which change-outcomes.medium.test.ts covers.
    const warns = line.startsWith('wait --gone') && reference.startsWith('127.')
    return { ...result, text: warns ? text.replace(/^Warning: .*\n/, '') : text }
  }

  test('does the same for a name, an address and a host as for the host ID', async () => {
    const expected = await runFor(hostIdFor(target))
    for (const reference of ['db1', '127.0.9.1:7946', '127.0.9.1'])
      expect([reference, await runFor(reference)]).toEqual([reference, expected])
    expect(expected.text).toContain(line.startsWith('replace n6') ? 'n6' : 'db1')
    // A filter that matches no node lists nothing, and succeeds.
    const unknown = await runFor('127.0.9.2')
    expect(unknown).toMatchObject({ code: line.startsWith('locks') ? 0 : 1, submitted: [] })
    expect(unknown.text).not.toContain('db1')
  })

  test.each(twinStates)('refuses what also fits a node that is %j', async (twinState) => {
    const twinAttributes = { ...twinState, name: 'db1', address: '127.0.9.1:7947' }
    // As a filter, a name selects all nodes that have it.
    for (const reference of line.startsWith('locks') ? ['127.0.9.1'] : ['db1', '127.0.9.1']) {
      const { code, text, submitted } = await runFor(reference, twinAttributes)
      expect({ code, submitted }).toEqual({ code: 1, submitted: [] })
      for (const name of [target, twin]) expect(text).toContain(hostIdFor(name))
    }
    expect(await runFor('127.0.9.1:7946', twinAttributes)).toEqual(
      await runFor(hostIdFor(target), twinAttributes),
    )
  })
})

test.each([UP, DOWN, STOPPED])(
  '`locks --holder` lists the locks for a name that a node shares which is %j',
  async (state) => {
    const { code, text } = await run('locks --holder n4 --json', { n5: { ...state, name: 'n4' } })
    expect([code, text]).toEqual([0, expect.stringContaining(hostIdFor('n4'))])
  },
)

test.each([
  ['changes', { kind: 'leave', node: 'n4' }, 404],
  ['changes', { kind: 'remove', nodes: ['n4'] }, 404],
  ['changes', { kind: 'reweight', node: 'n4', weight: 2 }, 404],
  ['changes', { kind: 'replace', node: 'n4', by: 'n1' }, 404],
  ['changes', { kind: 'replace', node: 'n6', by: 'n8' }, 404],
  ['changes', { kind: 'forget', node: 'n8' }, 409],
  ['datacenters/remove', { datacenters: ['dc2'], alsoRemove: ['n4'] }, 404],
])('an ambiguous name in POST /v1/%s %j has the released status %i', async (path, body, status) => {
  cluster = createCluster({ n5: { name: 'n4' }, n9: { name: 'n8' } })
  const request = { method: 'POST', body: JSON.stringify(body) }
  const response = await fetch(`http://${api.address}/v1/${path}`, request)
  expect([response.status, await response.json()]).toMatchObject([
    status,
    { error: { code: 'node.ambiguous' } },
  ])
})

test("a member's former name selects it only while no node has that name", async () => {
  const renamed = { n4: { name: 'db1' } }
  expect((await run('decommission n4', renamed)).submitted).toMatchObject([
    { change: { hostId: hostIdFor('n4') } },
  ])
  for (const state of [UP, STOPPED]) {
    const result = await run('decommission n4', { ...renamed, n8: { ...state, name: 'n4' } })
    expect(result).toMatchObject({ code: 1, submitted: [] })
  }
})

test('a dead member can be removed by the name and address that its successor shares', async () => {
  const { name, address } = createMember('n6')
  for (const reference of [name, address])
    expect((await run(`remove ${reference}`, { n8: { name, address } })).submitted).toMatchObject([
      { change: { hostIds: [hostIdFor('n6')] } },
    ])
})

test('`explain` gives a healthy node no advice that is meant for its dead namesake', async () => {
  const { text } = await run(`explain ${hostIdFor('n4')} --json`, { n4: { name: 'n6' } })
  expect(JSON.parse(text)).toMatchObject({ verdict: 'up', next: null, steps: [] })
})

test.each(['decommission', 'drain', 'leave'])(
  '`murmur %s` without a node names the one that it stops',
  async (line) => {
    const { code, text, submitted } = await run(line)
    expect([code, submitted.length, text]).toEqual([0, 1, expect.stringMatching(/\bn1\b/)])
  },
)

test('`decommission --to` submits one request, and takes only one node', async () => {
  expect((await run('decommission n4 --to n8', { n8: STANDBY })).submitted).toMatchObject([
    { change: { hostId: hostIdFor('n4'), to: { hostId: hostIdFor('n8') } } },
  ])
  expect(await run('decommission n4 n5 --to n8', { n8: STANDBY })).toMatchObject({
    code: 2,
    submitted: [],
  })
})

const DESTRUCTIVE_VERBS =
  /^(decommission|remove|replace|forget|leave|drain|drop|delete|cancel|reset)$/

test('every command that stops or removes something rejects an empty --api', async () => {
  const destructive = agentCommands.filter((each) => DESTRUCTIVE_VERBS.test(each.name()))
  expect(destructive.length).toBeGreaterThanOrEqual(14)
  for (const command of destructive) {
    const words = [
      getCommandPath(command),
      ...command.registeredArguments.map(() => 'n4'),
      ...command.options.flatMap(({ mandatory, long = '' }) => (mandatory ? [long, 'n8'] : [])),
    ].join(' ')
    for (const flag of ['--api ', '--api='])
      expect([words, await run(`${words} ${flag}`)]).toEqual([
        words,
        { code: 2, text: expect.stringContaining('--api is empty'), submitted: [] },
      ])
  }
})

test('`decommission` rejects an empty MURMUR_API if that would choose the node', async () => {
  const rejected = await run('decommission --dry-run', {}, '')
  expect(rejected).toMatchObject({ code: 2, text: expect.stringContaining('MURMUR_API') })
  expect((await run(`decommission --api ${api.address}`, {}, '')).submitted).toHaveLength(1)
})

test('a query with an empty --api contacts the default agent', async () => {
  expect((await run('info --api=')).code).toBe(0)
})
