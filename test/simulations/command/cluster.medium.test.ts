/** Tests `murmur simulate cluster`, and the `config set` that applies its answer, against the API of simulated agents. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { parse } from 'yaml'
import { modelCluster } from '../../../simulations/command/cluster/model.ts'
import { formatTradeOff } from '../../../simulations/command/cluster/trade-off.ts'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { GroupTally } from '../../../simulations/command/sweep/tally.ts'
import { World, type WorldOptions } from '../../../simulations/engine/world.ts'
import { SETTINGS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { ScriptedCluster } from '../../cli/scripted-cluster.ts'
import { getRingEpoch } from '../../cluster/simulated/ring-helpers.ts'

const DATACENTERS = ['east', 'east', 'east', 'west', 'west', 'south']

let folder = ''
let cluster: ScriptedCluster | undefined
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-simulate-cluster-'))
})
afterEach(async () => {
  await cluster?.close()
  rmSync(folder, { recursive: true })
})

/** @param settings what each agent gossips as its own settings */
function startCluster(
  settings: readonly string[] = [],
  options: Partial<WorldOptions> = {},
): World {
  const between = (one: string, other: string, of: number) =>
    ({ between: [one, other], link: { delay: { kind: 'constant', of } } }) as const
  const links = [
    between('east', 'west', 20),
    between('east', 'south', 50),
    between('west', 'south', 60),
  ]
  const world = new World({ seed: 1, expect: DATACENTERS.length, tokens: 4, links, ...options })
  const hosts = DATACENTERS.map((dc, i) => world.add(`n${i + 1}`, { dc, rack: `r${i % 2}` }))
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(1000)
  for (const [i, host] of hosts.entries())
    world.sendCommand(host, {
      kind: 'publish',
      key: SETTINGS_METADATA_KEY,
      value: encodeUtf8(settings[i] ?? ''),
    })
  world.run(30_000)
  cluster = new ScriptedCluster(world)
  return world
}

async function murmur(line: string, asksAgent = true) {
  const context = new FakeContext()
  context.cwd = folder
  const api = asksAgent ? ['--api', (await cluster?.open('n1')) ?? ''] : []
  const code = await runCli([...line.split(' '), ...api], context)
  return { code, out: context.out.text, err: context.err.text }
}

const Mean = v.looseObject({ mean: v.number(), runs: v.number() })
const Sweep = v.object({
  command: v.string(),
  groups: v.array(
    v.object({ varied: v.unknown(), spreads: v.looseObject({ deadHostLastMs: Mean }) }),
  ),
})
const parseSweep = ({ out }: { out: string }) => v.parse(Sweep, JSON.parse(out))
const readSaved = (file: string): unknown => parse(readFileSync(join(folder, file), 'utf8'))

test('the saved file has the cluster, and repeats the results without it', async () => {
  const world = startCluster(DATACENTERS.map(() => 'profile=calm phiThreshold=6 stableRounds=3'))
  const epoch = getRingEpoch(world.host('n1'))
  const sweep = parseSweep(
    await murmur('simulate cluster --set phiThreshold=16 --save a.yaml --json'),
  )
  const link = (between: string[], median: number) => ({ between, link: { delay: { median } } })
  expect(readSaved('a.yaml')).toMatchObject({
    nodes: DATACENTERS.map((dc, i) => ({ name: `n${i + 1}`, dc, rack: `r${i % 2}` })),
    links: [
      {},
      {},
      link(['east', 'west'], 20),
      link(['east', 'south'], 50),
      link(['west', 'south'], 50),
    ],
  })
  expect(readSaved('a.yaml')).toHaveProperty('settings', { profile: 'calm', phiThreshold: 6 })
  expect(sweep.groups).toMatchObject([
    { varied: { phiThreshold: '6' }, spreads: { deadHostLastMs: { runs: 10 } } },
    { varied: { phiThreshold: '16' } },
  ])
  const [present = 0, patient = 0] = sweep.groups.map(({ spreads }) => spreads.deadHostLastMs.mean)
  expect(patient).toBeGreaterThan(1.5 * present)
  world.run(5000)
  expect(getRingEpoch(world.host('n1'))).toBe(epoch)
  await cluster?.close()
  expect(parseSweep(await murmur(`${sweep.command.replace('murmur ', '')} --json`, false))).toEqual(
    sweep,
  )
})

test('the printed command applies a row, which the next simulation takes as present', async () => {
  const world = startCluster()
  const { out } = await murmur(
    'simulate cluster --seed 1 --set phiAcceptablePause=7s --save a.yaml',
  )
  const line = out.trimEnd().split('\n').at(-1)?.trim() ?? ''
  expect(line).toBe(`murmur config set phiAcceptablePause 7000 --api ${await cluster?.open('n1')}`)
  expect((await murmur(line.replace('murmur ', ''), false)).code).toBe(0)
  world.run(10_000)
  await murmur('simulate cluster --dry-run --save b.yaml')
  expect(readSaved('b.yaml')).toHaveProperty('settings', {
    profile: 'lan',
    phiAcceptablePause: 7000,
  })
  expect(JSON.parse((await murmur('info --json')).out)).toMatchObject({
    settings: { phiAcceptablePause: 7000 },
    overriddenSettings: { phiAcceptablePause: 500 },
  })
})

