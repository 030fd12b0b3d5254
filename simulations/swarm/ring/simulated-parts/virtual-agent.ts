/**
 * Runs the assembly of a real agent as one simulated state machine. It extends `Node`, so that the
 * simulator and the checkers treat it like a bare one.
 */
import { AgentAssembly } from '../../../../src/agent/assembly.js'
import {
  configurationOf,
  type Configuration,
} from '../../../../src/agent/configuration/configuration.js'
import { silentLog } from '../../../../src/agent/events/log.js'
import type { FeatureState, PeerRpc } from '../../../../src/agent/feature.js'
import { createScopes, type CoreComponents } from '../../../../src/agent/runtime/components.js'
import { Scope } from '../../../../src/agent/system/scope.js'
import type {
  Address,
  Channel,
  Effect,
  Millis,
  StreamCloseReason,
  Ticket,
} from '../../../../src/base/machine.js'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.js'
import { ServiceRouter } from '../../../../src/features/common/core/rpc/service-router.js'
import type { NodeOptions } from '../../../../src/node/node-components.js'
import { Node, type NodeCommand, type NodeEvent } from '../../../../src/node/node.js'
import { STREAM_TIMEOUT_MS } from '../../../engine/links.js'
import { decodeDataFrame, isDataFrame } from './frames.js'
import type { Path } from './path-faults.js'
import type { NodeEffects } from './timer-queue.js'
import { VirtualPlatform } from './virtual-platform.js'
import { VirtualProcess } from './virtual-process.js'

type Effects = readonly Effect<NodeEvent>[]

/**
 * Each start of a host gets its own range of RPC IDs, so that IDs are not reused after a restart.
 */
const RPC_IDS_PER_PROCESS = 2 ** 32

/** Not the real build, or each commit would change the gossiped bytes, and with them every run. */
const BUILD = { version: '1.0.0', commit: '0123abcd' }
/** The path is absolute, because advice quotes it, and a run must not depend on the working directory. */
const DEFAULT_CONFIGURATION = configurationOf({ dataDir: '/simulated/agents' })

export interface VirtualAgentOptions extends Partial<
  Pick<CoreComponents, 'log' | 'api' | 'internalAddress'>
> {
  /** The host's start count, which selects the range of RPC IDs. */
  readonly startCount: number
  /**
   * Called when async code of this agent can resume. The caller must drain the microtask queue and
   * then call `flush`.
   */
  readonly markRunnable: () => void
  /** The settings that the options of the node do not imply. */
  readonly configuration?: Partial<Configuration>
  /** Returns the path of a new connection to a peer. By default, it has no faults. */
  readonly openPath?: (peer: Address) => Path
}

export class VirtualAgent extends Node {
  readonly process: VirtualProcess
  readonly platform: VirtualPlatform
  readonly assembly: AgentAssembly
  private readonly featureStates: FeatureState[] = []
  /** The simulator's commands before `startAgent`; undefined after it. Bounded by the scenario. */
  private heldCommands: NodeCommand[] | undefined = []

  constructor(options: NodeOptions, agentOptions: VirtualAgentOptions, now: Millis) {
    super(options, now)
    const { startCount, markRunnable, configuration } = agentOptions
    this.process = new VirtualProcess(startCount * RPC_IDS_PER_PROCESS, now, markRunnable)
    this.process.wallOffset = options.wall - now
    if (agentOptions.openPath !== undefined) this.process.rpc.openPath = agentOptions.openPath
    this.platform = new VirtualPlatform(
      {
        command: (command, time) => super.command(command, time),
        stored: (ticket, ok, time) => super.stored(ticket, ok, time),
      },
      this.process,
      options.cluster,
    )
    const root = new Scope(this.process.time, (error) => {
      throw error
    })
    const components = {
      configuration: { ...toConfiguration(options), ...configuration },
      build: { ...BUILD, featureLevel: options.features ?? MAX_FEATURE_LEVEL },
      log: agentOptions.log ?? silentLog,
      scopes: createScopes(root),
      features: { states: this.featureStates },
      node: this,
      name: options.name,
      address: options.address,
      internalAddress: agentOptions.internalAddress,
      api: agentOptions.api ?? { address: '0.0.0.0:7980' },
    }
    this.assembly = new AgentAssembly(components, this.platform)
    this.process.rpc.links = this.assembly.links
  }

