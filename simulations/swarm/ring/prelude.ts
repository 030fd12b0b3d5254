/** Plays the address changes and the full shutdown that precede the faults of a scenario. */
import type { Millis } from '../../../src/base/machine.ts'
import { injectFault } from '../../engine/fault.ts'
import type { World } from '../../engine/world.ts'
import type { RingPrelude } from './ring-scenario.ts'

/** The time between two nodes of a rolling restart or shutdown. */
const ROLLING_INTERVAL: Millis = 2000

/** @param converge waits until the live nodes agree on the ring and see each other */
export async function playPrelude(
  world: World,
  { moved = [], shutdown }: RingPrelude,
  converge: () => Promise<unknown>,
): Promise<void> {
  for (const name of moved) {
    injectFault(world, { kind: 'readdress', nodes: [name] })
    await world.runAsync(ROLLING_INTERVAL)
    await converge()
  }
  if (shutdown === undefined) return

  const { how, downtime, staysDown } = shutdown
  const restarted = world.live.map(({ name }) => name).filter((name) => name !== staysDown)
  for (const name of staysDown === undefined ? restarted : [staysDown, ...restarted]) {
    if (how === 'drain') {
      injectFault(world, { kind: 'drain', nodes: [name] })
      await world.runAsync(ROLLING_INTERVAL)
    }
    injectFault(world, { kind: how === 'drain' ? 'crash' : 'outage', nodes: [name] })
  }
  await world.runAsync(downtime)
  injectFault(world, { kind: 'start', nodes: restarted })
  await converge()
}
