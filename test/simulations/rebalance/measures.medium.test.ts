/**
 * Computes each measure of `rebalance` a second time, by other means than the simulator: from
 * events, decoded messages, request IDs and sampled keys.
 */
import { describe, expect, jest, test } from '@jest/globals'
import type { Check, HostStep } from '../../../simulations/checkers/check.ts'
import { createRunTask, executeRun, RunControl } from '../../../simulations/command/runner/task.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { SentMessage } from '../../../simulations/engine/network.ts'
import { preloadRing } from '../../../simulations/engine/preloaded-ring.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { World } from '../../../simulations/engine/world.ts'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.ts'
import { rebalanceScenario } from '../../../simulations/scenarios/built-in/rebalance.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { ChainCheck } from '../../../simulations/swarm/ring/checkers/chain-check.ts'
import {
  findHighest,
  measureImbalances,
} from '../../../simulations/swarm/ring/checkers/imbalance.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { REQUESTS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { Random } from '../../../src/base/random.ts'
import { decodeChangeRequests } from '../../../src/cluster/change-request.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { decodeRingMessage, isRingMessage } from '../../../src/cluster/changes/wire/message.ts'
import { getTokenRing } from '../../../src/cluster/plan/layout.ts'
import { listMoveParts } from '../../../src/cluster/record/batch.ts'
import type { RingRecord } from '../../../src/cluster/record/record.ts'
import type { NodeEvent } from '../../../src/node/node.ts'
import { Placement } from '../../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { sample } from '../../harness/soak.ts'
import { toTime } from '../../../simulations/scenarios/measures/summary.ts'

type Options = Readonly<Record<string, number | string>>

function buildScenario(options: Options, seed: number): Scenario {
  const built = rebalanceScenario.build(options, Random.from(seed))
  if (built.kind !== 'scenario') throw new Error(JSON.stringify(built.problems))
  return built.scenario
}

/** What happened in a run, with times since its start. */
class Trace implements Check {
  readonly name = 'trace'
  readonly records = new Map<number, RingRecord>()
  readonly changes: { at: number; by: string; epoch: number; codes: string[] }[] = []
  readonly sent: { at: number; bytes: number }[] = []
  /** The proposer and epoch of each distinct `prepare` message. */
  readonly ballots = new Map<string, { by: string; epoch: number }>()
  /** When each node first had a request's ID, by node and ID. */
  readonly seenAt = new Map<string, number>()
  /** The author and kind of all joins, decommissions and removals, by ID. A refused one is repeated. */
  readonly requests = new Map<string, string>()
  /** When an agent accepted each request of the operator, by ID. */
  readonly submittedAt = new Map<string, number>()
  private readonly bytesSent = new Map<string, number>()

  onEvent(event: NodeEvent, { name }: VirtualHost, now: number): void {
    if (event.kind === 'ring.intended' && event.wish !== 'join') this.submittedAt.set(event.id, now)
    if (event.kind !== 'ring.changed') return
    const codes = event.reasons.map(({ code }) => code)
    this.changes.push({ at: now, by: name, epoch: event.epoch, codes })
  }

  onSend({ at: time, from, bytes }: SentMessage): void {
    this.sent.push({ at: time, bytes: from.bytesSent - (this.bytesSent.get(from.name) ?? 0) })
    this.bytesSent.set(from.name, from.bytesSent)
    const message = isRingMessage(bytes) ? decodeRingMessage(bytes) : undefined
    if (message?.body.kind !== 'prepare') return
    const ballot = { by: from.name, epoch: message.head.epoch + 1 }
    this.ballots.set(JSON.stringify([ballot, message.body.ballot.round]), ballot)
  }

  onStep({ host, node, now }: HostStep): void {
    const { table, records } = node
    const ids = records.flatMap(({ record }) => {
      this.records.set(record.epoch, record)
      return [...listMoveParts(record), ...record.settled].map(({ id }) => id)
    })
    for (let index = 0; index < table.end; index++) {
      const value =
        table.has(index) &&
        table.metadata(index).find(({ key }) => key === REQUESTS_METADATA_KEY)?.value
      for (const { id, author, change } of (value ? decodeChangeRequests(value) : []) ?? []) {
        if (['join', 'leave', 'remove'].includes(change.kind))
          this.requests.set(id, `${author} ${change.kind}`)
        ids.push(id)
      }
    }
    for (const key of ids.map((id) => `${host.name} ${id}`))
      if (!this.seenAt.has(key)) this.seenAt.set(key, now)
  }
}

/** Evenly spaced tokens stand for the keys. */
const KEYS = Array.from({ length: 8192 }, (_, i) => ({ hi: (i * 2 ** 19) | 0, lo: 0 }))

