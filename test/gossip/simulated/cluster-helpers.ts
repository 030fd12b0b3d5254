/**
 * Helpers for gossip tests in the simulated cluster: form a cluster, and inspect views, events and
 * counters.
 */
import { assertDefined } from '../../../src/base/assert.ts'
import type { NodeEvent } from '../../../src/node/node.ts'
import type { GossipView, MemberView } from '../../../src/gossip/view.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { SentMessage } from '../../../simulations/engine/network.ts'
import { World, type WorldOptions } from '../../../simulations/engine/world.ts'

export type NodeEventKind = NodeEvent['kind']
export type NodeEventByKind<K extends NodeEventKind> = Extract<NodeEvent, { kind: K }>

/** An event with its time and the name of the host that emitted it. */
export interface EmittedEvent<K extends NodeEventKind> {
  readonly at: number
  readonly by: string
  readonly event: NodeEventByKind<K>
}

export interface FormedCluster {
  readonly world: World
  readonly hosts: readonly VirtualHost[]
}

/** Starts `count` nodes, waits until their views converge, and then lets the cluster idle. */
export function formCluster(count: number, options: WorldOptions, idleMs = 5000): FormedCluster {
  const world = new World(options)
  const hosts = world.boot(count)
  const elapsedMs = world.until(() => hasGossipConverged(world), 15_000, 250)
  if (elapsedMs === undefined) throw new Error(`seed ${options.seed}: ${count} did not form`)
  world.run(idleMs)
  return { world, hosts }
}

/** Runs until the end of the step that sends a matching message, which is then still in flight. */
export function runUntilSent(world: World, matches: (sent: SentMessage) => boolean): void {
  const { network } = world
  const { onSent } = network
  const matching: SentMessage[] = []
  network.onSent = (sent) => {
    onSent?.(sent)
    if (matches(sent)) matching.push(sent)
  }
  const deadline = world.now + 60_000
  while (matching.length === 0 && world.now < deadline) world.run(deadline - world.now, 1)
  network.onSent = onSent
  assertDefined(matching[0], 'a matching message within a minute')
}

export function getGossipView(world: World, host: VirtualHost): GossipView {
  return assertDefined(host.node, `running node of ${host.name}`).view(world.now)
}

export function findMemberView(
  world: World,
  observer: VirtualHost,
  hostId: string,
): MemberView | undefined {
  return getGossipView(world, observer).members.find((member) => member.hostId === hostId)
}

/**
 * Returns a host's state in another host's view: up, suspect, down, left, removed, replaced or
 * unknown.
 */
export function getObservedState(
  world: World,
  observer: VirtualHost,
  subject: VirtualHost,
): string {
  const member = findMemberView(world, observer, subject.hostId)
  return member === undefined ? 'unknown' : (member.gone ?? member.liveness)
}

/** Returns a host's state in the view of each of the given hosts, excluding itself. */
export function listObservedStates(
  world: World,
  observers: readonly VirtualHost[],
  subject: VirtualHost,
): string[] {
  return observers
    .filter((host) => host !== subject)
    .map((host) => getObservedState(world, host, subject))
}

/** Returns whether the hosts have equal table digests and each sees exactly these hosts as up. */
export function hasGossipConverged(
  world: World,
  hosts: readonly VirtualHost[] = world.live,
): boolean {
  const expected = hosts.map((host) => host.hostId).sort()
  const first = hosts[0]
  if (first === undefined) return true
  const { digest } = getGossipView(world, first)
  return hosts.every((host) => {
    const view = getGossipView(world, host)
    const up = view.members.filter((member) => member.liveness === 'up')
    return view.digest === digest && up.map((member) => member.hostId).join() === expected.join()
  })
}

export function listDistinctDigests(
  world: World,
  hosts: readonly VirtualHost[] = world.live,
): number[] {
  return [...new Set(hosts.map((host) => getGossipView(world, host).digest))]
}

/** Returns the events of one kind that any host emitted at or after `since`. */
export function findEvents<K extends NodeEventKind>(
  world: World,
  kind: K,
  since = 0,
): EmittedEvent<K>[] {
  return world.events.flatMap(({ at, by, event }) =>
    at >= since && isEventKind(event, kind) ? [{ at, by, event }] : [],
  )
}

function isEventKind<K extends NodeEventKind>(
  event: NodeEvent,
  kind: K,
): event is NodeEventByKind<K> {
  return event.kind === kind
}

/** Returns the sorted, distinct names of the members marked down at or after `since`. */
export function listMarkedDown(world: World, since = 0): string[] {
  const names = findEvents(world, 'member.down', since).map(({ event }) => event.member.name)
  return [...new Set(names)].sort()
}

export function listHostNames(hosts: readonly VirtualHost[]): string[] {
  return hosts.map((host) => host.name).sort()
}

/**
 * Returns the time from `since` until every observer had marked every victim down, or undefined if
 * any has not.
 */
export function measureDetectionTime(
  world: World,
  victims: readonly VirtualHost[],
  observers: readonly VirtualHost[],
  since: number,
): number | undefined {
  const downs = findEvents(world, 'member.down', since)
  let last = since
  for (const observer of observers) {
    for (const victim of victims) {
      const detection = downs.find(
        ({ by, event }) => by === observer.name && event.member.hostId === victim.hostId,
      )
      if (detection === undefined) return undefined
      last = Math.max(last, detection.at)
    }
  }
  return last - since
}

/** Returns 0 if the counter was never incremented. */
export function readCounter(world: World, host: VirtualHost, name: string): number {
  return getGossipView(world, host).counters[name] ?? 0
}

export function sumCounter(world: World, name: string, hosts = world.live): number {
  return hosts.reduce((sum, host) => sum + readCounter(world, host, name), 0)
}

/** Returns a list element, and throws if it is missing. */
export function nth<T>(list: readonly T[], index: number): T {
  return assertDefined(list[index], `element ${index}`)
}
