/** Simulated agents that run the kernel's assembly, with a feature that records its calls. */
import { World, type HostStart } from '../../simulations/engine/world.ts'
import {
  VirtualAgent,
  type VirtualAgentOptions,
} from '../../simulations/swarm/ring/simulated-parts/virtual-agent.ts'
import { VirtualPromises } from '../../simulations/swarm/ring/simulated-parts/virtual-promises.ts'
import type { Configuration } from '../../src/agent/configuration/configuration.ts'
import type { EmittedEvent, LogLevel } from '../../src/agent/events/event-types.ts'
import type { Log } from '../../src/agent/events/log.ts'
import type { Feature, FeatureState } from '../../src/agent/feature.ts'
import type { Surroundings } from '../../src/agent/runtime/agent-sources.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { createNodeRpc } from '../../src/features/common/agent/rpc/node-rpc.ts'
import { ServiceRouter } from '../../src/features/common/core/rpc/service-router.ts'
import type { MemberView } from '../../src/gossip/view.ts'
import type { Finding } from '../../src/reports/finding.ts'
import type { LogFileProblem } from '../../src/reports/findings/node-findings.ts'
import { decodeMemberFindings } from '../../src/reports/metadata/findings-metadata.ts'
import type { ReplicaState } from '../../src/reports/replica-state.ts'

const TIMEOUT_MS: Millis = 30_000

interface RecordingOptions extends VirtualAgentOptions {
  /** Opened after the recording feature. */
  readonly features?: readonly Feature[]
}

type Overrides = Partial<Omit<Configuration, 'api'>> &
  Pick<RecordingOptions, 'api' | 'featureLevel' | 'features' | 'log'> & { internalAddress?: string }

class RecordingLog implements Log {
  readonly dropped = 0
  readonly events: EmittedEvent[] = []
  /** The levels of the messages. */
  readonly levels: LogLevel[] = []
  reportGap: ((lines: number) => void) | undefined
  reportProblem: ((problem: LogFileProblem | undefined) => void) | undefined
  readonly writes = (): boolean => true
  readonly event: Log['event'] = (entry) => this.events.push(entry)
  readonly say: Log['say'] = (level) => this.levels.push(level)
  readonly onGap: Log['onGap'] = (listener) => (this.reportGap = listener)
  readonly close = (): Promise<void> => Promise.resolve()

  onFileProblem(listener: RecordingLog['reportProblem']): void {
    this.reportProblem = listener
  }
}

class RecordingAgent extends VirtualAgent {
  /** Stays empty if the options name another log. */
  override readonly log: RecordingLog
  declare readonly surroundings: Surroundings
  readonly started: Promise<void>
  readonly joined = this.joinStatus.joined.promise
  /** The hooks that the assembly has called on the feature, and the kinds of the events. */
  readonly calls: string[] = []
  /** The state of the feature's data plane. */
  rows: ReplicaState = 'serving'

  constructor(start: HostStart, { features = [], ...options }: RecordingOptions) {
    const log = new RecordingLog()
    super(start, { log, ...options })
    this.log = log
    this.started = this.startAgent([{ open: () => createRecordingFeature(this) }, ...features])
  }
}

export class AssembledCluster {
  readonly world: World
  /** Options by host name, for its next start. */
  private readonly overrides = new Map<string, Overrides>()
  private readonly promises = new VirtualPromises()

  /** @param size the number of agents that form the ring */
  constructor(size: number, seed = 1) {
    this.world = new World({
      seed,
      expect: size,
      tokens: 2,
      startAgent: (start) => {
        const { api = {}, ...configuration } = this.overrides.get(start.host.name) ?? {}
        return new RecordingAgent(start, {
          ...configuration,
          api,
          configuration,
          promises: this.promises,
        })
      },
    })
    this.world.drainPromises = () => this.promises.drain()
  }

  /** Starts the agents n1, n2 and so on, and waits until all have the ring. */
  static async form(size: number, overrides: Overrides = {}): Promise<AssembledCluster> {
    const cluster = new AssembledCluster(size)
    for (let i = 1; i <= size; i++) cluster.start(`n${i}`, overrides)
    await cluster.waitForRing(size)
    return cluster
  }

  /** Starts an agent, on a new host unless there is one with this name. */
  start(name: string, overrides: Overrides = {}): RecordingAgent {
    const { world } = this
    const host = world.hosts.find((each) => each.name === name) ?? world.add(name)
    this.overrides.set(name, overrides)
    world.start(host, world.seedsOf(host))
    return this.agent(name)
  }

  agent(name: string): RecordingAgent {
    const { agent } = this.world.host(name)
    if (agent instanceof RecordingAgent) return agent
    throw new Error(`${name} is not running`)
  }

  /** Returns what n1 knows about a member. */
  member(name: string): MemberView {
    const { members } = this.agent('n1').node.view(this.world.now)
    return assertDefined(
      members.find((each) => each.name === name),
      `the member ${name}`,
    )
  }

  /** Waits until n1 has a member's finding with this code, and returns it. */
  async waitForFinding(name: string, code: string): Promise<Finding<string>> {
    const find = () => decodeMemberFindings(this.member(name)).find((each) => each.code === code)
    await this.waitFor(() => find() !== undefined)
    return assertDefined(find(), code)
  }

  listFindingCodes(name: string): string[] {
    return decodeMemberFindings(this.member(name)).map(({ code }) => code)
  }

  /** Waits until every running agent has a ring of this size without movements, and knows all. */
  waitForRing(size: number): Promise<void> {
    const { world } = this
    return this.waitFor(() =>
      world.live.every(
        ({ node }) =>
          node?.record?.record.members.length === size &&
          node.record.record.moves.length === 0 &&
          world.live.every(({ hostId }) => node.isPresent(hostId)),
      ),
    )
  }

  /** @throws if the condition does not hold in time */
  async waitFor(condition: () => boolean): Promise<void> {
    if ((await this.world.runAsyncUntil(condition, TIMEOUT_MS, 100)) === undefined)
      throw new Error(`timed out: ${condition.toString()}`)
  }
}

function createRecordingFeature(agent: RecordingAgent): FeatureState {
  const router = new ServiceRouter()
  createNodeRpc(agent, { links: agent.links, accepts: true }).serve(router)
  const record = (hook: string): Promise<void> => Promise.resolve(void agent.calls.push(hook))
  return {
    start: () => agent.calls.push('start'),
    facade: { recorded: true },
    withdraw: () => record('withdraw'),
    handOver: () => record('handOver'),
    drain: () => record('drain'),
    finish: () => record('finish'),
    onEvent: ({ kind }) => agent.calls.push(kind),
    dataPlane: {
      isExternal: false,
      isSnapshotRunning: false,
      cleanedEpoch: 0,
      counters: [],
      get replicaState() {
        return agent.rows
      },
      setStreamingRate: () => undefined,
      probeStore: () => Promise.resolve(true),
      connect: () => agent.calls.push('connect'),
      serve: (prefix, service) => router.add(prefix, service),
    },
  }
}
