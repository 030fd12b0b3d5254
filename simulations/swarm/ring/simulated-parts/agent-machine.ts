/**
 * What the kernel drives in place of an agent's node. Like the sockets and the `Driver` of a real
 * agent, it passes each input to the node, or to the part of the agent that it is meant for.
 */
import type { AgentAssembly } from '../../../../src/agent/assembly.ts'
import {
  NEVER,
  type Address,
  type Channel,
  type Effect,
  type Machine,
  type Millis,
  type StreamCloseReason,
  type Ticket,
} from '../../../../src/base/machine.ts'
import type { NodeCommand, NodeEvent } from '../../../../src/node/node.ts'
import { STREAM_TIMEOUT_MS } from '../../../engine/links.ts'
import { decodeDataFrame, isDataFrame } from './frames.ts'
import type { NodeEffects } from './timer-queue.ts'
import type { VirtualPlatform } from './virtual-platform.ts'
import type { VirtualProcess } from './virtual-process.ts'

type Effects = readonly Effect<NodeEvent>[]

export interface AgentMachineOptions {
  /** Called for each frame that the agent sends. */
  readonly onSend?: (bytes: Uint8Array) => void
  /** Whether the RPC messages from this address are lost, while gossip's arrive. */
  readonly isDataLinkBlocked?: (from: Address) => boolean
}

interface DrivenAgent extends Pick<AgentAssembly, 'node' | 'links' | 'stop'> {
  readonly process: VirtualProcess
  readonly platform: VirtualPlatform
}

export class AgentMachine implements Machine<NodeCommand, NodeEvent> {
  /** The host's time at the last step. */
  lastStepAt: Millis
  /** Whether the node takes inputs. Timers fire before and after that too. */
  private isOpen = false
  /** The simulator's commands before `open`; undefined after it. Bounded by the scenario. */
  private heldCommands: NodeCommand[] | undefined = []
  private readonly agent: DrivenAgent
  private readonly options: AgentMachineOptions

  constructor(agent: DrivenAgent, options: AgentMachineOptions) {
    this.agent = agent
    this.options = options
    this.lastStepAt = agent.process.now
  }

  /** Until this call, commands wait and messages are dropped. */
  open(): void {
    const held = this.heldCommands ?? []
    this.heldCommands = undefined
    this.isOpen = true
    for (const command of held) this.submit(command)
  }

  close(): void {
    this.isOpen = false
  }

  receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const { node, platform, process } = this.agent
    if (!this.isOpen) return []
    if (via === 'stream' && isDataFrame(bytes)) {
      if (this.options.isDataLinkBlocked?.(from) === true) return []
      process.rpc.handleMessage(decodeDataFrame(bytes), from)
      process.markRunnable()
      return this.finishStep([], now)
    }
    if (!process.rpc.openPath(from)('in', bytes.length)) return []
    if (via === 'datagram' && platform.takeReply(bytes)) return []
    return this.finishStep(node.receive(from, bytes, via, now), now)
  }

  /** The command `clock` sets the host's wall clock, which the agent must notice by itself. */
  command(command: NodeCommand, now: Millis): Effects {
    if (command.kind === 'clock') this.agent.process.wallOffset = command.wall - now
    else if (this.isOpen) this.submit(command)
    else this.heldCommands?.push(command)
    return this.finishStep([], now)
  }

  stored(ticket: Ticket, ok: boolean, now: Millis): Effects {
    if (this.isOpen) this.agent.platform.completeWrite(ticket, ok)
    return this.finishStep([], now)
  }

  closed(peer: Address, why: StreamCloseReason, now: Millis): Effects {
    const { links, node, platform, process } = this.agent
    if (!this.isOpen) return []
    links.reportFailure(peer)
    platform.perform(node.closed(peer, why, now))
    // A lost stream is detected late. Calls made since then used another stream, and are
    // unaffected.
    process.rpc.handleConnectionLost(peer, why === 'lost' ? now - STREAM_TIMEOUT_MS : now)
    process.markRunnable()
    return this.finishStep([], now)
  }

  wake(now: Millis): Effects {
    const { node, platform, process } = this.agent
    if (this.isOpen && node.wakeAt <= now) platform.perform(node.wake(now))
    const step: NodeEffects = []
    for (const action of process.timers.takeDue(now)) action(step, now)
    return this.finishStep(step, now)
  }

  get wakeAt(): Millis {
    const { node, process } = this.agent
    return Math.min(this.isOpen ? node.wakeAt : NEVER, process.timers.next)
  }

  /** Whether async code has queued any work since the last step. */
  get hasPendingWork(): boolean {
    return this.agent.process.hasPendingWork || this.agent.platform.hasEffects
  }

  /** Executes the work that async code has queued since the last step. */
  flush(now: Millis): Effects {
    const step: NodeEffects = []
    this.agent.process.flush(step, now)
    return this.finishStep(step, now)
  }

  /** The commands `drain` and `leave` stop the whole agent, as an operator's do. */
  private submit(command: NodeCommand): void {
    const { agent } = this
    if (command.kind === 'drain' || command.kind === 'leave') void agent.stop(command.kind)
    else agent.platform.command(command)
    agent.process.markRunnable()
  }

  /** Ends a step with its last effects, and returns all of them. */
  private finishStep(last: Effects, now: Millis): Effects {
    const { platform } = this.agent
    this.lastStepAt = now
    platform.perform(last)
    const effects = platform.takeEffects()
    for (const effect of effects) if (effect.kind === 'stream') this.options.onSend?.(effect.bytes)
    return effects
  }
}
