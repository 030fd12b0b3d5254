/**
 * Measures the simulator's CPU cost and the behaviour of large clusters: `node --import tsx
 * bench/simulator.ts [benchmark] [hosts...]`. Without arguments it runs all benchmarks at their
 * default sizes. `growth` goes up to 10,000 hosts and writes .murmur/simulator-growth.svg.
 */
import { Inspector } from '../simulations/checks/inspector.js'
import { gossipChecks } from '../simulations/checks/properties.js'
import { EventHeap } from '../simulations/heap.js'
import type { VirtualHost } from '../simulations/host.js'
import type { Scenario } from '../simulations/scenario.js'
import { World } from '../simulations/world.js'
import type { Millis } from '../src/base/machine.js'
import type { NodeEvent } from '../src/cluster/node.js'
import { renderGrowthPlot, type SimulationCost } from './simulator-plot.js'
import { writeReport } from './report-file.js'

const HEAP_SIZE = 20_000
const EVENTS = 3_000_000
/** Approximate number of messages per measurement; large enough for the JIT compiler to warm up. */
const MESSAGES = 300_000
const IDLE_MESSAGES_PER_SECOND = 3.8

/** The scenario given to the checkers: `count` nodes that start out converged. */
function createScenario(count: number): Scenario {
  const nodes = Array.from({ length: count }, (_, index) => ({
    name: `n${index}`,
    dc: 'dc1',
    rack: 'rack1',
    startAt: 0,
  }))
  const settings = { profile: 'lan' } as const
  return {
    name: 'bench',
    nodes,
    settled: true,
    links: [],
    settings,
    steps: [],
    faultPhase: 0,
    recoveryPhase: 0,
  }
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

function measureCpuSeconds(work: () => void): number {
  const from = cpuSeconds()
  work()
  return cpuSeconds() - from
}

/** Each popped event pushes a later one, so the heap keeps its size. */
function benchHeap(): void {
  const heap = new EventHeap<number>()
  let state = 1
  const wait = (): number => (state = Math.imul(state, 1664525) + 1013904223) >>> 12
  for (let i = 0; i < HEAP_SIZE; i++) heap.push(wait(), i)
  const seconds = measureCpuSeconds(() => {
    for (let i = 0; i < EVENTS; i++) {
      const time = heap.nextTime
      heap.push(time + wait(), heap.pop())
    }
  })
  console.log(`heap of ${HEAP_SIZE}: ${(EVENTS / seconds / 1e6).toFixed(1)} M events/s`)
}

interface ObservedEvent {
  readonly at: Millis
  readonly by: string
  readonly event: NodeEvent
}

/** A simulated world that counts messages and records view, cut and member-down events. */
class InstrumentedWorld {
  readonly world = new World({ seed: 1 })
  readonly inspector: Inspector | undefined
  /** Bounded by the length of the run. */
  readonly events: ObservedEvent[] = []
  sent = 0

  /** @param scenario the scenario for the checkers, or null to run without checkers */
  constructor(scenario: Scenario | null) {
    const { world } = this
    const checked = scenario !== null
    if (checked) this.inspector = new Inspector(world, scenario, 'world', gossipChecks)
    const { onEvent } = world
    const { onSent } = world.network
    world.network.onSent = (message) => {
      this.sent++
      onSent?.(message)
    }
    world.onEvent = (emitted) => {
      if (checked) onEvent(emitted)
      const { kind } = emitted.event
      if (kind === 'view.changed' || kind === 'cut.detected' || kind === 'member.down')
        this.events.push(emitted)
    }
  }

  addConvergedHosts(count: number): readonly VirtualHost[] {
    for (let i = 0; i < count; i++) this.world.add(`n${i}`)
    this.world.settle(this.world.hosts)
    return this.world.hosts
  }

  /**
   * Advances virtual time and prints the cost.
   * @returns CPU seconds
   */
  runAndReport(what: string, span: Millis): number {
    this.sent = 0
    const seconds = measureCpuSeconds(() => {
      this.world.run(span)
    })
    const gigabytes = (process.memoryUsage().rss / 1e9).toFixed(2)
    const messageRate = `${(this.sent / seconds / 1000).toFixed(0)} k messages/s`
    const speed = `${(span / 1000 / seconds).toFixed(1)} x real time`
    console.log(`  ${what}: ${seconds.toFixed(2)} s, ${messageRate}, ${speed}, ${gigabytes} GB`)
    return seconds
  }

  eventsSince(kind: NodeEvent['kind'], since: Millis): ObservedEvent[] {
    return this.events.filter(({ at, event }) => at >= since && event.kind === kind)
  }
}

/** Measures an idle period, a crash, and the idle period after it. */
function benchCrash(count: number, checked: boolean): SimulationCost {
  console.log(`${count} hosts${checked ? ', all checkers' : ''}`)
  const simulation = new InstrumentedWorld(checked ? createScenario(count) : null)
  console.log(
    `  settle: ${measureCpuSeconds(() => void simulation.addConvergedHosts(count)).toFixed(2)} s`,
  )
  simulation.runAndReport('warm up', 2000)
  const rest = simulation.runAndReport('at rest', 20_000)
  simulation.world.crash(simulation.world.host(`n${Math.floor(count / 2)}`))
  const crashSeconds = simulation.runAndReport('a crash', 20_000)
  simulation.runAndReport('after it', 20_000)
  const cuts = simulation.eventsSince('cut.detected', 0).length
  const first = simulation.inspector?.violations[0]
  const violationText = first === undefined ? '' : `, BROKEN: ${JSON.stringify(first)}`
  console.log(`  ${cuts} reported a cut${violationText}, trace ${simulation.world.traceHash}`)
  return { hosts: count, idle: rest / 20, crash: crashSeconds / 20 }
}

/** Measures message throughput of an idle cluster, without checkers and with all of them. */
function benchMessages(count: number): void {
  for (const checked of [false, true]) {
    console.log(`${MESSAGES} messages of ${count} hosts${checked ? ', all checkers' : ''}`)
    const simulation = new InstrumentedWorld(checked ? createScenario(count) : null)
    simulation.addConvergedHosts(count)
    simulation.runAndReport('warm up', (MESSAGES / count / IDLE_MESSAGES_PER_SECOND) * 50)
    simulation.runAndReport('at rest', (MESSAGES / count / IDLE_MESSAGES_PER_SECOND) * 1000)
    if (simulation.inspector !== undefined)
      console.log(`  ${simulation.inspector.violations.length} violations`)
  }
}

/**
 * Starts all hosts at once with one seed node, and measures the time until membership converges.
 */
function benchBootstrap(count: number): void {
  const simulation = new InstrumentedWorld(null)
  const { world } = simulation
  const hosts = Array.from({ length: count }, (_, index) => world.add(`n${index}`))
  const seeds = hosts.slice(0, 1).map(({ address }) => address)
  const from = cpuSeconds()
  hosts.forEach((host, index) => void world.start(host, index === 0 ? [] : seeds))
  const isConverged = (): boolean => hosts.every(({ node }) => node?.table.present === count)
  const elapsed = world.until(isConverged, 60_000, 250)
  world.run(8000)
  const views = simulation.events.flatMap(({ event }) =>
    event.kind === 'view.changed' ? [event] : [],
  )
  const sizes = [...new Set(views.map(({ size }) => size))].sort((a, b) => a - b)
  const cpu = (cpuSeconds() - from).toFixed(1)
  console.log(
    `bootstrap of ${count}: converged after ${elapsed ?? 'more than 60,000'} ms, ${sizes.length} sizes ` +
      `in ${views.length} views (${sizes.join(', ')}), ${cpu} s CPU`,
  )
}

/** Adds one host to a converged cluster, and measures the time until the last view change. */
function benchJoin(count: number): void {
  const simulation = new InstrumentedWorld(null)
  const { world } = simulation
  const hosts = simulation.addConvergedHosts(count)
  world.run(5000)
  const since = world.now
  const seeds = hosts.slice(0, 3).map(({ address }) => address)
  world.start(world.add('late'), seeds)
  world.run(10_000)
  const speed = simulation.eventsSince('view.changed', since).map(({ at }) => at - since)
  const last = Math.max(...speed).toFixed(0)
  console.log(`join of 1 to ${count}: published by ${speed.length}, the last after ${last} ms`)
}

/** Crashes ten hosts at once, and counts the cuts that the survivors report. */
function benchTenCrashes(count: number): void {
  const simulation = new InstrumentedWorld(null)
  const { world } = simulation
  const hosts = simulation.addConvergedHosts(count)
  world.run(15_000)
  const since = world.now
  for (let i = 0; i < 10; i++) {
    const victim = hosts[Math.floor((i + 0.5) * (count / 10))]
    if (victim !== undefined) world.crash(victim)
  }
  world.run(30_000)
  const cuts = simulation.eventsSince('cut.detected', since)
  const cutsByObserver = new Map<string, number>()
  for (const { by } of cuts) cutsByObserver.set(by, (cutsByObserver.get(by) ?? 0) + 1)
  const withOneCut = [...cutsByObserver.values()].filter((speed) => speed === 1).length
  const ids = new Set(
    cuts.flatMap(({ event }) => (event.kind === 'cut.detected' ? [event.id] : [])),
  )
  const last = Math.max(...cuts.map(({ at }) => at - since)).toFixed(0)
  console.log(
    `10 of ${count} crash: ${withOneCut} of ${count - 10} reported one cut, ${ids.size} different cuts, ` +
      `the last after ${last} ms`,
  )
}

/** Measures the bytes per second that each host of a converged cluster sends, headers included. */
function benchIdleTraffic(count: number, seconds: number): void {
  const simulation = new InstrumentedWorld(null)
  const { world } = simulation
  const hosts = simulation.addConvergedHosts(count)
  world.run(10_000)
  let most = 0
  let sum = 0
  for (let second = 0; second < seconds; second++) {
    const before = hosts.map(({ bytesSent }) => bytesSent)
    world.run(1000)
    hosts.forEach(({ bytesSent }, index) => {
      const spent = bytesSent - (before[index] ?? 0)
      sum += spent
      most = Math.max(most, spent)
    })
  }
  const mean = (sum / seconds / count).toFixed(0)
  console.log(`${count} at rest, ${seconds} s: ${mean} B/s a host, at most ${most} B in one second`)
}

/** Bounded by the number of requested sizes. */
const costs: SimulationCost[] = []

const BENCHMARKS: Record<string, (count: number) => void> = {
  heap: benchHeap,
  crash: (count) => {
    benchCrash(count, false)
  },
  checked: (count) => {
    benchCrash(count, true)
  },
  messages: benchMessages,
  growth: (count) => {
    costs.push(benchCrash(count, false))
  },
  bootstrap: benchBootstrap,
  join: benchJoin,
  ten: benchTenCrashes,
  bytes: (count) => {
    benchIdleTraffic(count, 600)
  },
}

const DEFAULT_SIZES: Record<string, readonly number[]> = {
  heap: [0],
  crash: [10, 100, 1000],
  checked: [10, 100, 1000],
  messages: [20, 50],
  growth: [10, 100, 1000, 4000, 10_000],
  bootstrap: [200],
  join: [1000],
  ten: [1000],
  bytes: [1000],
}

const [selected, ...sizes] = process.argv.slice(2)
for (const [name, runBenchmark] of Object.entries(BENCHMARKS)) {
  if (selected !== undefined && selected !== name) continue
  for (const count of sizes.length > 0 ? sizes.map(Number) : (DEFAULT_SIZES[name] ?? []))
    runBenchmark(count)
}
if (costs.length > 1) writeReport('simulator-growth.svg', renderGrowthPlot(costs))
