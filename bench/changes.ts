/**
 * Measures the cost and duration of ring changes: `node --import tsx bench/changes.ts [benchmark]
 * [nodes]`. Runs all benchmarks if none is named. The results are in docs/benchmarks.md.
 *
 * - planner: CPU time of one plan, on the first call
 * - change: virtual time until all simulated nodes have applied a join to a ring with a keyspace
 * - replace: how often data moves after ten simulated nodes of one rack crash, with autoReplace on
 * - join: a fourth agent joins three, with real sockets and disks and default settings
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  rackForIndex,
  createWorldWithRing,
  createInitialRecord,
} from '../simulations/preloaded-ring.js'
import type { World } from '../simulations/world.js'
import { configurationOf } from '../src/agent/configuration/configuration.js'
import { runAgent, type Agent } from '../src/compose/agent.js'
import { createChangeRequest, type JoiningNode } from '../src/cluster/change-request.js'
import { EMPTY_PLANNER_INPUTS, computePlan } from '../src/cluster/plan/plan.js'
import { networkTopologyStrategy } from '../src/ring/replication.js'
import { median } from './statistics.js'

const TOKENS = 16
const RACKS = 3

function measureCpuMillis(work: () => void): number {
  const from = process.cpuUsage()
  work()
  const { user, system } = process.cpuUsage(from)
  return (user + system) / 1000
}

function createJoiningNode(index: number, hostId: string, address: string): JoiningNode {
  const location = { name: `n${index}`, address, dc: 'dc1', rack: rackForIndex(index) }
  return { hostId, ...location, tokens: TOKENS, features: 1 }
}

function createHostId(index: number): string {
  return `00000000-0000-4000-8000-${index.toString(16).padStart(12, '0')}`
}

function benchPlanner(count: number): void {
  const initialMembers = Array.from({ length: count }, (_, i) =>
    createJoiningNode(i, createHostId(i), `10.0.0.1:${i + 1}`),
  )
  const parent = createInitialRecord(initialMembers)
  const joiner = createJoiningNode(count, createHostId(count), `10.0.0.2:1`)
  const changes = {
    join: { kind: 'join', who: joiner },
    leave: { kind: 'leave', hostId: createHostId(1), force: false },
    'remove ten of a rack': {
      kind: 'remove',
      hostIds: Array.from({ length: 10 }, (_, i) => createHostId(i * RACKS)),
      loseData: false,
    },
  } as const
  for (const [what, ringChange] of Object.entries(changes)) {
    const requests = [createChangeRequest(createHostId(0), 1, 0, ringChange)]
    const millis = measureCpuMillis(() =>
      computePlan(parent, { ...EMPTY_PLANNER_INPUTS, requests }),
    )
    console.log(`plan a ${what} with ${count} nodes: ${millis.toFixed(0)} ms of CPU`)
  }
}

const currentEpochs = (world: World): number[] =>
  world.live.map(({ node }) => node?.record?.record.epoch ?? 0)

/** When the ring record of an epoch was first proposed, and when each node applied it. */
interface EpochPropagation {
  proposedAt: number
  readonly appliedAt: number[]
}

/**
 * Records the propagation of every epoch from now on. The map is bounded by the epochs of the run.
 */
function trackPropagation(world: World): Map<number, EpochPropagation> {
  const propagations = new Map<number, EpochPropagation>()
  const from = world.now
  const { onEvent } = world
  world.onEvent = (emitted) => {
    onEvent(emitted)
    const { event, at } = emitted
    if (event.kind !== 'ring.proposed' && event.kind !== 'ring.changed') return
    const propagation = propagations.get(event.epoch) ?? { proposedAt: at - from, appliedAt: [] }
    propagations.set(event.epoch, propagation)
    if (event.kind === 'ring.changed') propagation.appliedAt.push(at - from)
  }
  return propagations
}

function printPropagation(propagations: ReadonlyMap<number, EpochPropagation>): void {
  const seconds = (millis = NaN): string => (millis / 1000).toFixed(2)
  for (const [epoch, { proposedAt, appliedAt }] of propagations) {
    const p90 = appliedAt[Math.floor(appliedAt.length * 0.9)]
    console.log(
      `  epoch ${epoch}: proposed at ${seconds(proposedAt)} s, held by the first at ` +
        `${seconds(appliedAt[0])} s, by nine of ten at ${seconds(p90)} s, ` +
        `by the last of ${appliedAt.length} at ${seconds(appliedAt.at(-1))} s`,
    )
  }
}

function benchSimulatedJoin(count: number): void {
  const world = createWorldWithRing({ nodes: count })
  world.run(5000)
  const propagations = trackPropagation(world)
  const at = world.now
  const from = process.cpuUsage()
  const joiner = world.add(`n${count}`, { rack: rackForIndex(count) })
  world.start(joiner, world.seedsOf(joiner))
  const done = world.until(() => currentEpochs(world).every((epoch) => epoch >= 4), 120_000, 100)
  const { user } = process.cpuUsage(from)
  const took = done === undefined ? 'not within 120 s' : `${((world.now - at) / 1000).toFixed(1)} s`
  console.log(
    `a join to ${count}, three records held by all: ${took}, ${(user / 1e6).toFixed(0)} s of CPU`,
  )
  printPropagation(propagations)
}

