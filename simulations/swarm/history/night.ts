/** A night: a cluster and the faults that befall it, as plain data drawn from a seed. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'

export const FAULT_KINDS = [
  ...(['pause', 'crash', 'stop', 'host failure', 'power cut'] as const),
  ...(['isolation', 'partition', 'cut link', 'flapping'] as const),
] as const
export type NightFaultKind = (typeof FAULT_KINDS)[number]

/** A time in which some nodes do not run, or are cut off. `to` is infinite if it outlasts the night. */
export interface Spell {
  readonly nodes: readonly string[]
  readonly from: Millis
  readonly to: Millis
}

/** `nodes` are one side of a partition, or the two ends of a link. */
export interface NightFault extends Spell {
  readonly kind: NightFaultKind
  /** One for each flap, and for each host of a power cut, which boot at different times. */
  readonly spells: readonly Spell[]
  /** Whether a cut link works in the other direction. */
  readonly isOneWay: boolean
}

export interface Night {
  readonly seed: number
  readonly nodes: readonly { readonly name: string; readonly dc: string }[]
  readonly faults: readonly NightFault[]
  /** How far a host's wall clock is ahead from a time on. */
  readonly clocks: readonly {
    readonly node: string
    readonly at: Millis
    readonly offset: Millis
  }[]
  /** When a cluster-wide setting is changed. */
  readonly changes: readonly Millis[]
  /** When a further node starts and joins the ring, if one does. */
  readonly join: { readonly name: string; readonly at: Millis } | undefined
  /** The stalls of a noisy host. They are too short to cause a down, and coincide with other faults. */
  readonly noise: readonly Spell[]
  /** When the history is read. */
  readonly end: Millis
}

const MAX_MEMBERS = 30
/** The cluster has formed by then. */
const FIRST_FAULT_MS: Millis = 40_000
const CLOCK_ERRORS_MS = [5000, 20_000, 90_000, 600_000, 7_200_000]

export function isAbsence({ kind }: Pick<NightFault, 'kind'>): boolean {
  return FAULT_KINDS.indexOf(kind) < FAULT_KINDS.indexOf('isolation')
}

export function drawNight(seed: number, maxMembers = MAX_MEMBERS): Night {
  const random = Random.from(seed).fork('night')
  const size = 3 + random.int((random.int(4) === 0 ? maxMembers : Math.min(9, maxMembers)) - 2)
  const west = size >= 6 && random.int(2) === 0 ? 3 : 0
  const nodes = Array.from({ length: size }, (_, i) => {
    return { name: `n${i + 1}`, dc: i < size - west ? 'east' : 'west' }
  })
  const faults: NightFault[] = []
  let calmAt = FIRST_FAULT_MS
  for (let left = 2 + random.int(4); left > 0; left--) {
    const last = faults.at(-1)
    const isClose = last !== undefined && random.int(3) === 0
    const from = isClose
      ? random.between(last.from, last.to + 20_000)
      : calmAt + random.between(0, 20_000)
    const fault = drawFault(random, nodes, Math.round(from), left === 1 && random.int(3) === 0)
    if (faults.some((other) => isInConflict(fault, other))) continue
    faults.push(fault)
    calmAt = Math.max(calmAt, Math.min(fault.to, fault.from + 200_000) + 50_000)
  }
  const absences = faults.filter((fault) => isAbsence(fault) && fault.kind !== 'power cut')
  const changes = absences.filter(() => random.int(2) === 0).map(({ from }) => from + 4000)
  const joins = random.int(5) === 0
  return {
    seed,
    nodes,
    faults,
    clocks: random.int(2) === 0 ? drawClock(random, nodes, faults, calmAt) : [],
    changes,
    join: joins
      ? { name: `n${size + 1}`, at: random.between(FIRST_FAULT_MS, calmAt - 40_000) }
      : undefined,
    noise:
      random.int(3) === 0
        ? drawNoise(random, random.pick(faults.flatMap((it) => it.nodes)), calmAt)
        : [],
    end: calmAt,
  }
}

function drawFault(random: Random, all: Night['nodes'], from: Millis, lasts: boolean): NightFault {
  const kind = random.pick(FAULT_KINDS)
  const names = all.map(({ name }) => name)
  const drawLength = (): Millis =>
    Math.round(random.int(3) === 0 ? random.between(1000, 20_000) : random.between(20_000, 80_000))
  const to = lasts && kind !== 'power cut' ? Infinity : from + drawLength()
  const create = (nodes: readonly string[], spells: readonly Spell[] = [{ nodes, from, to }]) => {
    const end = Math.max(...spells.map((spell) => spell.to))
    return { kind, nodes, from, to: end, spells, isOneWay: random.int(2) === 0 }
  }
  switch (kind) {
    case 'power cut':
      return create(
        names,
        names.map((name) => ({ nodes: [name], from, to: to + random.int(25_000) })),
      )
    case 'partition': {
      const west = all.filter(({ dc }) => dc === 'west').map(({ name }) => name)
      const count = Math.min(names.length >> 1, 2 + random.int(names.length >> 1))
      return create(west.length > 0 && random.int(2) === 0 ? west : random.sample(names, count))
    }
    case 'cut link':
      return create(random.sample(names, 2))
    case 'flapping': {
      const nodes = random.sample(names, 1)
      const on = 5000 + random.int(35_000)
      const off = 3000 + random.int(12_000)
      const starts = Array.from({ length: 3 + random.int(3) }, (_, i) => from + i * (on + off))
      return create(
        nodes,
        starts.map((start) => ({ nodes, from: start, to: start + on })),
      )
    }
    default:
      return create(random.sample(names, 1))
  }
}

function drawNoise(random: Random, node: string, end: Millis): Spell[] {
  const stalls: Spell[] = []
  for (let from = FIRST_FAULT_MS / 2; from < end - 5000; from += random.between(3000, 9000))
    stalls.push({ nodes: [node], from, to: from + random.between(300, 1200) })
  return stalls
}

/** A process that does not run cannot be stopped again. */
function isInConflict(a: NightFault, b: NightFault): boolean {
  const overlap = a.from <= b.to + 2000 && b.from <= a.to + 2000
  return overlap && isAbsence(a) && isAbsence(b) && a.nodes.some((name) => b.nodes.includes(name))
}

/** One clock is wrong from the start or from some time. It may be corrected, also during a reboot. */
function drawClock(
  random: Random,
  all: Night['nodes'],
  faults: readonly NightFault[],
  end: Millis,
) {
  const reboots = faults.filter((it) => isAbsence(it) && it.kind !== 'pause' && it.to < Infinity)
  const reboot = reboots.length > 0 && random.int(2) === 0 ? random.pick(reboots) : undefined
  const node = random.pick(reboot?.nodes ?? all.map(({ name }) => name))
  const correctedAt = reboot ? reboot.from + 900 : random.between(FIRST_FAULT_MS, 1.3 * end)
  const at = random.int(2) === 0 ? 0 : random.between(FIRST_FAULT_MS / 2, correctedAt)
  const offset = random.pick(CLOCK_ERRORS_MS) * random.pick([-1, 1])
  return [
    { node, at, offset },
    { node, at: correctedAt, offset: 0 },
  ]
}
