/**
 * The agent of a simulated process: the assembly on the simulator's platform. Like `start.ts`, it
 * creates its node from a configuration, and opens a list of features.
 */
import { collectFindings } from '../../../../src/agent/api/responses/ring-reports.ts'
import type { StopMode } from '../../../../src/agent/api/sources.ts'
import { AgentAssembly } from '../../../../src/agent/assembly.ts'
import {
  configurationOf,
  type Configuration,
} from '../../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../../src/agent/events/log.ts'
import type { Feature, RpcUse } from '../../../../src/agent/feature.ts'
import { LoadedFeatures } from '../../../../src/agent/loaded-features.ts'
import { createLocalNode } from '../../../../src/agent/local-node.ts'
import type { Surroundings } from '../../../../src/agent/runtime/agent-sources.ts'
import {
  createScopes,
  type CoreApi,
  type CoreComponents,
} from '../../../../src/agent/runtime/components.ts'
import { Scope } from '../../../../src/agent/system/scope.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { Address } from '../../../../src/base/machine.ts'
import type { Rpc } from '../../../../src/base/rpc.ts'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.ts'
import {
  feature as channels,
  type ChannelsFacade,
} from '../../../../src/features/channels/index.ts'
import { feature as doctor } from '../../../../src/features/doctor/index.ts'
import { feature as locks, type LocksFacade } from '../../../../src/features/locks/index.ts'
import {
  feature as sharding,
  type ShardingFacade,
} from '../../../../src/features/sharding/index.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import type { HostAgent, VirtualHost } from '../../../engine/host.ts'
import type { HostStart, World } from '../../../engine/world.ts'
import { AgentMachine, type AgentMachineOptions } from './agent-machine.ts'
import type { Backlog, Path } from './path-faults.ts'
import { VirtualPlatform } from './virtual-platform.ts'
import { VirtualProcess } from './virtual-process.ts'
import type { VirtualPromises } from './virtual-promises.ts'
import type { VirtualRpc } from './virtual-rpc.ts'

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

export interface VirtualAgentOptions
  extends Partial<Pick<CoreComponents, 'log' | 'internalAddress'>>, AgentMachineOptions {
  readonly promises: VirtualPromises
  /** The settings in which the agent differs from the defaults and from those of its host. */
  readonly configuration?: Partial<Configuration>
  /** The highest feature level of the agent's build. */
  readonly featureLevel?: number
  readonly api?: Partial<CoreApi>
  /** Returns the path of a new connection to a peer. By default, it has no faults. */
  readonly openPath?: (peer: Address) => Path
  /** Returns the backlog of a new connection to a peer. By default, it never stalls. */
  readonly openBacklog?: (peer: Address) => Backlog
}

export class VirtualAgent extends AgentAssembly implements HostAgent {
  readonly process: VirtualProcess
  override readonly platform: VirtualPlatform
  readonly machine: AgentMachine
  /** Whether the agent has stopped, so that its process exits after the next flush. */
  hasEnded = false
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
    stopLookups: () => undefined,
    traffic: () => [],
  }

  private readonly enabledFeatures: Feature[]

  constructor({ world, host, settings, state }: HostStart, options: VirtualAgentOptions) {
    const { featureLevel = MAX_FEATURE_LEVEL, promises } = options
    const configuration = { ...DEFAULT_CONFIGURATION, ...settings, ...options.configuration }
    const flush = (): void => flushAgent(world, host)
    const process = new VirtualProcess(
      host.startCount * RPC_IDS_PER_PROCESS,
      () => world.readClock(host),
      () => promises.markRunnable(host.name, flush),
    )
    process.wallOffset = state.wall - process.now
    if (options.openPath !== undefined) process.rpc.openPath = options.openPath
    if (options.openBacklog !== undefined) process.rpc.openBacklog = options.openBacklog
    const self = createLocalNode(configuration, { ...state, features: featureLevel }, process.now)
    const platform = new VirtualPlatform(self.node, process, configuration.cluster)
    const root = new Scope(process.time, (error) => {
      throw error
    })
    const enabledFeatures: Feature[] = []
    const components = {
      ...self,
      configuration,
      build: { ...BUILD, featureLevel },
      log: options.log ?? discardingLog,
      scopes: createScopes(root),
      options: {},
      features: new LoadedFeatures(enabledFeatures),
      transport: { openRpc: (use: RpcUse) => openRpc(process.rpc, use) },
      address: state.address,
      internalAddress: options.internalAddress,
      api: { ...DEFAULT_API, ...options.api },
    }
    super(components, platform)
    this.process = process
    this.platform = platform
    this.enabledFeatures = enabledFeatures
    this.machine = new AgentMachine(this, options)
    components.scopes.node.defer(() => this.machine.close())
    const exit = (): unknown => this.call(() => (this.hasEnded = true))
    void this.ended.then(exit, exit)
  }

  /** Runs code in this agent's process, as its application or a request to its API does. */
  call<T>(action: () => T): T {
    this.process.markRunnable()
    return action()
  }

  /** Does what `drain --if-safe` does. Resolves to whether the stop was approved, and has begun. */
  async requestSafeStop(how: StopMode = 'drain'): Promise<boolean> {
    const { sources } = this
    const objections = await this.call(() => sources.safeStop.stopIfSafe(() => sources.stop(how)))
    return objections.length === 0
  }

  /**
   * Opens the features and starts the agent.
   * @param first the features that come before `FEATURES`, such as a data plane
   */
  protected async startAgent(first: readonly Feature[]): Promise<void> {
    this.enabledFeatures.push(...first, ...FEATURES)
    await this.call(() => this.openFeatures())
    this.start()
    this.machine.open()
  }
}

/** Executes the work that an agent's async code has queued, and arms the timers that it has set. */
function flushAgent(world: World, host: VirtualHost): void {
  const { agent } = host
  if (!(agent instanceof VirtualAgent)) return
  if (agent.machine.hasPendingWork) world.drive(host, (_, now) => agent.machine.flush(now))
  else world.updateTimer(host)
  if (agent.hasEnded && host.agent === agent) world.crash(host)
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

/** The members of the public `Agent` that the features of a simulated one add. */
export type ApplicationAgent = LocksFacade & Pick<ChannelsFacade, 'channel'> & ShardingFacade

/** Call once the agent has started. Its members must be used within the agent's `call`. */
export function getApplicationAgent({ features }: VirtualAgent): ApplicationAgent {
  return {
    ...assertDefined(features.get(locks).facade, 'the members for locks'),
    ...assertDefined(features.get(channels).facade, 'the members for channels'),
    ...assertDefined(features.get(sharding).facade, 'the members for sharding'),
  }
}

/** Returns what `murmur doctor` lists at a host. Only running agents have findings. */
export function listHostFindings({ agent }: VirtualHost): Finding<string>[] {
  return agent instanceof VirtualAgent && agent.node.running ? collectFindings(agent.sources) : []
}