function benchAutoReplace(count: number): void {
  const config = [
    { name: 'autoReplace', value: 'true' },
    { name: 'autoReplaceAfter', value: '300' },
  ]
  const world = createWorldWithRing({ nodes: count, config })
  const prepared = new Set<string>()
  let cut = Infinity
  const { onEvent } = world
  const from = world.now
  world.onEvent = (emitted) => {
    onEvent(emitted)
    const { event } = emitted
    if (event.kind === 'cut.detected') cut = Math.min(cut, emitted.at - from)
    if (event.kind === 'ring.changed')
      for (const reason of event.reasons)
        if (reason.code === 'remove.started')
          prepared.add(`${event.epoch} ${reason.nodes.join(', ')}`)
  }
  world.run(2000)
  for (const host of world.hosts.slice(0, 10 * RACKS)) if (host.rack === 'rack0') world.crash(host)
  world.run(290_000)
  const earlyRemovals = prepared.size
  const done = world.until(() => currentEpochs(world).every((epoch) => epoch >= 4), 60_000, 500)
  world.run(30_000)
  const took =
    done === undefined ? 'not done' : `done ${((world.now - 30_000 - from) / 1000).toFixed(0)} s`
  console.log(
    `10 of ${count} crash: ${earlyRemovals} PREPARE before 290 s, ${prepared.size} in all, ${took} after`,
  )
  for (const why of prepared) console.log(`  ${why.slice(0, 100)}`)
}

/** Starts one agent. The first three agents bootstrap the ring. */
async function startAgent(base: string, index: number, agents: readonly Agent[]): Promise<Agent> {
  const options = {
    name: `n${index}`,
    bind: '127.0.0.1:0',
    api: 'off',
    dataDir: join(base, `${index}`),
  }
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  const expect = index <= 3 ? 3 : 0
  const agent = await runAgent(configurationOf({ ...options, seeds, expect }))
  await agent.ready
  return agent
}

async function joinOnce(): Promise<{ seconds: number; commits: number[]; barriers: number[] }> {
  const base = mkdtempSync(join(tmpdir(), 'murmur-bench-'))
  const agents: Agent[] = []
  for (let i = 1; i <= 3; i++) agents.push(await startAgent(base, i, agents))
  const epochOf = (agent: Agent): number => agent.node.status(agent.now()).epoch ?? 0
  await until(() => agents.every((agent) => epochOf(agent) >= 1))
  const replication = networkTopologyStrategy({ dc1: 3 })
  agents[0]?.command({ kind: 'intend', change: { kind: 'create', name: 'shop', replication } })
  await until(() => agents.every((agent) => epochOf(agent) >= 2))
  const commits: number[] = []
  const barriers: number[] = []
  let proposed = 0
  let changed = 0
  for (const agent of agents)
    agent.subscribe(({ event }) => {
      const now = performance.now()
      if (event === 'ring.proposed') {
        if (changed > 0) barriers.push(now - changed)
        proposed = now
      }
      if (event === 'ring.changed' && proposed > 0) {
        commits.push(now - proposed)
        proposed = 0
        changed = now
      }
    })
  const from = performance.now()
  agents.push(await startAgent(base, 4, agents))
  await until(() => agents.every((agent) => epochOf(agent) >= 5))
  const seconds = (performance.now() - from) / 1000
  await Promise.all(agents.map((agent) => agent.stop('now')))
  rmSync(base, { recursive: true, force: true })
  return { seconds, commits, barriers }
}

async function until(condition: () => boolean): Promise<void> {
  for (const end = performance.now() + 60_000; !condition();) {
    if (performance.now() > end) throw new Error('not within a minute')
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}

async function benchRealJoin(runs: number): Promise<void> {
  const results = []
  for (let i = 0; i < runs; i++) results.push(await joinOnce())
  const ms = (values: readonly number[]): string =>
    `${median(values).toFixed(0)} (at most ${Math.max(...values).toFixed(0)}) ms`
  const seconds = results.map((each) => each.seconds)
  console.log(
    `a fourth agent joins, ${runs} runs: ${median(seconds).toFixed(2)} ` +
      `(${Math.min(...seconds).toFixed(2)}-${Math.max(...seconds).toFixed(2)}) s from its start ` +
      'until all hold the last of three records',
  )
  console.log(`  commit, from proposal to record: ${ms(results.flatMap(({ commits }) => commits))}`)
  console.log(
    `  barrier, from record to proposal: ${ms(results.flatMap(({ barriers }) => barriers))}`,
  )
}

const [benchmark, size] = process.argv.slice(2)
const count = Number(size ?? 1000)
if (benchmark === undefined || benchmark === 'planner') benchPlanner(count)
if (benchmark === undefined || benchmark === 'change') benchSimulatedJoin(count)
if (benchmark === undefined || benchmark === 'replace') benchAutoReplace(count)
if (benchmark === undefined || benchmark === 'join') await benchRealJoin(5)
