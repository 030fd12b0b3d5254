/**
 * Computes every measure a second time, by brute force from the complete trace of a random scenario,
 * and without any code of the recorder.
 */
import { expect, test } from '@jest/globals'
import type { FaultStep } from '../../simulations/engine/fault.js'
import { listMeasures } from '../../simulations/scenarios/measures/scope.js'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.js'
import { GossipRun } from '../../simulations/scenarios/run.js'
import type { Scenario } from '../../simulations/engine/scenario.js'
import { createNodes, createScenario } from '../../simulations/scenarios/built-in/cluster.js'
import { Random } from '../../src/base/random.js'
import type { NodeEvent } from '../../src/node/node.js'

const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
const GOSSIP_PERIOD_MS = 200
const PARTITION_MS = 20_000
const GRACE_MS = 2000

/** The times lie between those of the samples. Each step has time to take effect before the next. */
function drawScenario(random: Random) {
  const near = (seconds: number): number => 1000 * seconds + 1 + random.int(240)
  const times = {
    fact: near(5),
    crash: near(8),
    restart: near(20),
    split: near(25),
    leave: near(60),
  }
  const steps: FaultStep[] = [
    { at: times.fact, fault: { kind: 'publish', node: 'n2', key: 'answer', value: '42' } },
    { at: times.crash, fault: { kind: 'crash', nodes: ['n6'] } },
    { at: times.restart, fault: { kind: 'restart', nodes: ['n6'], disk: 'kept' } },
    { at: times.split, fault: { kind: 'partition', sides: [['n5', 'n6']], span: PARTITION_MS } },
    { at: times.leave, fault: { kind: 'leave', nodes: ['n4'] } },
  ]
  const delay = { kind: 'uniform', from: 1, to: random.pick([3, 40]) } as const
  const scenario = createScenario('trace', {
    nodes: createNodes(NAMES.length, { startAt: () => random.int(300) }),
    settled: false,
    links: [{ link: { delay } }],
    steps,
    faultPhase: 0,
    recoveryPhase: 5000,
  })
  return { scenario, times }
}

function recordTrace(scenario: Scenario, seed: number) {
  const events: { at: number; by: string; event: NodeEvent }[] = []
  const sends: { at: number; by: string; total: number }[] = []
  /** The running nodes at the end of each instant. */
  const states = new Map<number, { name: string; digest: number; present: number }[]>()
  const informed = new Map<string, { at: number; sender: string | undefined }>()
  const takeSnapshot = (): void => {
    const running = run.world.hosts.flatMap(({ name, node }) =>
      node ? { name, digest: node.table.digest, present: node.table.present } : [],
    )
    states.set(run.world.now, running)
  }
  const run: GossipRun = new GossipRun(scenario, seed, {
    checked: false,
    extraChecks: [
      () => ({
        name: 'trace',
        onSend: ({ at, from }) => sends.push({ at, by: from.name, total: from.bytesSent }),
        onEvent: (event, { name }, at) => {
          events.push({ at, by: name, event })
          // The process may exit after this event.
          run.scheduleAt(at, takeSnapshot)
        },
        onStep: ({ host: { name }, node, now }) => {
          takeSnapshot()
          if (node.getMetadata('answer').size > 0 && !informed.has(name))
            informed.set(name, { at: now, sender: run.world.sender?.name })
        },
      }),
    ],
  })
  for (const { at } of scenario.steps) run.scheduleAt(at, takeSnapshot)
  while (run.step(Infinity)) continue
  return {
    events,
    sends,
    states: [...states],
    informed,
    end: run.world.now,
    hash: run.world.traceHash,
  }
}

type Trace = ReturnType<typeof recordTrace>

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
const sort = (values: readonly number[]): number[] => values.toSorted((a, b) => a - b)
const except = (...names: string[]): string[] => NAMES.filter((name) => !names.includes(name))

function describeDelays(prefix: string, since: number, arrivals: readonly number[]) {
  const delays = sort(arrivals).map((at) => Math.round(at - since))
  return {
    [`${prefix}FirstMs`]: delays[0],
    [`${prefix}MedianMs`]: delays[Math.ceil(delays.length / 2) - 1],
    [`${prefix}P99Ms`]: delays.at(-1),
    [`${prefix}LastMs`]: delays.at(-1),
    [`${prefix}Missed`]: 0,
    [`${prefix}Coverage`]: 100,
  }
}

function computeSpread(
  { events, informed }: Trace,
  times: ReturnType<typeof drawScenario>['times'],
) {
  const findFirst = (kind: string, by: string, about: string, since: number): number =>
    events.find(
      (each) =>
        each.at >= since &&
        each.by === by &&
        each.event.kind === kind &&
        'member' in each.event &&
        each.event.member.name === about,
    )?.at ?? Infinity
  const describeEvents = (prefix: string, kind: string, about: string[], since: number) =>
    describeDelays(
      prefix,
      since,
      except(...about).map((by) => Math.max(...about.map((it) => findFirst(kind, by, it, since)))),
    )
  const receipts = except('n2').map((name) => informed.get(name)?.at ?? Infinity)
  const countHops = (name: string | undefined): number =>
    name === undefined || name === 'n2' ? 0 : 1 + countHops(informed.get(name)?.sender)
  return {
    ...describeEvents('detection', 'member.down', ['n6'], times.crash),
    ...describeEvents('arrival', 'member.up', ['n6'], times.restart),
    ...describeEvents('partition', 'member.down', ['n5', 'n6'], times.split),
    ...describeEvents('departure', 'member.left', ['n4'], times.leave),
    ...describeDelays('fact', times.fact, receipts),
    factRounds: Math.floor((Math.max(...receipts) - times.fact) / GOSSIP_PERIOD_MS) + 1,
    factHops: Math.max(...NAMES.map(countHops)),
  }
}

