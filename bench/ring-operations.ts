/**
 * Measures the CPU time of each agent operation that traverses the whole ring, at three ring sizes.
 * No operation may block the event loop for more than 50 ms. Each run uses a fresh process, so that
 * the code is cold; figures are medians of five runs.
 *
 *   node --import tsx bench/ring-operations.ts
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { assertDefined } from '../src/base/assert.js'
import { assessOutage } from '../src/cluster/reports/outage.js'
import { checkDataRisks } from '../src/features/doctor/core/data-risks.js'
import {
  createChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../src/cluster/change-request.js'
import { createChangePreview } from '../src/cluster/changes/preview/dry-run.js'
import { createFirstRecord } from '../src/cluster/plan/first-record.js'
import { EMPTY_PLANNER_INPUTS, getPlan } from '../src/cluster/plan/plan.js'
import type { PlannerResult } from '../src/cluster/plan/planner-result.js'
import { findObsoleteRanges } from '../src/cluster/changes/streaming/range-cleanup.js'
import { planStreamTasks } from '../src/cluster/changes/streaming/stream-tasks.js'
import { findSafelyRemovable } from '../src/cluster/changes/rules/safe-removal.js'
import { isWorthRebalancing } from '../src/cluster/changes/rules/auto-rebalance.js'
import { setSha256Implementation } from '../src/cluster/record/digest.js'
import { MAX_FEATURE_LEVEL } from '../src/cluster/record/features.js'
import {
  encodeRecord,
  decodeRecord,
  type EncodedRecord,
} from '../src/cluster/record/record-codec.js'
import { computeFailureTolerance } from '../src/cluster/reports/stop-safety.js'
import type { RingView } from '../src/cluster/reports/ring-view.js'
import { createRingStatus } from '../src/cluster/reports/ring-status.js'
import { createClusterStatus } from '../src/cluster/reports/status.js'
import type { GossipView, MemberView } from '../src/gossip/view.js'
import { simpleStrategy } from '../src/ring/replication.js'
import { median } from './statistics.js'

const SIZES = [
  { nodes: 5, tokens: 1024 },
  { nodes: 100, tokens: 256 },
  { nodes: 1000, tokens: 16 },
] as const
const RUNS = 5

type Costs = Record<string, number>

const [nodes, tokens] = process.argv.slice(2).map(Number)
if (nodes === undefined || tokens === undefined) printReport()
else process.stdout.write(JSON.stringify(measureSteps(nodes, tokens)))

function printReport(): void {
  const columns = SIZES.map((size) => {
    const runs = Array.from({ length: RUNS }, () => measureInChild(size))
    const steps = Object.keys(runs[0] ?? {})
    return new Map(steps.map((step) => [step, median(runs.map((run) => run[step] ?? NaN))]))
  })
  const head = SIZES.map((size) => `${size.nodes} x ${size.tokens}`)
  console.log(`| CPU time, ms | ${head.join(' | ')} |\n|---|${'---|'.repeat(SIZES.length)}`)
  for (const step of columns[0]?.keys() ?? []) {
    const cells = columns.map((column) => (column.get(step) ?? NaN).toFixed(1))
    console.log(`| ${step} | ${cells.join(' | ')} |`)
  }
}

function measureInChild(size: { readonly nodes: number; readonly tokens: number }): Costs {
  const self = fileURLToPath(import.meta.url)
  const args = [...process.execArgv, self, String(size.nodes), String(size.tokens)]
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })) as Costs
}

/** Times each operation in the order in which an agent would first run it. */
function measureSteps(count: number, tokens: number): Costs {
  setSha256Implementation((bytes) => createHash('sha256').update(bytes).digest())
  const costs: Costs = {}
  const step = <T>(name: string, work: () => T): T => {
    const before = mainThreadCpuMillis()
    const result = work()
    costs[name] = Math.max(costs[name] ?? 0, mainThreadCpuMillis() - before)
    return result
  }
  const plan = (name: string, parent: EncodedRecord, change: RingChange): PlannerResult => {
    const intents = [createChangeRequest(createHostId(0), parent.record.epoch, 0, change)]
    return step(name, () => getPlan(parent, { ...EMPTY_PLANNER_INPUTS, requests: intents }))
  }
  const applyChange = (name: string, parent: EncodedRecord, change: RingChange): EncodedRecord => {
    const result = plan(name, parent, change)
    if (result.kind === 'nothing') throw new Error(`${name}: ${JSON.stringify(result.blocked)}`)
    return assertDefined(encodeRecord(result.record), 'a record that fits')
  }
  const initialMembers = Array.from({ length: count }, (_, i) => createJoiningNode(i, tokens))
  const view = createGossipView(initialMembers)

  const first = step('bootstrap', () => createFirstRecord(initialMembers, 0))
  const read = assertDefined(
    step('decode a record', () => decodeRecord(first.bytes)),
    'a record',
  )
  step('status', () => createClusterStatus(view, undefined, undefined))
  const create: RingChange = { kind: 'create', name: 'shop', replication: simpleStrategy(3) }
  const ring = applyChange('create a keyspace', read, create)
  step('encode a record', () => encodeRecord(ring.record))
  step('ring status', () =>
    createRingStatus(view, { name: 'shop', replication: simpleStrategy(3), from: 'record' }, ring),
  )
  const views = { peers: [], foreignRings: [] } as Partial<RingView> as RingView
  const [, ...others] = view.members
  const viewWithoutOne = { ...view, members: others }
  step('doctor', () =>
    checkDataRisks(
      ring.record,
      assessOutage(ring.record, viewWithoutOne, views),
      viewWithoutOne,
      0,
    ),
  )
  step('failure tolerance', () => computeFailureTolerance(ring.record, view, views))
  const joiner = createJoiningNode(count, tokens)
  const joining = applyChange('plan a join', ring, { kind: 'join', who: joiner })
  step('preview a join', () => createChangePreview(ring.record, joining.record, new Map()))
  const [move] = joining.record.moves
  step('plan the streams of a join', () =>
    planStreamTasks(joining.record, assertDefined(move, 'a move'), joiner.hostId),
  )
  plan('plan a second join', joining, { kind: 'join', who: createJoiningNode(count + 1, tokens) })
  applyChange('plan a leave', ring, { kind: 'leave', hostId: createHostId(2), force: true })
  applyChange('plan a removal', ring, {
    kind: 'remove',
    hostIds: [createHostId(3)],
    loseData: false,
  })
  const by = createJoiningNode(count + 2, tokens)
  applyChange('plan a replacement', ring, {
    kind: 'replace',
    hostId: createHostId(1),
    by,
    loseData: false,
  })
  applyChange('plan a replication change', ring, {
    ...create,
    kind: 'alter',
    replication: simpleStrategy(2),
  })
  step('find obsolete ranges', () => findObsoleteRanges(ring.record, createHostId(1)))
  step('find removable nodes', () =>
    findSafelyRemovable(ring.record, [createHostId(1)], new Set([createHostId(1)])),
  )
  step('rebalance check, even ring', () => isWorthRebalancing(ring.record))
  const uneven = { ...ring.record, members: ring.record.members.filter((_, i) => i % 4 !== 1) }
  step('rebalance check, uneven ring', () => isWorthRebalancing(uneven))
  return costs
}

