/**
 * The simulator's platform for an agent. It collects the node's effects, which the simulator
 * performs at the end of the step, and passes the events to the agent at once, as `Driver` does.
 */
import type { WriteFailure } from '../../../../src/agent/disk/disk-fault.ts'
import { DISK_STALL_TIMEOUT_MS } from '../../../../src/agent/disk/state-store.ts'
import { respondsOverUdp } from '../../../../src/agent/net/identity-check.ts'
import type { Platform, PlatformListener } from '../../../../src/agent/platform.ts'
import type { AgentClock } from '../../../../src/agent/system/clock.ts'
import { at } from '../../../../src/base/assert.ts'
import type { Address, Effect, Millis, Ticket } from '../../../../src/base/machine.ts'
import type { Node, NodeCommand, NodeEvent } from '../../../../src/node/node.ts'
import type { NodeEffects } from './timer-queue.ts'
import type { VirtualProcess } from './virtual-process.ts'

type Effects = readonly Effect<NodeEvent>[]

export class VirtualPlatform implements Platform {
  readonly clock: AgentClock
  /** The simulated network has one address per host, so this is only recorded. Bounded by them. */
  readonly routes = new Map<Address, Address | undefined>()
  /** How often the connections to each host were replaced. */
  readonly retirements = new Map<Address, number>()
  /** What `diagnoseWriteFailure` finds. */
  writeFailure: WriteFailure = {
    cause: undefined,
    error: 'simulated failure',
    remedy: 'Check the disk',
    isStateLost: false,
  }
  private readonly node: Pick<Node, 'command' | 'stored'>
  private readonly process: VirtualProcess
  private readonly cluster: string
  /** Each takes the datagram that it waits for. Bounded by the callers of `respondsOverUdp`. */
  private readonly awaitedReplies = new Set<(bytes: Uint8Array) => boolean>()
  private pingCount = 0
  private listener: PlatformListener | undefined
  /** The effects since the last step ended. */
  private effects: NodeEffects = []
  /** How many of them the listener has been told of. */
  private dispatched = 0
  private isDispatching = false
  private newestWrite: Ticket | undefined
  /** Set while a write is pending. */
  private cancelStallTimer: (() => void) | undefined

  constructor(node: Pick<Node, 'command' | 'stored'>, process: VirtualProcess, cluster: string) {
    this.cluster = cluster
    this.node = node
    this.process = process
    this.clock = process.time
  }

  get hasEffects(): boolean {
    return this.effects.length > 0
  }

  setListener(listener: PlatformListener): void {
    this.listener = listener
  }

  command(command: NodeCommand): Effects {
    const effects = this.node.command(command, this.process.now)
    this.perform(effects)
    // Outside a step, only a flush passes the effects to the simulator.
    this.process.markRunnable()
    return effects
  }

  stored(ticket: Ticket, ok: boolean): void {
    this.perform(this.node.stored(ticket, ok, this.process.now))
  }

  diagnoseWriteFailure(): WriteFailure {
    return this.writeFailure
  }

  setRoute(address: Address, route: Address | undefined): void {
    this.routes.set(address, route)
  }

  getRoute(address: Address): Address {
    return this.routes.get(address) ?? address
  }

  respondsOverUdp(address: Address): Promise<boolean> {
    const datagrams = { sendAndAwaitReply: this.sendAndAwaitReply.bind(this) }
    return respondsOverUdp(address, this.cluster, datagrams, ++this.pingCount)
  }

  /** @returns whether a datagram is a reply to `respondsOverUdp`, and so not meant for the node */
  takeReply(bytes: Uint8Array): boolean {
    for (const take of this.awaitedReplies) if (take(bytes)) return true
    return false
  }

  retireConnections(address: Address): void {
    this.retirements.set(address, (this.retirements.get(address) ?? 0) + 1)
    this.process.rpc.retireConnections(address)
  }

  /** Called when the simulated disk has completed a write. Writes complete in order. */
  completeWrite(ticket: Ticket, ok: boolean): void {
    this.cancelStallTimer?.()
    this.cancelStallTimer = undefined
    if (ticket !== this.newestWrite) this.startStallTimer()
    this.listener?.onWriteResult(ticket, ok)
  }

  /** Adds effects to the current step. Those of a command that an event causes follow them. */
  perform(effects: Effects): void {
    for (const effect of effects) this.effects.push(effect)
    if (this.isDispatching) return
    this.isDispatching = true
    while (this.dispatched < this.effects.length) this.dispatch(at(this.effects, this.dispatched++))
    this.isDispatching = false
  }

  /** Ends the current step, and returns its effects. */
  takeEffects(): Effects {
    const { effects } = this
    this.effects = []
    this.dispatched = 0
    return effects
  }

  private sendAndAwaitReply(
    to: Address,
    bytes: Uint8Array,
    isReply: (bytes: Uint8Array) => boolean,
    timeout: Millis,
  ): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (hasReplied: boolean): boolean => {
        this.awaitedReplies.delete(take)
        cancelTimer()
        resolve(hasReplied)
        this.process.markRunnable()
        return hasReplied
      }
      const take = (received: Uint8Array): boolean => isReply(received) && finish(true)
      const cancelTimer = this.clock.after(timeout, () => finish(false))
      this.awaitedReplies.add(take)
      this.process.defer((step) => step.push({ kind: 'send', to, bytes }))
    })
  }

  private dispatch(effect: Effect<NodeEvent>): void {
    if (effect.kind === 'persist') {
      this.newestWrite = effect.ticket
      this.startStallTimer()
    } else if (effect.kind === 'event') {
      this.listener?.onEvent(effect.event)
      this.process.markRunnable()
    }
  }

  private startStallTimer(): void {
    this.cancelStallTimer ??= this.clock.after(DISK_STALL_TIMEOUT_MS, () =>
      this.listener?.onWriteStalled(),
    )
  }
}
