/** Plays the operator and the agents' shutdown in a scenario that has a ring. */
import type { RingChange } from '../../src/cluster/change-request.js'
import type { VirtualHost } from './host.js'
import type { PlannedRing } from './scenario.js'
import type { World } from './world.js'

/**
 * Schedules the decommissions and the removal. A joining node makes its own request.
 *
 * No range has rows, so both requests accept the risks that would otherwise reject them.
 */
export function scheduleRingRequests(world: World, ring: PlannedRing): void {
  const request = (by: VirtualHost, change: RingChange): void =>
    world.sendCommand(by, { kind: 'intend', change })
  world.after(ring.requestedAt - world.now, () => {
    for (const host of ring.leaving.map((name) => world.host(name)))
      request(host, { kind: 'leave', hostId: host.hostId, force: true })
    const hostIds = ring.dead.map((name) => world.host(name).hostId).sort()
    if (hostIds.length > 0)
      request(world.host(ring.operator), { kind: 'remove', hostIds, loseData: true })
  })
  stopDecommissionedNodes(world)
}

/** An agent leaves gossip once it has handed over its ranges. Keeps the world's event listener. */
function stopDecommissionedNodes(world: World): void {
  const { onEvent } = world
  world.onEvent = (entry) => {
    onEvent(entry)
    if (entry.event.kind === 'ring.decommissioned')
      world.after(0, () => world.sendCommand(world.host(entry.by), { kind: 'leave' }))
  }
}