function computeTables({ states }: Trace, faultsEndAt: number, lastLeftAt: number) {
  const counts = states.map(([, nodes]) => new Set(nodes.map(({ digest }) => digest)).size)
  const [agreedAt = NaN] = states[counts.findLastIndex((count) => count > 1) + 1] ?? []
  const [formedAt = NaN] =
    states.find(([, nodes]) => sum(nodes.map(({ present }) => present)) === NAMES.length ** 2) ?? []
  return {
    agreedMs: Math.round(Math.max(agreedAt, lastLeftAt) - faultsEndAt),
    mostTables: Math.max(...counts),
    wholeMs: Math.round(formedAt),
    wholeCoverage: 100,
  }
}

function computeCounts({ events }: Trace, times: ReturnType<typeof drawScenario>['times']) {
  const count = (kind: string): number => events.filter(({ event }) => event.kind === kind).length
  const isStopped = (name: string, at: number): boolean =>
    name === 'n6' ? at >= times.crash && at < times.restart : name === 'n4' && at >= times.leave
  const verdicts = events.flatMap(({ at, by, event }) => {
    if (event.kind !== 'member.down' || isStopped(event.member.name, at)) return []
    const crossesPartition = ['n5', 'n6'].includes(by) !== ['n5', 'n6'].includes(event.member.name)
    return crossesPartition && at >= times.split && at <= times.split + PARTITION_MS + GRACE_MS
  })
  const falseAlarms = verdicts.filter((isExcused) => !isExcused).length
  const sizes = events.flatMap(({ event }) => (event.kind === 'view.changed' ? event.size : []))
  return {
    falseAlarms,
    falseAlarmsAtHealthy: falseAlarms,
    troubledCalledDown: verdicts.length - falseAlarms,
    suspicions: count('member.suspect'),
    refutations: count('member.refuted'),
    viewSizes: new Set(sizes).size,
  }
}

function computeTraffic({ sends, states, end }: Trace) {
  const sentBefore = (name: string, time: number): number =>
    sends.findLast(({ at, by }) => by === name && at < time)?.total ?? 0
  const seconds = Array.from({ length: Math.floor(end / 1000) }, (_, i) =>
    NAMES.map((name) => sentBefore(name, 1000 * (i + 1)) - sentBefore(name, 1000 * i)),
  )
  const means = seconds.map((bytes, i) => {
    const [, running = []] = states.findLast(([at]) => at < 1000 * (i + 1)) ?? []
    return sum(bytes) / running.length
  })
  return {
    steadyBytesPerSecond: Math.round(sort(means)[Math.ceil(means.length / 2) - 1] ?? NaN),
    bytesPerSecond: Math.round(sum(means) / means.length),
    mostBytesPerSecond: Math.max(...seconds.flat()),
  }
}

/** The messages of the last receiver's step count in part, so the cost lies between two bounds. */
function computeCostBounds({ sends, informed }: Trace, since: number) {
  const lastAt = Math.max(...[...informed.values()].map(({ at }) => at))
  const sentBefore = (time: number) => {
    const earlier = sends.filter(({ at }) => at < time)
    const totals = NAMES.map((name) => earlier.findLast(({ by }) => by === name)?.total ?? 0)
    return { factMessages: earlier.length, factBytes: sum(totals) }
  }
  return (['factMessages', 'factBytes'] as const).map((name) => {
    const until = (time: number) =>
      (sentBefore(time)[name] - sentBefore(since)[name]) / NAMES.length
    const rounding = name === 'factBytes' ? 0.5 : 0.005
    return { name, low: until(lastAt) - rounding, high: until(lastAt + 0.0005) + rounding }
  })
}

test.each([1, 2, 3])('every measure equals its value in the trace of seed %d', (seed) => {
  const { scenario, times } = drawScenario(Random.from(seed))
  const run = new MeasuredRun(scenario, seed, { checked: true })
  while (run.step(Infinity)) continue
  const { summary, traceHash } = run.measured
  const trace = recordTrace(scenario, seed)
  expect(trace.hash).toBe(traceHash)

  const lastLeftAt = trace.events.findLast(({ event }) => event.kind === 'member.left')?.at ?? NaN
  const expected = {
    ...computeSpread(trace, times),
    ...computeTables(trace, times.leave, lastLeftAt),
    ...computeCounts(trace, times),
    ...computeTraffic(trace),
  }
  expect(summary).toMatchObject(expected)
  const bounds = computeCostBounds(trace, times.fact)
  for (const { name, low, high } of bounds) {
    expect(summary[name]).toBeGreaterThanOrEqual(low)
    expect(summary[name]).toBeLessThanOrEqual(high)
  }
  expect(new Set([...Object.keys(expected), ...bounds.map(({ name }) => name)])).toEqual(
    new Set(listMeasures(scenario)),
  )
})
