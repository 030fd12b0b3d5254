/**
 * The base class of the toys, which are small protocols for the lessons. A message is a list of
 * words. Like the real node, a toy is a `Machine`, so the same simulator runs it.
 */
import { NEVER } from '../../../src/base/machine.ts'
import type { Address, Channel, Effect, Machine, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { injectDisturbance, type Disturbance } from '../../engine/disturbance.ts'
import { Kernel } from '../../engine/kernel.ts'
import type { MachineEvent } from '../../engine/process-driver.ts'
import type { Link } from '../../engine/links.ts'

/** A message or a command: its name, followed by its arguments. */
export type Words = readonly string[]

const decoder = new TextDecoder()

export abstract class Toy<Event extends MachineEvent> implements Machine<Words, Event> {
  /** Emptied at the end of every call, and so bounded. */
  private outbox: Effect<Event>[] = []

  // ANCHOR: toy
  /** When to call `due`. */
  wakeAt: Millis = NEVER

  /** Called when a message arrives. */
  protected abstract onMessage(from: Address, words: Words, now: Millis): void

  /** Called at `wakeAt`. */
  protected abstract due(now: Millis): void

  /** Sends a message, which may get lost. */
  protected send(to: Address, ...words: readonly (string | number)[]): void {
    this.outbox.push({ kind: 'send', to, bytes: encodeUtf8(words.join(' ')) })
  }

  /** Reports an event. The simulator records it with the time and the node. */
  protected emit(event: Event): void {
    this.outbox.push({ kind: 'event', event })
  }
  // ANCHOR_END: toy

  /** Called when the lesson sends this node a command. */
  protected onCommand(_words: Words, _now: Millis): void {
    // Most toys have no commands.
  }

  receive(from: Address, bytes: Uint8Array, _via: Channel, now: Millis): Effect<Event>[] {
    this.onMessage(from, decoder.decode(bytes).split(' '), now)
    return this.drainOutbox()
  }

  wake(now: Millis): Effect<Event>[] {
    if (now >= this.wakeAt) this.due(now)
    return this.drainOutbox()
  }

  command(words: Words, now: Millis): Effect<Event>[] {
    this.onCommand(words, now)
    return this.drainOutbox()
  }

  /** Toys have no disk and no streams. */
  stored(): Effect<Event>[] {
    return []
  }

  closed(): Effect<Event>[] {
    return []
  }

  private drainOutbox(): Effect<Event>[] {
    const all = this.outbox
    this.outbox = []
    return all
  }
}

// ANCHOR: birth
/** What a toy receives when it starts. */
export interface ToyContext {
  readonly self: Address
  /** All other nodes. */
  readonly peers: readonly Address[]
  readonly random: Random
  readonly now: Millis
}
// ANCHOR_END: birth

/** A no-op first command, after which the simulator reads `wakeAt`. */
const START: Words = ['start']

export type ToyCluster<M extends Toy<E>, E extends MachineEvent> = Kernel<M, Words, E>

/**
 * Creates a simulated cluster of `count` toys, named n1, n2 and so on, which all start at time 0.
 */
export function toyCluster<M extends Toy<E>, E extends MachineEvent>(
  count: number,
  world: { readonly seed: number; readonly link?: Partial<Link> },
  make: (birth: ToyContext) => M & Toy<E>,
): ToyCluster<M, E> {
  const kernel: ToyCluster<M, E> = new Kernel<M, Words, E>({
    ...world,
    createMachine: (host, now, random) => {
      const addresses = kernel.hosts.map(({ address }) => address)
      const peers = addresses.filter((address) => address !== host.address)
      return make({ self: host.address, peers, random, now })
    },
  })
  for (let i = 1; i <= count; i++) kernel.add(`n${i}`)
  for (const host of kernel.hosts) kernel.startProcess(host, [START])
  return kernel
}

export function scheduleFault<M extends Toy<E>, E extends MachineEvent>(
  kernel: ToyCluster<M, E>,
  after: Millis,
  fault: Disturbance,
): void {
  kernel.after(after, () =>
    injectDisturbance(kernel, fault, (host) => void kernel.startProcess(host, [START])),
  )
}