/** Excludes V8's compiler threads, because they do not block the event loop. */
function mainThreadCpuMillis(): number {
  const [nanos] = readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'utf8').split(' ')
  return Number(nanos) / 1e6
}

function createHostId(i: number): string {
  const digits = createHash('sha256').update(String(i)).digest('hex')
  return digits.slice(0, 32).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

function createJoiningNode(i: number, tokens: number): JoiningNode {
  const location = { address: `10.0.${i >> 8}.${i & 255}:7946`, dc: 'dc1', rack: 'rack1' }
  return {
    hostId: createHostId(i),
    name: `n${i}`,
    ...location,
    tokens,
    features: MAX_FEATURE_LEVEL,
  }
}

function createGossipView(members: readonly JoiningNode[]): GossipView {
  const views = members.map(({ hostId, name, address, dc, rack, tokens }): MemberView => ({
    ...{ hostId, name, address, dc, rack, tokenCount: tokens, liveness: 'up', gone: null },
    ...{ generation: 1, incarnation: 0, phi: null, rtt: null, since: 0, version: 1 },
    ...{ facts: [], observers: [], self: hostId === createHostId(0) },
  }))
  return {
    ...{
      cluster: 'bench',
      self: createHostId(0),
      started: true,
      digest: 0,
      differing: [],
      health: 0,
    },
    ...{ members: views, clocks: [], seeds: [], counters: {} },
  }
}
