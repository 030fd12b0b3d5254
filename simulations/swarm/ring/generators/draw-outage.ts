/**
 * Draws an outage of dc1, or of a part of it, and the way back. A client reads and writes meanwhile,
 * autoReplace is on, and no operator intervenes.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { drawOutage, type OutageChoices } from '../../outage.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

const SECOND: Millis = 1000
/** The setting's minimum. */
const AUTO_REPLACE_AFTER: Millis = 300 * SECOND
const MIN_TOMBSTONE_AGE: Millis = 420 * SECOND
/** The time to detect a failure, wait for others, agree on a removal and stream a few rows. */
const REMOVAL_TIME: Millis = 100 * SECOND
/** Lasts from before a removal is due until its targets have begun to return. */
const SLOW_STREAMING = { at: AUTO_REPLACE_AFTER - 10 * SECOND, span: 150 * SECOND }
const OUTAGE_SECONDS: Readonly<Record<OutageChoices['outlasts'], readonly [number, number]>> = {
  nothing: [15, 200],
  autoReplaceAfter: [320, 400],
  tombstones: [440, 480],
}
const BRIEF_RETURN: Millis = 20 * SECOND
const REPLICATION_FACTOR = 3

/** Earlier seeds keep their scenarios, because planted bugs and CI's coverage depend on them. */
const FIRST_OUTAGE_SEED = 202
const SEEDS_PER_OUTAGE = 10

/** Returns the seed of the outage at this position in the sequence of `drawOutage`. */
export function getOutageSeed(index: number): number {
  return FIRST_OUTAGE_SEED + index * SEEDS_PER_OUTAGE
}

/** Returns undefined if the seed draws another kind of scenario. */
export function findOutageOfSeed(seed: number): OutageChoices | undefined {
  const index = (seed - FIRST_OUTAGE_SEED) / SEEDS_PER_OUTAGE
  return index >= 0 && Number.isInteger(index) ? drawOutage(index) : undefined
}

export function drawOutageScenario(seed: number, outage: OutageChoices): RingScenario {
  const random = Random.from(seed).fork('outage')
  const { scope, outlasts } = outage
  // With a fourth rack, the keyspace can do without the one that fails.
  const hasSpareRack = random.int(3) === 0
  const nodes = placeNodes(scope, hasSpareRack)
  const rack = nodes.filter(({ dc, rack }) => dc === 'dc1' && rack === 'rack1').map(getName)
  const failed = listFailed(scope, nodes, rack)
  const lost = drawLost(random, outage, failed, rack)
  const returning = failed.filter((name) => !lost.includes(name))
  random.shuffle(returning)
  const duration = Math.round(random.between(...OUTAGE_SECONDS[outlasts]) * SECOND)
  const gap = outage.returning === 'all at once' ? 0 : random.pick([6, 10, 25]) * SECOND
  const steps = listOutageSteps(random, outage, { failed, returning, duration, gap })

  const isRemovable = scope === 'node' || (scope === 'rack' && hasSpareRack)
  const streamsSlowly = isRemovable && outlasts !== 'nothing' && random.int(4) > 0
  if (streamsSlowly) {
    const targets = nodes.filter(({ name, dc }) => dc === 'dc1' && !failed.includes(name))
    const { at, span } = SLOW_STREAMING
    steps.push({ at, action: { kind: 'disk hang', nodes: targets.map(getName), span } })
  }

  // A removal needs a majority of the replicas in every datacenter, which larger outages take away.
  const bystander = scope === 'node' || scope === 'rack' ? nodes.at(-1)?.name : undefined
  const diesAt = Math.round(random.between(20, 70) * SECOND)
  if (bystander !== undefined)
    steps.push({ at: diesAt, action: { kind: 'outage', nodes: [bystander] } })
  // Movements that share a range run one after the other.
  const streamsFrom = streamsSlowly ? SLOW_STREAMING.at + SLOW_STREAMING.span : 0
  const removedBy = Math.max(diesAt + AUTO_REPLACE_AFTER, streamsFrom) + REMOVAL_TIME

  const losesNeededRack = !hasSpareRack && rack.every((name) => lost.includes(name))
  const kept = losesNeededRack || lost.length > rack.length ? lost : []
  const checkedUntil = Math.max(
    bystander === undefined ? 0 : removedBy,
    kept.length === 0 ? 0 : AUTO_REPLACE_AFTER + REMOVAL_TIME,
    duration + returning.length * gap,
  )
  return {
    name: `outage-${seed}`,
    initialSize: nodes.length,
    nodes,
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    replicationFactor: REPLICATION_FACTOR,
    ...{ tokens: 4, maxRowLatency: 4, maxWriteLatency: 0 },
    load: { clients: 1, keys: 12, pause: 5 * SECOND, fencing: false },
    policies: {
      settings: {
        autoReplace: 'true',
        autoReplaceAfter: String(AUTO_REPLACE_AFTER / SECOND),
        autoRebalance: 'false',
      },
      joinerTimeout: AUTO_REPLACE_AFTER,
      ephemeral: false,
      within: AUTO_REPLACE_AFTER + REMOVAL_TIME,
      outage: {
        minTombstoneAge: MIN_TOMBSTONE_AGE,
        kept,
        ...(bystander !== undefined && { bystander: { node: bystander, removedBy } }),
      },
    },
    steps: steps.sort((a, b) => a.at - b.at),
    faultPhase: checkedUntil + SECOND,
  }
}

