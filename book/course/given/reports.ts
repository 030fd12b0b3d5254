/** Collects the counters of a simulated cluster, as a monitoring system would. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { Counters, type Report } from './counters.ts'
import type { Node } from './node.ts'

interface World {
  readonly now: Millis
  readonly hosts: readonly VirtualHost<Node>[]
}

/** @returns a function that collects every node's counters since its previous call */
export function reporting(
  world: World,
  nameOf: ReadonlyMap<Address, string>,
): () => readonly Report[] {
  const named = (counts: ReadonlyMap<Address, number>): ReadonlyMap<string, number> =>
    new Map([...counts].map(([address, count]) => [nameOf.get(address) ?? address, count]))
  const read = (): { now: Millis; lives: number[]; clocks: Millis[] } => ({
    now: world.now,
    lives: world.hosts.map(({ startCount }) => startCount),
    clocks: world.hosts.map(({ clock }) => clock.at(world.now * 1000)),
  })
  let last = read()
  return () => {
    const before = last
    last = read()
    const span = last.now - before.now
    return world.hosts.map(({ name, node, isPoweredOff }, i) => {
      const { late, sent, received } = node?.count() ?? new Counters()
      const clock = ((last.clocks[i] ?? 0) - (before.clocks[i] ?? 0)) / span
      return {
        name,
        answer: node !== undefined ? 'counters' : isPoweredOff ? 'silence' : 'refused',
        starts: (last.lives[i] ?? 0) - (before.lives[i] ?? 0),
        clock: node === undefined ? 0 : clock,
        late,
        sent: named(sent),
        received: named(received),
      }
    })
  }
}