  /** Call once the features are open. Until then, commands wait and messages are dropped. */
  startAgent(features: readonly FeatureState[]): void {
    const router = new ServiceRouter()
    const peerRpc: PeerRpc = {
      serve: (prefix, service) => {
        const dataPlane = features.find((each) => each.dataPlane)?.dataPlane
        if (dataPlane !== undefined) return dataPlane.serve(prefix, service)
        router.add(prefix, service)
        this.process.rpc.serve(router)
      },
      call: (...request) => this.process.rpc.askOverNewConnection(...request),
    }
    this.featureStates.push(...features, { peerRpc })
    this.assembly.start()
    const held = this.heldCommands ?? []
    this.heldCommands = undefined
    for (const command of held) this.platform.command(command)
  }

  override receive(from: Address, bytes: Uint8Array, via: Channel, now: Millis): Effects {
    const { process } = this
    process.now = now
    if (this.heldCommands !== undefined) return []
    if (via === 'stream' && isDataFrame(bytes)) {
      process.rpc.handleMessage(decodeDataFrame(bytes), from)
      process.markRunnable()
      return this.finishStep([])
    }
    if (!process.rpc.openPath(from)('in', bytes.length)) return []
    if (via === 'datagram' && this.platform.takeReply(bytes)) return []
    return this.finishStep(super.receive(from, bytes, via, now))
  }

  /** The command `clock` sets the host's wall clock, which the agent must notice by itself. */
  override command(command: NodeCommand, now: Millis): Effects {
    this.process.now = now
    if (command.kind === 'clock') this.process.wallOffset = command.wall - now
    else if (this.heldCommands === undefined) this.platform.command(command)
    else this.heldCommands.push(command)
    return this.finishStep([])
  }

  override stored(ticket: Ticket, ok: boolean, now: Millis): Effects {
    this.process.now = now
    this.platform.completeWrite(ticket, ok)
    return this.finishStep([])
  }

  override closed(peer: Address, why: StreamCloseReason, now: Millis): Effects {
    const { process } = this
    process.now = now
    this.assembly.links.reportFailure(peer)
    this.platform.perform(super.closed(peer, why, now))
    // A lost stream is detected late. Calls made since then used another stream, and are
    // unaffected.
    process.rpc.handleConnectionLost(peer, why === 'lost' ? now - STREAM_TIMEOUT_MS : now)
    process.markRunnable()
    return this.finishStep([])
  }

  override wake(now: Millis): Effects {
    this.process.now = now
    if (super.wakeAt <= now) this.platform.perform(super.wake(now))
    const step: NodeEffects = []
    for (const action of this.process.timers.takeDue(now)) action(step, now)
    return this.finishStep(step)
  }

  override get wakeAt(): Millis {
    return Math.min(super.wakeAt, this.process.timers.next)
  }

  /** Whether async code has queued any work since the last step. */
  get hasPendingWork(): boolean {
    return this.process.hasPendingWork || this.platform.hasEffects
  }

  /** Executes the work that async code has queued since the last step. */
  flush(now: Millis): Effects {
    this.process.now = now
    const step: NodeEffects = []
    this.process.flush(step, now)
    return this.finishStep(step)
  }

  /**
   * Requests a safe stop, as `drain --if-safe` does, and reports whether it was approved. The caller
   * then drains the node.
   */
  requestSafeStop(onDone: (isApproved: boolean) => void, now: Millis): Effects {
    const { assembly } = this
    this.process.now = now
    void assembly.safeStop
      .stopIfSafe(() => (assembly.isStopping = true))
      .then(() => onDone(assembly.isStopping))
    this.process.markRunnable()
    return []
  }

  /** Fails all RPCs in flight. */
  failPendingCalls(now: Millis): Effects {
    this.process.now = now
    this.process.rpc.failPendingCalls()
    this.process.markRunnable()
    return []
  }

  /** Ends a step with its last effects, and returns all of them. */
  protected finishStep(effects: Effects): Effects {
    this.platform.perform(effects)
    return this.platform.takeEffects()
  }
}

/** Returns the configuration from which `start.ts` would create a node with these options. */
function toConfiguration(options: NodeOptions): Configuration {
  const { cluster, name, dc, rack, tokens, settings } = options
  return {
    ...DEFAULT_CONFIGURATION,
    ...{ cluster, name, dc, rack, tokens },
    kv: options.keepsData === true,
    ephemeral: options.ephemeral === true,
    gossip: settings,
    ring: options.ringSettings ?? DEFAULT_CONFIGURATION.ring,
  }
}
