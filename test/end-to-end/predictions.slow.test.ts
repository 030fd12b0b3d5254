/**
 * One small cluster goes through a join, a decommission, an exchange and a removal. For each node,
 * `plan change`, `--dry-run` and `simulate rebalance` must predict what it then really streams.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import * as v from 'valibot'
import type { Check } from '../../simulations/checkers/check.ts'
import { resolveScenario } from '../../simulations/command/library/resolve.ts'
import { World } from '../../simulations/engine/world.ts'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.ts'
import { assertDefined, at } from '../../src/base/assert.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { getAgentPaths } from '../../src/cli/client/local-agents.ts'
import { ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import { decodeRecord, encodeRecord } from '../../src/cluster/record/record-codec.ts'
import { rangeContains, rangeFraction, type Range } from '../../src/ring/range.ts'
import { compareTokens, parseToken, tokenOf, type Token } from '../../src/ring/token.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'

const TOKENS = 4
const KEYS = Array.from({ length: 1000 }, (_, i) => `key${i}`)
const VALUE_BYTES = 100
const PATIENT = { timeoutMs: TEST_TIMEOUT_MS }

/** The fractions of the ring that nodes receive, each with the node's name. */
type Receipts = readonly (readonly [name: string, share: number])[]

interface Change {
  readonly joining?: string
  readonly leaving?: string
  readonly dead?: string
}

const Plan = v.object({ nodes: v.array(v.object({ name: v.string(), receives: v.number() })) })
const Flows = v.array(v.object({ to: v.string(), share: v.number() }))
const DryRun = v.object({ plan: v.object({ copies: v.tuple([v.object({ flows: Flows })]) }) })
const StreamEvent = v.variant('event', [
  v.object({ event: v.literal('ring.copy'), move: v.string(), ranges: v.array(v.string()) }),
  v.object({
    event: v.literal('ring.streamed'),
    move: v.string(),
    sources: v.array(v.object({ bytes: v.number() })),
  }),
])

let cluster: LiveCluster
/** The movements whose streams have been compared. */
const earlierMoves = new Set<string>()

async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await cluster.runInProcess(...args, '--api', cluster.url('n1'))
  expect({ args, code, err }).toMatchObject({ code: 0 })
  return out
}

async function runLocal(...args: string[]): Promise<undefined> {
  expect(await cluster.murmur('local', ...args)).toMatchObject({ code: 0 })
}

beforeAll(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
  const up = `up -n 4 --expect 4 --base-port ${await freeBasePort()} --detach`
  // A stalled agent must not be marked down, which would change the plans. A crash is still noticed.
  const flags = `--kv --tokens ${TOKENS} --min-free-disk 1 --log-format json --log-level debug --suspicion-factor 60 --gossip-period 100 --min-downtime 0`
  await runLocal(...`${up} -- ${flags}`.split(' '))
  await until(
    async () => (await callAgent(cluster.url('n1'), 'GET /v1/ring', {}, PATIENT)).epoch !== null,
  )
  await run('keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  const rows = KEYS.map((key) => `${key},${'x'.repeat(VALUE_BYTES)}\n`)
  writeFileSync(join(cluster.folder, 'rows.csv'), rows.join(''))
  await run('kv', 'import', 'shop', 'rows.csv', '--consistency', 'ALL')
})
afterAll(() => cluster.close())

test('three predictions equal what each agent streams, for four kinds of change', async () => {
  // A join has no dry run.
  await expectPredicted({ joining: 'n5' }, () => runLocal('add'))

  await expectPredicted({ joining: 'n6', leaving: 'n2' }, async () => {
    await run('config', 'set', 'batchWindow', '3600', '--wait')
    const added = runLocal('add')
    await untilPending(1, ['n1', 'n2', 'n3', 'n4', 'n5'])
    const dryRun = await readDryRun('decommission', 'n2')
    await run('decommission', 'n2')
    await untilPending(2, ['n1', 'n2', 'n3', 'n4', 'n5'])
    await run('config', 'reset', 'batchWindow', '--wait')
    await added
    return dryRun
  })

  await expectPredicted({ leaving: 'n3' }, async () => {
    const dryRun = await readDryRun('decommission', 'n3')
    await run('decommission', 'n3')
    return dryRun
  })

  await expectPredicted({ dead: 'n4' }, async () => {
    await runLocal('kill', 'n4')
    await until(async () =>
      (await cluster.status('n1')).nodes.some((it) => it.name === 'n4' && it.liveness === 'down'),
    )
    const dryRun = await readDryRun('remove', 'n4')
    await run('remove', 'n4')
    return dryRun
  })
})

