/**
 * Draws scenarios in which hosts are exchanged as the manual describes, while clients write: joins
 * and decommissions wait together, and run as one movement. The faults are those of any batch.
 */
import type { Millis } from '../../../../src/base/machine.js'
import { Random } from '../../../../src/base/random.js'
import type { PlannedNode } from '../../../engine/scenario.js'
import type { RingScenario, RingStep } from '../ring-scenario.js'
import { drawBatchFault, drawBatchScenario, requestAtN1 } from './draw-batches.js'

/** The seeds before this one are those of CI, which runs some exchanges in a test of their own. */
const FIRST_EXCHANGE_SEED = 203
const SEEDS_PER_EXCHANGE = 10
const JOIN_AT: Millis = 3000
const DECOMMISSION_AT: Millis = 6000
const RELEASE_AT: Millis = 7000
const FAULT_PHASE_MS: Millis = RELEASE_AT + 16_000

export function isExchangeSeed(seed: number): boolean {
  return seed >= FIRST_EXCHANGE_SEED && (seed - FIRST_EXCHANGE_SEED) % SEEDS_PER_EXCHANGE === 0
}

export function drawExchanges(seed: number): RingScenario {
  const random = Random.from(seed).fork('exchanges')
  const initialSize = random.pick([2, 3, 3, 3, 4, 5])
  const datacenters = random.pick([1, 1, 1, 2])
  const racks = random.pick([1, 1, 2, 3])
  const members = Array.from({ length: initialSize }, (_, i): PlannedNode => {
    const dc = `dc${1 + (i % datacenters)}`
    return { name: `n${i + 1}`, dc, rack: `rack${1 + (i % racks)}`, startAt: 0 }
  })
  const leavers = random.sample(members.slice(1), random.pick([1, 1, 2, 3]))
  // Most new hosts stand where an old one does. Some mixes have one more, or one fewer.
  const joinerCount = Math.min(3, Math.max(1, leavers.length + random.pick([-1, 0, 0, 0, 1])))
  const joiners = Array.from({ length: joinerCount }, (_, i): PlannedNode => {
    const { dc, rack } = leavers[i] ?? random.pick(members)
    const name = `n${initialSize + i + 1}`
    return { name, dc, rack: random.int(5) === 0 ? 'rack4' : rack, startAt: null }
  })
  // In these layouts, the planner would refuse most decommissions.
  const isShort = initialSize < 3 * datacenters || joiners.some(({ rack }) => rack === 'rack4')
  const force = random.int(4) < (isShort ? 3 : 1)
  const started = [...members, ...joiners]
  // Some scenarios with repair start a further node.
  const nodes = [...started, { name: 'n9', dc: 'dc1', rack: 'rack1', startAt: null }]
  const moving = listNames([...leavers, ...joiners])
  const faults = Array.from({ length: random.pick([0, 1, 1, 2, 3]) }, () =>
    drawBatchFault(random, RELEASE_AT + 500, moving, listNames(started)),
  )
  // The stage `read-new` is too short for a fault at a random time to hit it.
  const nodesToCrash = random.sample(moving, random.pick([0, 1]))
  const lateCancel: RingStep = {
    at: RELEASE_AT,
    action: { kind: 'mid-move crash', nodes: nodesToCrash, by: 'n1', cancels: random.pick(moving) },
  }
  const steps: RingStep[] = [
    setBatchWindow(0, '60'),
    { at: JOIN_AT, action: { kind: 'start', nodes: listNames(joiners) } },
    ...leavers.map(({ name: node }) => ({
      at: DECOMMISSION_AT,
      action: requestAtN1({ kind: 'decommission', node, force }),
    })),
    setBatchWindow(RELEASE_AT, ''),
    ...faults.flat(),
    ...(random.int(4) === 0 ? [lateCancel] : []),
  ]
  const name = `exchanges-${seed}`
  const plot = { name, initialSize, nodes, steps, faultPhase: FAULT_PHASE_MS }
  return { ...drawBatchScenario(random, plot), prelude: { rows: 16 } }
}

function setBatchWindow(at: Millis, value: string): RingStep {
  return { at, action: requestAtN1({ kind: 'configure', name: 'batchWindow', value }) }
}

function listNames(nodes: readonly PlannedNode[]): string[] {
  return nodes.map(({ name }) => name)
}
