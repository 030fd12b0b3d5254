/** Draws a fault of a given kind: which nodes it hits, how severe it is and how long it lasts. */
import { assertNever } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Fault } from '../../../engine/fault.ts'

/** `revival` starts a node that is down; `lost disk` and `old disk` are kinds of restart. */
export const FAULT_KINDS = [
  'crash',
  'revival',
  'restart',
  'lost disk',
  'old disk',
  'leave',
  'drain',
  'rejoin',
  'ban',
  'publish',
  'stall',
  'intermittent stall',
  'slow',
  'cpu contention',
  'clock jump',
  'drift',
  'cut',
  'flipflop',
  'partition',
  'lossy',
  'link',
  'readdress',
  'disk',
] as const

export type FaultKind = (typeof FAULT_KINDS)[number]

type CpuContention = Extract<Fault, { kind: 'cpu contention' }>

/** The state of the nodes after the faults drawn so far. */
export interface FaultDrawState {
  readonly names: readonly string[]
  readonly datacenters: readonly string[]
  /** Nodes that should be down; bounded by the names. */
  readonly down: Set<string>
  /** Nodes that were removed or replaced; bounded by the names. */
  readonly banned: Set<string>
  /**
   * When each node last chose a generation. Generations count seconds, so two restarts within a
   * second push the generation one second ahead. Bounded by the names.
   */
  readonly lastGenerationAt: Map<string, Millis>
}

/** A node that restarted from a stale disk sooner than this would reuse a generation. */
const MIN_STALE_RESTART_GAP_MS: Millis = 2000

/** @returns undefined if no node is eligible */
export function drawFault(
  random: Random,
  kind: FaultKind,
  state: FaultDrawState,
  { now, end }: { readonly now: Millis; readonly end: Millis },
): Fault | undefined {
  const span = Math.round(Math.min(end - now, random.pick([500, 2000, 5000, 12_000, 25_000])))
  switch (kind) {
    case 'crash':
    case 'leave':
    case 'drain':
    case 'rejoin':
    case 'restart':
    case 'lost disk':
    case 'old disk':
    case 'revival':
    case 'readdress':
      return drawLifecycleFault(random, kind, state, now)
    case 'ban':
    case 'publish':
      return drawCommand(random, kind, state)
    case 'stall':
    case 'intermittent stall':
    case 'slow':
    case 'clock jump':
    case 'drift':
    case 'disk':
      return drawHostFault(random, kind, pickSome(random, state.names), span)
    case 'cpu contention':
      return { ...drawCpuContention(random, state.names), span }
    case 'cut':
    case 'flipflop':
    case 'partition':
    case 'lossy':
    case 'link':
      return drawNetworkFault(random, kind, state, span)
    default:
      return assertNever(kind)
  }
}

function drawLifecycleFault(
  random: Random,
  kind: FaultKind & (Fault['kind'] | 'revival' | 'lost disk' | 'old disk'),
  { names, down, banned, lastGenerationAt }: FaultDrawState,
  now: Millis,
): Fault | undefined {
  const isEligible = (name: string): boolean => {
    if (kind === 'rejoin') return true
    if (kind === 'old disk')
      return now - (lastGenerationAt.get(name) ?? 0) > MIN_STALE_RESTART_GAP_MS
    return down.has(name) === (kind === 'revival')
  }
  const nodes = pickSome(random, names.filter(isEligible))
  if (nodes.length === 0) return undefined
  for (const name of nodes)
    lastGenerationAt.set(name, Math.max(now, (lastGenerationAt.get(name) ?? 0) + 1000))
  switch (kind) {
    case 'crash':
    case 'leave':
    case 'drain':
      for (const name of nodes) down.add(name)
      return { kind, nodes }
    case 'revival':
      for (const name of nodes) down.delete(name)
      return { kind: 'start', nodes }
    case 'restart':
      return { kind, nodes, disk: 'kept' }
    case 'lost disk':
      for (const name of nodes) banned.delete(name)
      return { kind: 'restart', nodes, disk: 'lost' }
    case 'old disk':
      return { kind: 'restart', nodes, disk: 'old' }
    default:
      return { kind: kind === 'rejoin' ? 'rejoin' : 'readdress', nodes }
  }
}