/** @param perform makes the change, and returns the result of its dry run if it has one */
async function expectPredicted(
  change: Change,
  perform: () => Promise<Receipts | undefined>,
): Promise<void> {
  const { nodes } = await callAgent(cluster.url('n1'), 'GET /v1/ring', {}, PATIENT)
  const departing = change.leaving ?? change.dead
  const members = [...nodes.map(({ name }) => name), change.joining ?? []]
    .flat()
    .filter((name) => name !== departing)
    .sort()
  const planned = await readPlan(change, at(nodes, 0).rack)
  const simulated = simulate(change, nodes)
  const dryRun = await perform()
  await until(async () => {
    const ring = await callAgent(cluster.url('n1'), 'GET /v1/ring', {}, PATIENT)
    return (
      ring.nodes
        .map(({ name, state }) => `${name} ${state}`)
        .sort()
        .join() === members.map((name) => `${name} normal`).join()
    )
  })
  const streamed = sumByNode(await readStreams(members))
  expect(streamed).not.toEqual({})
  expect({ change, planned: sumByNode(planned), simulated: sumByNode(simulated) }).toEqual({
    change,
    planned: streamed,
    simulated: streamed,
  })
  if (dryRun !== undefined) expect(sumByNode(dryRun)).toEqual(streamed)
}

/** Rounds, because each prediction adds the same ranges in another order. */
function sumByNode(receipts: Receipts): Record<string, number> {
  const sums = new Map<string, number>()
  for (const [name, share] of receipts) if (share > 0) sums.set(name, share + (sums.get(name) ?? 0))
  return Object.fromEntries([...sums].map(([name, sum]) => [name, Number(sum.toFixed(9))]))
}

function untilPending(count: number, names: readonly string[]): Promise<void> {
  return until(async () => {
    const views = await Promise.all(
      names.map((name) => callAgent(cluster.url(name), 'GET /v1/moves', {}, PATIENT)),
    )
    return views.every(({ intents }) => intents.length === count)
  })
}

async function readPlan({ joining, leaving, dead }: Change, rack: string): Promise<Receipts> {
  const departing = leaving ?? dead
  const flags = [
    ...(joining === undefined ? [] : ['--add', `${joining}:dc1:${rack}`]),
    ...(departing === undefined ? [] : ['--remove', departing]),
  ]
  const { nodes } = v.parse(Plan, JSON.parse(await run('plan', 'change', ...flags, '--json')))
  return nodes.map(({ name, receives }) => [name, receives])
}

/** A dry run has no plan while the change would have to wait. */
async function readDryRun(...args: string[]): Promise<Receipts> {
  let result: unknown
  await until(async () => {
    const { out } = await cluster.runInProcess(
      ...args,
      '--dry-run',
      '--json',
      '--api',
      cluster.url('n1'),
    )
    result = out === '' ? undefined : JSON.parse(out)
    return v.is(DryRun, result)
  })
  return v.parse(DryRun, result).plan.copies[0].flows.map(({ to, share }) => [to, share])
}

