/** Tells a short failing run of chapter 35 as numbered lines, and draws what the nodes stored. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { lanes, type Turn } from '../figures/draw.ts'
import { BLUE, GREEN, ORANGE, PURPLE } from '../figures/shapes.ts'
import { ringIn } from '../given/agreed.ts'
import type { Cluster } from '../given/cluster.ts'
import type { Parts } from '../given/node.ts'
import { NAMES, runScenario } from '../given/scenario.ts'
import type { Fault, FaultKind, Operation, Step } from '../given/scenario.ts'
import type { Rows } from '../solution/rows.ts'
import type { Target } from './bugs.ts'
import type { Run } from './search.ts'

export interface Story {
  readonly lines: readonly string[]
  readonly svg: string
}

/** The given part of the module `rows`, which the reader's has in any language. */
type Store = Pick<Rows, 'rows' | 'ring' | 'copiesFor'>

interface Moment {
  readonly at: Millis
  readonly text: string
}

/** A longer scenario has too many columns for the picture. */
export const MAX_STORY_STEPS = 20

const FAULT_TEXTS: Record<FaultKind, readonly [begins: string, ends: string]> = {
  crash: ['crash of', 'restart of'],
  partition: ['a partition cuts off', 'the partition ends for'],
  'slow-disk': ['slow disk at', 'normal disk again at'],
  pause: ['pause of', 'the pause ends for'],
  loss: ['message loss at', 'the loss ends for'],
}

export function tellStory({ cluster }: Target, { seed, steps, history, violation }: Run): Story {
  // The run is deterministic, so one replay can find the moments, and another look at each.
  const first = cluster(NAMES.length, seed)
  runScenario(first, steps)
  const last = Math.max(0, ...steps.map(({ at }) => at))
  const { operations } = history
  const moments = [
    ...operations.map((operation) => ({ at: operation.start, text: describe(operation) })),
    ...steps.flatMap(listMoments),
    ...listMoves(first),
  ]
    .filter(({ at }) => at <= last || operations.length === 0)
    .sort((a, b) => a.at - b.at)

  const key = operations.findLast(({ kind }) => kind === 'read')?.key
  const stores = new Map<Address, Store>()
  const adapt = (parts: Parts, name: string): Parts => {
    const store: unknown = parts['rows']
    if (store !== undefined) stores.set(first.addressOf(name), store as Store)
    return parts
  }
  const turns = new Map(NAMES.map((name): [string, Turn[]] => [name, []]))
  const observers = moments.map(({ at }, i) => ({
    at: moments[i + 1]?.at ?? at + 10,
    act: () => {
      for (const [name, lane] of turns) {
        const row = key === undefined ? undefined : lookAtRow(stores, first.addressOf(name), key)
        const fault = findFault(name, at, steps)
        lane.push({
          at: i,
          state: fault ?? row?.state,
          label: fault === 'down' ? '' : (row?.label ?? ''),
        })
      }
    },
  }))
  runScenario(cluster(NAMES.length, seed, { adapt }), steps, observers)

  const lines = moments.map(
    ({ at, text }, i) =>
      `${String(i + 1).padStart(2)}  ${(at / 1000).toFixed(3).padStart(6)} s  ${text}`,
  )
  const stored = key === undefined ? '' : `, and its value of ${key}`
  const svg = lanes({
    title: `Each node after each line of the story${stored}`,
    states: ['replica', 'leftover', 'down', 'cut off'],
    series: [BLUE, GREEN, ORANGE, PURPLE],
    lanes: [...turns],
    to: Math.max(1, moments.length),
    axis: moments.map((_, i) => String(i + 1)),
  })
  return { lines: [...lines, `Violation: ${String(violation)}.`], svg }
}

function describe({ kind, node, key, value, start, end, isOk }: Operation): string {
  if (kind === 'read') return `${node} reads ${key}: ${isOk ? value || 'nothing' : 'no result'}`
  const outcome = isOk ? `acknowledged after ${(end - start).toFixed(0)} ms` : 'not acknowledged'
  return `${node} writes ${key} = ${value}: ${outcome}`
}

function listMoments(step: Step): Moment[] {
  if ('key' in step) return []
  if ('node' in step) return [{ at: step.at, text: `${step.node} asks to ${step.kind}` }]
  const [begins, ends] = FAULT_TEXTS[step.kind]
  const names = NAMES.filter((name) => step.nodes.includes(name))
  const who = names.length === NAMES.length ? 'all nodes' : names.join(', ')
  return [
    { at: step.at, text: `${begins} ${who}` },
    { at: step.at + step.span, text: `${ends} ${who}` },
  ]
}

/** Returns the end of each move, as the first node saw it. */
function listMoves({ told, names, addressOf }: Cluster): Moment[] {
  const moves = new Map<number, Moment>()
  for (const { at, event } of told) {
    const ring = ringIn(event)
    if (ring?.stage !== 'settled' || ring.epoch === 0 || moves.has(ring.epoch)) continue
    const members = names.filter((each) =>
      ring.members.some(({ name }) => name === addressOf(each)),
    )
    moves.set(ring.epoch, { at, text: `the ring is now ${members.join(', ')}` })
  }
  return [...moves.values()]
}

/** A replica is a node that serves reads of the key, in the newest ring that any node knows. */
function lookAtRow(
  stores: ReadonlyMap<Address, Store>,
  node: Address,
  key: string,
): Omit<Turn, 'at'> | undefined {
  const [newest] = [...stores.values()].sort((a, b) => b.ring.epoch - a.ring.epoch)
  const value = stores.get(node)?.rows.get(key)?.value
  if (newest?.copiesFor('read', key).has(node)) return { state: 'replica', label: value ?? '–' }
  return value === undefined ? undefined : { state: 'leftover', label: value }
}

function findFault(name: string, at: Millis, steps: readonly Step[]): string | undefined {
  const kinds = steps
    .filter((step): step is Fault => 'span' in step && step.nodes.includes(name))
    .filter((fault) => fault.at <= at && at < fault.at + fault.span)
    .map(({ kind }) => kind)
  if (kinds.includes('crash')) return 'down'
  return kinds.includes('partition') ? 'cut off' : undefined
}