function drawCommand(random: Random, kind: 'ban' | 'publish', state: FaultDrawState): Fault {
  const node = random.pick(state.names)
  if (kind === 'publish') {
    const value = 'v'.repeat(random.pick([0, 1, 20, 300, 2000])) + String(random.int(10))
    return { kind, node, key: random.pick(['a', 'b', 'c']), value }
  }
  state.banned.add(node)
  state.down.add(node)
  return { kind, node, as: random.pick(['removed', 'replaced']), by: random.pick(state.names) }
}

function drawHostFault(
  random: Random,
  kind: 'stall' | 'intermittent stall' | 'slow' | 'clock jump' | 'drift' | 'disk',
  nodes: readonly string[],
  span: Millis,
): Fault {
  switch (kind) {
    case 'stall':
      return { kind, nodes, span }
    case 'intermittent stall':
      return {
        kind,
        nodes,
        stop: random.pick([500, 2000, 8000]),
        run: random.pick([1, 100, 500]),
        span,
      }
    case 'slow':
      return { kind, nodes, perInput: random.pick([0.1, 1, 10, 40]), span }
    case 'clock jump':
      return { kind, nodes, jump: random.pick([-3_600_000, -5000, 400, 5000, 60_000]) }
    case 'drift':
      return { kind, nodes, rate: random.pick([0.8, 0.95, 1.05, 1.25]), span }
    case 'disk':
      return { kind, nodes, storing: random.pick(['fails', 'hangs']), span }
    default:
      return assertNever(kind)
  }
}

/** Half or all of the nodes share a few cores, which may be overloaded. */
function drawCpuContention(random: Random, names: readonly string[]): Omit<CpuContention, 'span'> {
  const count = random.pick([Math.ceil(names.length / 2), names.length, names.length])
  return {
    kind: 'cpu contention',
    nodes: random.sample(names, count),
    cores: random.pick([1, 1, 2]),
    step: random.pick([1, 5, 20, 50]),
  }
}

function drawNetworkFault(
  random: Random,
  kind: 'cut' | 'flipflop' | 'partition' | 'lossy' | 'link',
  { names, datacenters }: FaultDrawState,
  span: Millis,
): Fault {
  switch (kind) {
    case 'cut':
      return { kind, from: pickSome(random, names), to: pickSome(random, names), span }
    case 'flipflop': {
      const on = random.pick([500, 3000, 8000])
      const off = random.pick([500, 3000])
      return { kind, from: pickSome(random, names), to: pickSome(random, names), on, off, span }
    }
    case 'partition': {
      const order = random.sample(names, names.length)
      const splitIndex = random.int(names.length + 1)
      return { kind, sides: [order.slice(0, splitIndex), order.slice(splitIndex)], span }
    }
    case 'lossy': {
      const share = random.pick([0.1, 0.3, 0.5, 0.8])
      return {
        kind,
        nodes: pickSome(random, names),
        way: random.pick(['in', 'out', 'both']),
        share,
        span,
      }
    }
    case 'link': {
      const one = random.pick(datacenters)
      const other = random.pick(datacenters)
      const loss = random.pick([0, 0.2, 0.5])
      const delay = { kind: 'uniform', from: 1, to: random.pick([5, 100, 600]) } as const
      const capacity = random.pick([null, null, 4000, 50_000])
      return { kind, between: [one, other], link: { loss, delay, capacity }, span }
    }
    default:
      return assertNever(kind)
  }
}

/** Usually picks one name, sometimes several; none from an empty list. */
function pickSome(random: Random, names: readonly string[]): string[] {
  const count = random.pick([1, 1, 1, 2, Math.ceil(names.length / 2), names.length])
  return random.sample(names, count)
}
