/** A ring of simulated agents without clients, in which a test injects the faults itself. */
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import { Probes } from '../../../../simulations/swarm/ring/drills/probes.ts'
import { RingCluster } from '../../../../simulations/swarm/ring/ring-cluster.ts'
import type { RingScenario } from '../../../../simulations/swarm/ring/ring-scenario.ts'
import { setUpRing } from '../../../../simulations/swarm/ring/ring-setup.ts'
import {
  DataAgent,
  type DataAgentOptions,
} from '../../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import type { RowStore } from '../../../../simulations/swarm/ring/simulated-parts/row-store.ts'
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { FINDINGS_METADATA_KEY, REPAIR_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { Random } from '../../../../src/base/random.ts'
import { readUtf8 } from '../../../../src/base/utf8.ts'
import { decodeFindings } from '../../../../src/reports/metadata/findings-metadata.ts'
import {
  decodeRepairMetadata,
  type RepairMetadata,
} from '../../../../src/reports/metadata/repair-metadata.ts'

const TIMEOUT_MS: Millis = 60_000
const POLL_INTERVAL_MS: Millis = 50

/** By default, n1 and n2 form the ring and have every row, n3 may join, and repair is off. */
const SCENARIO: RingScenario = {
  name: 'assembly',
  nodes: ['n1', 'n2', 'n3'].map((name) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })),
  initialSize: 2,
  links: [],
  tokens: 1,
  replicationFactor: 3,
  load: { clients: 1, keys: 1, pause: 100 },
  maxRowLatency: 0,
  maxWriteLatency: 0,
  steps: [],
  faultPhase: 0,
}

export class AssembledRing extends RingCluster {
  private readonly probes = new Probes(this, Random.from(1))

  static async start(
    overrides: Partial<RingScenario> = {},
    agentOptions: Partial<DataAgentOptions> = {},
  ): Promise<AssembledRing> {
    const ring = new AssembledRing({ ...SCENARIO, ...overrides }, 1, () => agentOptions)
    await setUpRing(ring)
    return ring
  }

  host(name: string): VirtualHost {
    return this.world.host(name)
  }

  agent(name: string): DataAgent {
    const { agent } = this.host(name)
    if (agent instanceof DataAgent) return agent
    throw new Error(`${name} is not running`)
  }

  disk(name: string): RowStore {
    return this.checks.getRowStore(this.host(name).hostId)
  }

  /** @param whileDown changes the disk */
  restart(name: string, whileDown?: () => unknown): void {
    this.world.crash(this.host(name))
    whileDown?.()
    this.startHost(this.host(name))
  }

  /** Runs an action in an agent's process, as a request to its API does. */
  call(name: string, action: (agent: DataAgent) => unknown): void {
    const agent = this.agent(name)
    agent.call(() => action(agent))
  }

  /** Sends a request through n1, and returns whether it succeeded. */
  async request(kind: 'read' | 'write', key: string, level: ConsistencyLevel): Promise<boolean> {
    const failed = await this.probes.send([{ coordinator: this.host('n1'), kind, key, level }])
    return failed.length === 0
  }

  /** Returns an entry of the metadata that an agent gossips. */
  metadata(name: string, key: string): Uint8Array | undefined {
    const { node } = this.agent(name)
    return node.getMemberMetadata(node.self, key)
  }

  text(name: string, key: string): string | undefined {
    const value = this.metadata(name, key)
    return value && readUtf8(value)
  }

  repairReport(name: string): RepairMetadata | undefined {
    const value = this.metadata(name, REPAIR_METADATA_KEY)
    return value && decodeRepairMetadata(value)
  }

  /** Returns the severity of the finding with this code that an agent gossips, if it does. */
  finding(name: string, code: string): 'critical' | 'warning' | undefined {
    const value = this.metadata(name, FINDINGS_METADATA_KEY)
    const found = value && decodeFindings(value).find((each) => each.code === code)
    return found && (found.grave ? 'critical' : 'warning')
  }

  /** @throws if the condition does not hold within a minute */
  async until(condition: () => boolean): Promise<void> {
    if (!(await this.waitFor(condition, TIMEOUT_MS, POLL_INTERVAL_MS)))
      throw new Error(`timed out: ${condition.toString()}`)
  }
}
