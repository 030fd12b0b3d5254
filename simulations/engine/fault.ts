/**
 * The steps of a scenario as plain data, so that they can be drawn from a seed, stored in files and
 * shrunk.
 */
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import type { NodeCommand } from '../../src/node/node.ts'
import { injectDisturbance, type Disturbance } from './disturbance.ts'
import type { World } from './world.ts'

/**
 * Commands from operators and applications. They are not faults, but are scheduled in the same way.
 */
type NodeCommandStep =
  | { readonly kind: 'leave' | 'drain' | 'rejoin'; readonly nodes: readonly string[] }
  | {
      readonly kind: 'ban'
      readonly node: string
      readonly as: 'removed' | 'replaced'
      readonly by: string
    }
  | {
      readonly kind: 'publish'
      readonly node: string
      readonly key: string
      readonly value: string
    }

/** Offsets the wall clocks of some hosts. The offset persists across restarts. */
interface WallClockFault {
  readonly kind: 'clock offset'
  readonly nodes: readonly string[]
  readonly offset: Millis
}

/** Each host takes the address of the next, and the last that of the first. Running ones restart. */
interface AddressSwap {
  readonly kind: 'swap'
  readonly nodes: readonly string[]
}

export type Fault = WallClockFault | AddressSwap | Disturbance | NodeCommandStep

export interface FaultStep {
  readonly at: Millis
  readonly fault: Fault
}

/** Schedules the steps, at times counted from the start of the simulation. */
export function scheduleFaults(world: World, steps: readonly FaultStep[]): void {
  for (const step of steps) {
    world.after(step.at - world.now, () => {
      injectFault(world, step.fault)
    })
  }
}

export function injectFault(world: World, fault: Fault): void {
  const sendCommand = (names: readonly string[], command: NodeCommand): void =>
    names.forEach((name) => {
      world.sendCommand(world.host(name), command)
    })
  switch (fault.kind) {
    case 'leave':
    case 'drain':
    case 'rejoin':
      return sendCommand(fault.nodes, { kind: fault.kind })
    case 'clock offset':
      return fault.nodes.forEach((name) => {
        world.setClock(world.host(name), fault.offset)
      })
    case 'swap':
      return swapAddresses(world, fault.nodes)
    case 'publish':
      return sendCommand([fault.node], {
        kind: 'publish',
        key: fault.key,
        value: encodeUtf8(fault.value),
      })
    case 'ban': {
      const { hostId } = world.host(fault.node)
      return sendCommand([fault.by], { kind: 'ban', hostId, as: fault.as })
    }
    default:
      return injectDisturbance(world, fault, (host) => world.start(host, world.seedsOf(host)))
  }
}

function swapAddresses(world: World, names: readonly string[]): void {
  const hosts = [...new Set(names)].map((name) => world.host(name))
  const running = hosts.filter(({ hasProcess }) => hasProcess)
  const addresses = hosts.map(({ address }) => address)
  for (const host of hosts) world.crash(host)
  for (const [i, host] of hosts.entries()) {
    host.address = at(addresses, (i + 1) % hosts.length)
    world.network.attach(host)
  }
  injectFault(world, { kind: 'start', nodes: running.map(({ name }) => name) })
}