test.each<[string, string, Partial<WorldOptions>]>([
  ['--profile wan', '--profile=wan', {}],
  // The profile would otherwise change this present value.
  ['--profile wan --set crashTimeout=400', '--crash-timeout=400', {}],
  // Without a seventh node, there is no ring.
  ['--set phiThreshold=12', '--phi-threshold=12', { expect: 7 }],
])(
  '%s ends with the flag for a restart where no command applies it',
  async (flags, flag, options) => {
    startCluster([], options)
    const { out } = await murmur(`simulate cluster --seed 1 --save a.yaml ${flags}`)
    expect(out.trimEnd().split(' ').at(-1)).toBe(flag)
    expect(out).not.toContain('murmur config set')
  },
)

test('a later call reuses the runs of --data although the round trips have changed, and keeps an edited file', async () => {
  const world = startCluster()
  const line = 'simulate cluster --seeds 1-2 --data runs --json'
  const first = parseSweep(await murmur(line))
  world.network.links.addOverride({ link: { delay: { kind: 'constant', of: 30 } } })
  world.run(20_000)
  expect(parseSweep(await murmur(line))).toEqual(first)
  writeFileSync(join(folder, 'mine.yaml'), 'nodes: 3\n')
  expect((await murmur('simulate cluster --save mine.yaml')).code).toBe(2)
  expect(readSaved('mine.yaml')).toEqual({ nodes: 3 })
})

test('the settings are those of most agents, and the others are named', async () => {
  startCluster(['phiThreshold=3'])
  await murmur('simulate cluster --dry-run --save a.yaml')
  expect(readSaved('a.yaml')).toHaveProperty('settings', { profile: 'lan' })
  expect(readFileSync(join(folder, 'a.yaml'), 'utf8')).toMatch(/Assumed[^{]*\bn1\b[^{]*\nname:/)
})

test('a member that is down is left out', async () => {
  const world = startCluster()
  world.crash(world.host('n3'))
  world.run(10_000)
  await murmur('simulate cluster --dry-run --save a.yaml')
  expect(readSaved('a.yaml')).toHaveProperty('nodes.length', DATACENTERS.length - 1)
})

test('the table has the least and the median time to the first down', () => {
  const tally = new GroupTally('murmur', {})
  for (const deadHostFirstMs of [100, 200, 900]) tally.add({ deadHostFirstMs })
  const [, row] = formatTradeOff([tally.group], {}, new FakeContext())
  expect(row?.match(/\d+/g)).toEqual(['100', '200'])
})

test('any names give a valid scenario, and --nodes keeps the proportions', () => {
  const members = ['a b', 'a:b', 'a b', 'é', 'é', 'é'].map((dc, i) => {
    return { name: 'my host', dc, rack: '#1', isSelf: i === 0, roundTrip: 0.01 }
  })
  const survey = {
    members,
    downCount: 0,
    applicationHostCount: 0,
    settings: { profile: 'lan' },
    differing: [],
    isTunable: true,
  } as const
  const countByDc = (count: number | undefined): number[] => {
    const parsed = parseGossipScenario(parse(modelCluster(survey, count).text), 'cluster')
    const nodes = parsed.kind === 'scenario' ? parsed.buildScenario(1).nodes : []
    return [...Map.groupBy(nodes, ({ dc }) => dc).values()].map(({ length }) => length)
  }
  expect(countByDc(undefined)).toEqual([2, 1, 3])
  expect(countByDc(600)).toEqual([200, 100, 300])
  expect(() => modelCluster({ ...survey, members: members.slice(0, 1) }, undefined)).toThrow(
    '--nodes',
  )
  const unmeasured = members.map((member) => ({ ...member, roundTrip: null }))
  expect(() => modelCluster({ ...survey, members: unmeasured }, undefined)).toThrow('a_b')
})

test('config lists a value only while it is set, and warns of what a change does', async () => {
  const world = startCluster(['', 'phiThreshold=16'])
  const library = world.add('library', { gossipOnly: true })
  world.start(library, [world.host('n1').address])
  world.run(5000)
  const change = async (line: string): Promise<unknown> => {
    const { warnings } = JSON.parse((await murmur(`config ${line} --json`)).out) as {
      warnings: unknown
    }
    world.run(10_000)
    return warnings
  }
  const isListed = async () =>
    (await murmur('config get --json')).out.includes('"name": "phiThreshold"')
  expect(await change('set phiThreshold 12 --dry-run')).toEqual(
    expect.arrayContaining([
      expect.objectContaining({ code: 'setting-lowered', nodes: ['n2'] }),
      expect.objectContaining({ code: 'own-values' }),
      expect.objectContaining({ code: 'setting-not-followed', nodes: ['library'] }),
    ]),
  )
  expect(await isListed()).toBe(false)
  await change('set phi-threshold 1')
  expect(await isListed()).toBe(true)
  expect(await change('set phiAcceptablePause 0')).toContainEqual(
    expect.objectContaining({ code: 'setting-conflict' }),
  )
  expect(await change('reset phiThreshold')).toMatchObject([{ code: 'own-values' }])
  expect(await isListed()).toBe(false)
  expect((await murmur('config set phiThreshold 17')).code).toBe(1)
  expect((await murmur('config set phiThreshold 12 --node n1')).code).toBe(2)
})