/** For each ring, every pair of a node and a key that it stores. */
function listReplicas(placement: Placement): Set<string> {
  return new Set(KEYS.flatMap((key, i) => placement.replicasOf(key).map(({ id }) => `${id} ${i}`)))
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function drawOptions(seed: number): Options {
  const random = Random.from(seed).fork('options')
  return {
    nodes: 6 + random.int(3),
    joins: 1 + random.int(2),
    leaves: random.int(2),
    deaths: random.int(2),
    tokens: random.pick([1, 4, 8]),
    racks: 1 + random.int(4),
    replicas: 1 + random.int(3),
    loss: random.pick([0, 20]),
    partition: random.pick([0, 4000]),
    delay: random.pick([1, 40]),
  }
}

const CASES: readonly (readonly [Options, number])[] = [
  [{ nodes: 6, joins: 0, leaves: 2, tokens: 4 }, 1],
  [{ nodes: 7, joins: 1, leaves: 1, deaths: 2, tokens: 4, racks: 1 }, 1],
  // The decommission would empty a rack, so the operator holds it back until the joins have ended.
  [{ nodes: 3, joins: 2, leaves: 1, tokens: 2 }, 1],
  // A ballot takes longer than a voter waits for its turn, so proposals compete.
  [{ nodes: 5, joins: 1, tokens: 4, delay: 200 }, 1],
  ...Array.from({ length: sample(60, 3) }, (_, i) => [drawOptions(i + 1), i + 1] as const),
]

describe.each(CASES)('rebalance with %j and seed %d', (options, seed) => {
  test('every measure equals what the trace shows', () => {
    const scenario = buildScenario(options, seed)
    const { requestedAt, joining, leaving, dead, replicas } = assertDefined(scenario.ring, 'a ring')
    const trace = new Trace()
    const run = new MeasuredRun(scenario, seed, {
      checked: true,
      extraChecks: [() => trace, (context) => new ChainCheck(context)],
    })
    while (run.step(Infinity)) continue
    const { summary, outcome } = run.measured
    expect(outcome.violations).toEqual([])

    const names = scenario.nodes.map(({ name }) => name)
    const members = names.filter((name) => ![...leaving, ...dead].includes(name))
    const records = [...trace.records.values()].sort((a, b) => a.epoch - b.epoch)
    const finalEpoch = assertDefined(
      records.find((record) => {
        const inRing = record.members.map(({ name }) => name)
        return record.moves.length === 0 && inRing.sort().join() === members.toSorted().join()
      }),
      'a final ring',
    ).epoch
    const findFirst = (isMatch: (change: Trace['changes'][number]) => boolean): number =>
      trace.changes.find(isMatch)?.at ?? Infinity
    const finalAt = Math.max(
      ...members.map((name) => findFirst(({ by, epoch }) => by === name && epoch >= finalEpoch)),
    )
    const starts = trace.changes.filter(({ codes }) =>
      codes.some((code) => /^(join|leave|remove)\.started$/.test(code)),
    )
    const lastStart = Math.max(...starts.map(({ epoch }) => epoch))
    const attempts = [...Map.groupBy([...trace.requests], ([, change]) => change).values()]
    const delays = members
      .filter((name) => !joining.includes(name))
      .flatMap((name) =>
        attempts.map((all) => {
          const getSeenAt = (id: string) => trace.seenAt.get(`${name} ${id}`) ?? Infinity
          const [first] = at(
            all.toSorted(([a], [b]) => getSeenAt(a) - getSeenAt(b)),
            0,
          )
          return getSeenAt(first) - (trace.submittedAt.get(first) ?? requestedAt)
        }),
      )
    const ballots = [...trace.ballots.values()].filter(({ epoch }) => epoch <= finalEpoch)
    const competing = ballots.filter((one) =>
      ballots.some(({ by, epoch }) => epoch === one.epoch && by !== one.by),
    )
    expect(summary).toMatchObject({
      ringFinalMs: toTime(finalAt - requestedAt),
      ringRatifiedMs: toTime(findFirst(({ epoch }) => epoch >= lastStart) - requestedAt),
      ringRequestsMs: toTime(Math.max(...delays)),
      ringCoverage: 100,
      ringEpochs: finalEpoch - 1,
      ringProposers: new Set(ballots.map(({ by }) => by)).size,
      ringProposals: ballots.length,
      ringCompeting: competing.length,
    })
    if (options['delay'] === 200) expect(competing.length).toBeGreaterThan(1)

    // Messages at the first and the last instant may fall on either side.
    const getBytesPerNode = (margin: number): number => {
      const sent = trace.sent.filter(
        (it) => it.at > requestedAt - margin && it.at < finalAt + margin,
      )
      return sum(sent.map(({ bytes }) => bytes)) / (names.length - dead.length)
    }
    expect(summary['ringBytes']).toBeGreaterThanOrEqual(Math.floor(getBytesPerNode(0)))
    expect(summary['ringBytes']).toBeLessThanOrEqual(Math.ceil(getBytesPerNode(0.0005)))

    const placements = records
      .slice(0, finalEpoch)
      .map(
        (record) => new Placement(getTokenRing(record), networkTopologyStrategy({ dc1: replicas })),
      )
    const stored = placements.map(listReplicas)
    const toPercent = (count: number): number => (100 * count) / (KEYS.length * replicas)
    const deadIds = at(records, 0).members.flatMap((it) =>
      dead.includes(it.name) ? it.hostId : [],
    )
    const countSurvivors = (placement: Placement, key: number): number =>
      placement.replicasOf(at(KEYS, key)).filter(({ id }) => !deadIds.includes(id)).length
    const gains = stored.slice(1).map((next, i) => {
      const gained = [...next].filter((it) => !at(stored, i).has(it))
      return gained.filter((it) => countSurvivors(at(placements, i), Number(it.split(' ')[1])) > 0)
        .length
    })
    const measureLoss = (isLost: (survivors: number) => boolean): number =>
      (100 * KEYS.filter((_, key) => isLost(countSurvivors(at(placements, 0), key))).length) /
      KEYS.length
    const measureFullest = (index: number): number =>
      100 * findHighest(measureImbalances(at(placements, index)))
    expect(summary).toMatchObject({
      ringMovedPercent: expect.closeTo(toPercent(sum(gains)), 0),
      ringLostQuorumPercent: expect.closeTo(
        measureLoss((survivors) => 2 * survivors <= replicas),
        0,
      ),
      ringLostPercent: expect.closeTo(
        measureLoss((survivors) => survivors === 0),
        0,
      ),
      ringFullestBeforePercent: expect.closeTo(measureFullest(0), 1),
      ringFullestAfterPercent: expect.closeTo(measureFullest(finalEpoch - 1), 1),
    })
  })
})

function execute(scenario: Scenario) {
  return executeRun(createRunTask(scenario, 1, DEFAULT_VARIANT), new RunControl())
}

const SMALL = { nodes: 4, joins: 1, tokens: 2 }

test.each([
  [{ nodes: 9, joins: 1, racks: 1, replicas: 1 }, 100 / 10],
  [{ nodes: 5, joins: 1, leaves: 1, racks: 1 }, 100 / 5],
  // Each of three racks holds a third of the replicas, and the new node is the third of its rack.
  [{ nodes: 6, joins: 1 }, 100 / 9],
])('the minimum of %j is %d, however few tokens the planner has', async (options, minimum) => {
  const { summary } = await execute(buildScenario({ ...options, tokens: 1 }, 1))
  expect(summary['ringMinimumPercent']).toBeCloseTo(minimum, 1)
})

test.each([
  { nodes: 3, joins: 1, deaths: 1 },
  { nodes: 3, joins: 3, leaves: 3 },
  { nodes: 3, joins: 1, leaves: 1, racks: 1 },
  { nodes: 3, joins: 1, leaves: 1 },
  { nodes: 1, joins: 2 },
])('%j completes without an override, as with agents', async (options) => {
  const { summary, outcome, warnings } = await execute(buildScenario({ ...options, tokens: 2 }, 1))
  expect(outcome?.violations).toEqual([])
  expect(summary).toMatchObject({ ringCoverage: 100, ringLostQuorumPercent: 0 })
  expect(warnings).toEqual([])
})

test.each([
  [{ nodes: 4, racks: 4, replicas: 3, leaves: 1 }, []],
  [{ nodes: 5, racks: 3, replicas: 3, leaves: 2 }, ['override.force']],
  [{ nodes: 3, racks: 1, replicas: 1, deaths: 1 }, ['override.accept-data-loss']],
])('a run with %j names its overrides', async (options, codes) => {
  const scenario = buildScenario({ ...options, joins: 0, tokens: 2 }, 1)
  const ring = assertDefined(scenario.ring, 'a ring')
  // Each of the two may leave by itself, but together they are a whole rack.
  const leaving = ring.leaving.length === 2 ? ['n2', 'n5'] : ring.leaving
  const { summary, warnings } = await execute({ ...scenario, ring: { ...ring, leaving } })
  expect(summary['ringCoverage']).toBe(100)
  expect(warnings?.map(({ code }) => code)).toEqual(codes)
})

test.each([
  // Each new node receives all data.
  [{ nodes: 1, joins: 2, size: '1TiB' }, 1024],
  [{ nodes: 1, joins: 1, racks: 1, size: '128MiB' }, 1 / 8],
])('with %j, the only source sends and verifies its rows at its limit', async (options, size) => {
  const { summary } = await execute(buildScenario({ ...options, tokens: 2 }, 1))
  const instant = await execute(buildScenario({ ...options, tokens: 2, size: 0 }, 1))
  const streamingMs = Number(summary['ringFinalMs']) - Number(instant.summary['ringFinalMs'])
  expect(Math.abs(streamingMs - (1000 * options.joins * 1.25 * size * 1024) / 32)).toBeLessThan(
    1000,
  )
})

test('a rebalance fails if two nodes hold different rings for one epoch', async () => {
  const settle = jest.spyOn(World.prototype, 'settle')
  settle.mockImplementationOnce(function (this: World, hosts) {
    const records = hosts.map(({ disk }) => assertDefined(disk.get(ringKeys.record), 'a record'))
    preloadRing(hosts, { tokens: 3 })
    for (const [i, host] of hosts.slice(0, -1).entries())
      host.disk.set(ringKeys.record, at(records, i))
    this.settle(hosts)
  })
  try {
    const { outcome } = await execute(buildScenario(SMALL, 1))
    expect(outcome?.violations[0]).toMatchObject({ check: 'chain', host: 'n4' })
  } finally {
    settle.mockRestore()
  }
})

test('no ring is ratified while a partition leaves neither side a majority', async () => {
  const { summary, outcome } = await execute(
    buildScenario({ ...SMALL, partition: '12s', minority: 50 }, 1),
  )
  expect(outcome?.passed).toBe(true)
  expect(summary['ringRatifiedMs']).toBeGreaterThan(12_000)
})

test('a majority ratifies a change during a partition, and the others get it afterwards', async () => {
  const { summary, recorded } = await execute(
    buildScenario({ ...SMALL, nodes: 5, partition: '30s' }, 1),
  )
  expect(recorded.ring?.steps.map(({ step }) => step)).toContain('ratification')
  expect(summary['ringRatifiedMs']).toBeLessThan(30_000)
  expect(summary['ringFinalMs']).toBeGreaterThan(30_000)
})

test('a join that needs the replicas behind a partition waits for them, and the run names them', async () => {
  const options = { ...SMALL, nodes: 5, tokens: 8, racks: 1, partition: '20s', minority: 40 }
  const { summary, recorded } = await execute(buildScenario(options, 1))
  expect(summary['ringFinalMs']).toBeGreaterThan(20_000)
  expect(recorded.ring).toMatchObject({
    partitionWaits: [expect.stringMatching(/n4.*n5|n5.*n4/)],
    waits: [],
  })
})

test('a change that is never ratified has no times, counts or data, instead of zeros', async () => {
  const scenario = buildScenario({ ...SMALL, joins: 0, leaves: 1 }, 1)
  const nodes = ['n2', 'n3', 'n4'].filter((name) => name !== scenario.ring?.leaving[0])
  const outage = { at: 1000, fault: { kind: 'outage', nodes } } as const
  const { summary, recorded } = await execute({ ...scenario, steps: [outage, ...scenario.steps] })
  expect(recorded.ring?.waits.length).toBeGreaterThan(0)
  expect(recorded.ring?.steps.filter(({ step }) => step !== 'request')).toEqual([])
  expect(summary['ringCoverage']).toBe(0)
  for (const name of rebalanceScenario.measures) expect([name, summary[name]]).toEqual([name, null])
})

test('as many joins as leaves keep the size of every rack', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const count = 1 + (seed % 3)
    const options = { nodes: 4 + (seed % 5), racks: 1 + (seed % 4), joins: count, leaves: count }
    const { nodes, ring } = buildScenario(options, seed)
    const listRacks = (names: readonly string[] = []) =>
      nodes.flatMap(({ name, rack }) => (names.includes(name) ? rack : [])).sort()
    expect(listRacks(ring?.joining)).toEqual(listRacks(ring?.leaving))
  }
})

test.each([
  [{ joins: 1 }, ['request', 'views', 'plan', 'ratification', 'streaming', 'load']],
  [{ joins: 0, leaves: 1 }, ['request', 'views', 'plan', 'ratification', 'streaming']],
])('a rebalance with %j records the steps %j in this order', async (options, expected) => {
  const { recorded } = await execute(buildScenario({ ...SMALL, racks: 1, ...options }, 1))
  const steps = assertDefined(recorded.ring, 'a recording').steps
  expect(steps.toSorted((a, b) => a.from - b.from).map(({ step }) => step)).toEqual(expected)
  // The window of four voters is 2 * log2(4) gossip rounds of 200 ms.
  expect(Math.round(at(steps, 1).to - at(steps, 1).from)).toBeGreaterThanOrEqual(800)
})
