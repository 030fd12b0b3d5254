/**
 * Small simulated experiments, each of which returns one outcome that an operator could observe.
 * `setting-effects.slow.test.ts` uses them to show that every gossip setting has an effect.
 */
import { injectFault, type Fault } from '../../../simulations/engine/fault.ts'
import type { SentMessage } from '../../../simulations/engine/network.ts'
import { World } from '../../../simulations/engine/world.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { MAX_RECEIVED_FRAME_BYTES } from '../../../src/gossip/dissemination/message-sender.ts'
import type { ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import {
  findEvents,
  getGossipView,
  hasGossipConverged,
  nth,
  type NodeEventKind,
} from './cluster-helpers.ts'

export type Settings = Partial<ProtocolSettings>
export type Experiment = (settings: Settings, seed: number) => number

/** Returns an outcome from a cluster that has just been given its faults. */
type Measure = (world: World) => number

const CLUSTER_SIZE = 8
/** No wait lasts longer, so an event that never happens gives this time. */
const MAX_WAIT_MS = 120_000
const OTHERS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7']

export const OUTAGE: Fault = { kind: 'outage', nodes: ['n8'] }

/** Forms a cluster, lets it idle, injects the faults, and measures. */
export function experiment(
  faults: readonly Fault[],
  measure: Measure,
  idleMs = 15_000,
): Experiment {
  const run: Experiment = (settings, seed) => {
    const world = new World({ seed, settings })
    world.settle(Array.from({ length: CLUSTER_SIZE }, (_, index) => world.add(`n${index + 1}`)))
    world.run(idleMs)
    for (const fault of faults) injectFault(world, fault)
    return measure(world)
  }
  // Several settings are compared with the same run.
  const outcomes = new Map<string, number>()
  return (settings, seed) =>
    getOrCompute(outcomes, JSON.stringify([settings, seed]), () => run(settings, seed))
}

export function delayLinks(delayMs: number): Fault {
  return { kind: 'link', link: { delay: { kind: 'constant', of: delayMs } }, span: MAX_WAIT_MS }
}

export function dropDatagrams(loss: number): Fault {
  return { kind: 'link', link: { loss }, span: MAX_WAIT_MS }
}

/** Drops everything that n8 sends. */
export function muteLastNode(span = MAX_WAIT_MS): Fault {
  return { kind: 'cut', from: ['n8'], to: OTHERS, span }
}

export function publish(count: number, bytes: number): Fault[] {
  const value = 'x'.repeat(bytes)
  return Array.from({ length: count }, (_, i) => ({
    kind: 'publish',
    node: 'n1',
    key: `key${i}`,
    value,
  }))
}

function waitFor(world: World, condition: () => boolean): number {
  return world.until(condition, MAX_WAIT_MS, 50) ?? MAX_WAIT_MS
}

/** @param by the node that must emit the event; any by default */
export function timeUntil(kind: NodeEventKind, by?: string): Measure {
  return (world) => {
    const since = world.now
    return waitFor(world, () =>
      findEvents(world, kind, since).some((each) => (by ?? each.by) === each.by),
    )
  }
}

/** The time from the first suspicion until a member is marked down. */
export function suspicionLength(world: World): number {
  timeUntil('member.suspect')(world)
  return timeUntil('member.down')(world)
}

/** The time until all nodes agree, counted from the end of a fault of the given length. */
export function timeToConverge(afterMs: number): Measure {
  return (world) => {
    world.run(afterMs)
    return waitFor(world, () => hasGossipConverged(world))
  }
}

export function countEvents(kind: NodeEventKind, span = 60_000): Measure {
  return (world) => {
    const since = world.now
    world.run(span)
    return findEvents(world, kind, since).length
  }
}

/** Sums a value over the messages that are sent within `span`. */
export function sumMessages(
  span: number,
  value: (message: SentMessage) => number | boolean,
): Measure {
  return (world) => {
    let sum = 0
    world.network.onSent = (message) => {
      sum += Number(value(message))
    }
    world.run(span)
    return sum
  }
}

export function isKind(kind: string, { bytes }: SentMessage): boolean {
  const message = decodeGossipMessage(bytes, MAX_RECEIVED_FRAME_BYTES)
  return !('kind' in message) && message.body.kind === kind
}

/** The members that n1 lists after a minute, including those that left. */
export function countMembers(world: World): number {
  world.run(60_000)
  return getGossipView(world, nth(world.hosts, 0)).members.length
}

/** Starts as many further nodes as the cluster has. */
export function doubleCluster(world: World): World {
  for (let i = 1; i <= CLUSTER_SIZE; i++) {
    const host = world.add(`m${i}`)
    world.start(host, world.seedsOf(host))
  }
  return world
}