/** The first nodes are the seeds, so they are in different racks. */
function placeNodes(scope: OutageChoices['scope'], hasSpareRack: boolean): PlannedNode[] {
  const inRacks = (dc: string, racks: readonly number[]) =>
    racks.map((rack) => ({ dc, rack: `rack${rack}` }))
  const others = {
    node: inRacks('dc2', [1, 2, 3, 1]),
    rack: inRacks('dc2', [1, 2, 3, 1]),
    datacenter: [...inRacks('dc2', [1, 2, 3]), ...inRacks('dc3', [1, 2, 3])],
    everything: [],
  }[scope]
  const racks = [1, 2, 3, 1, ...(scope === 'node' ? [] : [hasSpareRack ? 4 : 1])]
  return [...inRacks('dc1', racks), ...others].map((location, i) => {
    return { name: `n${i + 1}`, ...location, startAt: 0 }
  })
}

function listFailed(
  scope: OutageChoices['scope'],
  nodes: readonly PlannedNode[],
  rack: readonly string[],
): readonly string[] {
  if (scope === 'node') return rack.slice(0, 1)
  return scope === 'rack' ? rack : nodes.filter(({ dc }) => dc === 'dc1').map(getName)
}

/** If some return, the others are a minority in one rack, so that every quorum comes back. */
function drawLost(
  random: Random,
  { scope, returning }: OutageChoices,
  failed: readonly string[],
  rack: readonly string[],
): readonly string[] {
  if (returning === 'none') return failed
  if (returning !== 'some') return []
  const most = Math.min(
    rack.length,
    scope === 'rack' ? rack.length - 1 : Math.floor(failed.length / 2),
  )
  const candidates = [...rack]
  random.shuffle(candidates)
  return candidates.slice(0, 1 + random.int(most))
}

interface Timeline {
  readonly failed: readonly string[]
  /** In the order of their return. */
  readonly returning: readonly string[]
  /** The time until the first node returns, and between two returns. */
  readonly duration: Millis
  readonly gap: Millis
}

function listOutageSteps(random: Random, outage: OutageChoices, timeline: Timeline): RingStep[] {
  const { failed, returning, duration, gap } = timeline
  const restarts = outage.cause === 'power' || outage.addresses === 'new'
  const coresPerNode = random.pick([0.0001, 0.0002, 0.001])
  const fail = (nodes: readonly string[], span: Millis): RingAction => {
    if (outage.cause === 'cpu')
      return { kind: 'cpu contention', nodes, cores: coresPerNode * nodes.length, span }
    const sides = outage.scope === 'everything' ? nodes.map((name) => [name]) : [nodes]
    return { kind: 'partition', sides, span }
  }
  const steps: RingStep[] =
    outage.cause === 'power'
      ? drawPowerFailure(random.fork('power'), timeline)
      : [{ at: 0, action: fail(failed, duration) }]
  const stopped = failed.filter((name) => restarts || !returning.includes(name))
  if (stopped.length > 0) steps.push({ at: duration, action: { kind: 'outage', nodes: stopped } })
  if (outage.addresses === 'new')
    steps.push({ at: duration, action: { kind: 'readdress', nodes: returning } })
  for (const [i, name] of returning.entries()) {
    const at = duration + i * gap
    const later = returning.slice(i + 1)
    if (restarts) steps.push({ at, action: { kind: 'start', nodes: [name] } })
    else if (gap > 0 && later.length > 0) steps.push({ at, action: fail(later, gap) })
  }
  return steps
}

/**
 * The hosts of an outage rarely share one downtime. The first to return has either outlasted the
 * others, as on a battery, or has booted once in between.
 */
function drawPowerFailure(random: Random, { failed, returning, duration }: Timeline): RingStep[] {
  const powerOff = (at: Millis, nodes: readonly string[]): RingStep => {
    return { at, action: { kind: 'outage', nodes } }
  }
  const [first] = returning
  if (first === undefined || failed.length === 1) return [powerOff(0, failed)]
  const at = Math.round(random.between(0.85, 0.95) * Math.min(duration, AUTO_REPLACE_AFTER))
  const others = failed.filter((name) => name !== first)
  if (random.int(3) > 0) return [powerOff(0, others), powerOff(at, [first])]
  const boot: RingStep = {
    at: at - Math.min(at / 2, BRIEF_RETURN),
    action: { kind: 'start', nodes: [first] },
  }
  return [powerOff(0, failed), boot, powerOff(at, [first])]
}

function getName({ name }: PlannedNode): string {
  return name
}
