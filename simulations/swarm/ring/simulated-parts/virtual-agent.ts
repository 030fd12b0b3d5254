/**
 * Runs the assembly of a real agent as one simulated state machine. It extends `Node`, so that the
 * simulator and the checkers treat it like a bare one.
 */
import { collectFindings } from '../../../../src/agent/api/ring-reports.js'
import { AgentAssembly } from '../../../../src/agent/assembly.js'
import {
  configurationOf,
  type Configuration,
} from '../../../../src/agent/configuration/configuration.js'
import { silentLog } from '../../../../src/agent/events/log.js'
import type { Feature, RpcUse } from '../../../../src/agent/feature.js'
import { LoadedFeatures } from '../../../../src/agent/loaded-features.js'
import type { Surroundings } from '../../../../src/agent/runtime/agent-sources.js'
import {
  createScopes,
  type CoreApi,
  type CoreComponents,
} from '../../../../src/agent/runtime/components.js'
import { Scope } from '../../../../src/agent/system/scope.js'
import type {
  Address,
  Channel,
  Effect,
  Millis,
  StreamCloseReason,
  Ticket,
} from '../../../../src/base/machine.js'
import type { Rpc } from '../../../../src/base/rpc.js'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.js'
import {
  feature as channels,
  type ChannelsFacade,
} from '../../../../src/features/channels/index.js'
import { feature as doctor } from '../../../../src/features/doctor/index.js'
import { feature as locks, type LocksFacade } from '../../../../src/features/locks/index.js'
import {
  feature as sharding,
  type ShardingFacade,
} from '../../../../src/features/sharding/index.js'
import type { NodeOptions } from '../../../../src/node/node-components.js'
import { Node, type NodeCommand, type NodeEvent } from '../../../../src/node/node.js'
import type { Finding } from '../../../../src/reports/finding.js'
import type { VirtualHost } from '../../../engine/host.js'
import { STREAM_TIMEOUT_MS } from '../../../engine/links.js'
import type { World } from '../../../engine/world.js'
import { decodeDataFrame, isDataFrame } from './frames.js'
import type { Path } from './path-faults.js'
import type { NodeEffects } from './timer-queue.js'
import { VirtualPlatform } from './virtual-platform.js'
import { VirtualProcess } from './virtual-process.js'
import type { VirtualRpc } from './virtual-rpc.js'

type Effects = readonly Effect<NodeEvent>[]

/**
 * Each start of a host gets its own range of RPC IDs, so that IDs are not reused after a restart.
 */
const RPC_IDS_PER_PROCESS = 2 ** 32

/** Not the real build, or each commit would change the gossiped bytes, and with them every run. */
const BUILD = { version: '1.0.0', commit: '0123abcd' }
/** The path is absolute, because advice quotes it, and a run must not depend on the working directory. */
const DEFAULT_CONFIGURATION = configurationOf({ dataDir: '/simulated/agents' })

const DEFAULT_API = { address: '0.0.0.0:7980', drain: () => Promise.resolve() }
/** Not `silentLog` itself, with which an agent would emit warnings of the real process. */
export const discardingLog = { ...silentLog }

/** The real features of every simulated agent, in the order of `src/features/list.ts`. */
const FEATURES: readonly Feature[] = [locks, channels, sharding, doctor]

export interface VirtualAgentOptions extends Partial<
  Pick<CoreComponents, 'log' | 'internalAddress'>
> {
  readonly api?: Partial<CoreApi>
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
  private readonly enabledFeatures: Feature[] = []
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
      log: agentOptions.log ?? discardingLog,
      scopes: createScopes(root),
      options: {},
      features: new LoadedFeatures(this.enabledFeatures),
      transport: { openRpc: (use: RpcUse) => openRpc(this.process.rpc, use) },
      bootstrapObstacle: undefined,
      node: this,
      name: options.name,
      address: options.address,
      internalAddress: agentOptions.internalAddress,
      api: { ...DEFAULT_API, ...agentOptions.api },
    }
    this.assembly = new VirtualAssembly(components, this.platform)
  }

  /**
   * Opens the features and starts the agent. Until then, commands wait and messages are dropped.
   * @param first the features that come before `FEATURES`, such as a data plane
   */
  protected async startAgent(first: readonly Feature[]): Promise<void> {
    this.enabledFeatures.push(...first, ...FEATURES)
    this.process.markRunnable()
    await this.assembly.openFeatures()
    this.assembly.start()
    const held = this.heldCommands ?? []
    this.heldCommands = undefined
    for (const command of held) this.platform.command(command)
  }

  /** Returns what `murmur doctor` lists here. */
  listFindings(now: Millis): Finding<string>[] {
    this.process.now = now
    return this.running ? collectFindings(this.assembly.sources) : []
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

class VirtualAssembly extends AgentAssembly {
  /** The simulator gives the node the addresses of its seeds, and no port is probed. */
  protected readonly surroundings: Surroundings = {
    view: () => this.node.view(this.clock.now()),
    getConnectResult: () => undefined,
    listSeeds: () =>
      this.node
        .seeds()
        .map(({ address }) => ({ seed: address, addresses: [address], problem: undefined })),
    areSeedsResolved: () => true,
    addSeeds: (addresses) => void this.submitCommand({ kind: 'seeds', addresses }),
    traffic: () => [],
  }

  stop(): Promise<void> {
    this.isStopping = true
    return Promise.resolve()
  }
}

/** A process has one simulated transport. A caller without `links` gets new connections of it. */
function openRpc(rpc: VirtualRpc, { links }: RpcUse): Rpc {
  if (links !== undefined) return Object.assign(rpc, { links })
  return {
    ask: (to, method, body, { timeout }) => rpc.askOverNewConnection(to, method, body, timeout),
    open: (...request) => rpc.open(...request),
    serve: (service) => rpc.serve(service),
    close: () => Promise.resolve(),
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

/** The members of the public `Agent` that the features of a simulated one add. */
export type ApplicationAgent = LocksFacade & Pick<ChannelsFacade, 'channel'> & ShardingFacade

/** Call once the agent has started. Its members must be called within a step of that agent. */
export function getApplicationAgent({ assembly: { features } }: VirtualAgent): ApplicationAgent {
  return {
    ...features.get(locks).facade,
    ...features.get(channels).facade,
    ...features.get(sharding).facade,
  }
}

/** Returns what `murmur doctor` lists at a host. Only running agents have findings. */
export function listHostFindings(world: World, host: VirtualHost): Finding<string>[] {
  return host.node instanceof VirtualAgent ? host.node.listFindings(world.readClock(host)) : []
}
