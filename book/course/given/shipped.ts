/** Adapts the reference implementation to `Cluster`, so that the same checks run against it. */
import { injectDisturbance } from '../../../simulations/engine/disturbance.ts'
import type { KernelEvent } from '../../../simulations/engine/kernel.ts'
import { FAULT_FREE_LINK } from '../../../simulations/engine/links.ts'
import { World } from '../../../simulations/engine/world.ts'
import type { NodeEvent as ReferenceEvent } from '../../../src/node/node.ts'
import type { MakeCluster } from './cluster.ts'
import type { NodeEvent } from './node.ts'
import { Recorder } from './record.ts'

/** The reference has no course modules, so it ignores `ask`, and its record stays empty. */
export const shipped: MakeCluster = (count, seed, { link = {}, place } = {}) => {
  const world = new World({ seed, link })
  const told: KernelEvent<NodeEvent>[] = []
  world.onEvent = ({ at, by, event }) => {
    const known = toCourseEvent(event)
    if (known !== undefined) told.push({ at, by, event: known })
  }
  const hosts = Array.from({ length: count }, (_, i) => world.add(`n${i + 1}`, place?.(i)))
  world.settle(hosts)
  return {
    names: hosts.map(({ name }) => name),
    told,
    messages: [],
    record: new Recorder({ link: FAULT_FREE_LINK, now: () => world.now, isQueued: () => false }),
    addressOf: (name) => world.host(name).address,
    run: (span) => {
      world.run(span)
    },
    fault: (fault) =>
      injectDisturbance(world, fault, (host) => world.start(host, world.seedsOf(host))),
    ask: () => undefined,
    has: () => false,
    reports: () => [],
    bytes: () => hosts.reduce((sum, { bytesSent }) => sum + bytesSent, 0),
    get now() {
      return world.now
    },
    get hash() {
      return world.traceHash
    },
  }
}

function toCourseEvent(event: ReferenceEvent): NodeEvent | undefined {
  if (event.kind === 'member.up') return { kind: 'up', peer: event.member.address }
  return event.kind === 'member.down' ? { kind: 'down', peer: event.member.address } : undefined
}