/** Simulates the change of a ring with these tokens. */
function simulate(
  change: Change,
  nodes: readonly { name: string; tokens: readonly string[] }[],
): Receipts {
  const names = [...nodes.map(({ name }) => name), change.joining ?? []].flat()
  // The simulator chooses who departs, so that node gets the name and the tokens of the real one.
  const options = {
    ...{ nodes: nodes.length, racks: 1, tokens: TOKENS, size: '1MiB' },
    ...{
      joins: change.joining ? 1 : 0,
      leaves: change.leaving ? 1 : 0,
      deaths: change.dead ? 1 : 0,
    },
  }
  const scenario = resolveScenario(
    { scenario: 'rebalance', options, settings: { batchWindow: 5 } },
    {},
    1,
  )
  const { leaving, dead } = assertDefined(scenario.ring, 'a ring')
  const realNames = new Map(scenario.nodes.map(({ name }, i) => [name, at(names, i)]))
  for (const departing of [...leaving, ...dead]) {
    const real = change.leaving ?? change.dead ?? ''
    realNames.set(at(scenario.nodes, names.indexOf(real)).name, realNames.get(departing) ?? '')
    realNames.set(departing, real)
  }
  const getTokens = (name: string): Token[] =>
    (nodes.find((node) => node.name === realNames.get(name))?.tokens ?? [])
      .map(toToken)
      .sort(compareTokens)
  const receipts: [string, number][] = []
  const observer: Check = {
    name: 'streams',
    onEvent(event, { name }) {
      if (event.kind === 'ring.copy')
        for (const { share } of event.tasks) receipts.push([realNames.get(name) ?? '', share])
    },
  }
  const settle = replaceFirstTokens(getTokens)
  const measuredRun = new MeasuredRun(scenario, 1, { checked: true, extraChecks: [() => observer] })
  settle.mockRestore()
  while (measuredRun.step(Infinity)) continue
  const total = receipts.reduce((sum, [, share]) => sum + share, 0)
  expect(measuredRun.measured.summary['ringMovedPercent']).toBeCloseTo((100 * total) / 3, 1)
  return receipts
}

/** Gives the nodes of the next simulated ring these tokens, by name. */
function replaceFirstTokens(getTokens: (name: string) => Token[]) {
  const settle = jest.spyOn(World.prototype, 'settle')
  return settle.mockImplementationOnce(function (this: World, hosts) {
    const bytes = assertDefined(at(hosts, 0).disk.get(ringKeys.record), 'a stored record')
    const { record } = assertDefined(decodeRecord(bytes), 'a valid record')
    const members = record.members.map((member) => ({ ...member, tokens: getTokens(member.name) }))
    const changed = assertDefined(encodeRecord({ ...record, members }), 'a record that fits')
    for (const host of hosts) host.disk.set(ringKeys.record, changed.bytes)
    this.settle(hosts)
  })
}

/**
 * Returns the ranges that each agent's store has streamed in new movements. A retry may fetch rows
 * again, so their bytes only have to show that the rows have arrived.
 */
async function readStreams(names: readonly string[]): Promise<Receipts> {
  const read = (name: string) =>
    readFileSync(getAgentPaths(cluster.dir, name).out, 'utf8')
      .split('\n')
      .slice(0, -1)
      .filter((line) => /"ring\.(copy|streamed)"/.test(line))
      .map((line) => v.parse(StreamEvent, JSON.parse(line)))
      .filter(({ move }) => !earlierMoves.has(move))
  await until(() => names.every((name) => read(name).at(-1)?.event !== 'ring.copy'))
  const logs = names.map((name) => ({ name, events: read(name) }))
  for (const { move } of logs.flatMap(({ events }) => events)) earlierMoves.add(move)
  return logs.map(({ name, events }) => {
    const ranges = events.flatMap((event) =>
      event.event === 'ring.copy' ? event.ranges.map(parseRange) : [],
    )
    const sources = events.flatMap((event) =>
      event.event === 'ring.streamed' ? event.sources : [],
    )
    const share = ranges.reduce((sum, range) => sum + rangeFraction(range), 0)
    const bytes = sources.reduce((sum, source) => sum + source.bytes, 0)
    const rows = KEYS.filter((key) => ranges.some((range) => rangeContains(range, tokenOf(key))))
    expect(bytes).toBeGreaterThanOrEqual(rows.length * VALUE_BYTES)
    return [name, share]
  })
}

function parseRange(range: string): Range {
  const [, left = '', right = ''] = /\((-?\d+), ?(-?\d+)\]/.exec(range) ?? []
  return { left: toToken(left), right: toToken(right) }
}

function toToken(text: string): Token {
  return assertDefined(parseToken(text), 'a token')
}
