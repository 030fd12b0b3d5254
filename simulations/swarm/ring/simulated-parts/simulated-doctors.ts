/** Runs the doctor of each simulated agent. It only reads the agent, so it changes no trace. */
import { getOrCompute } from '../../../../src/base/cache.js'
import { AgentDoctor } from '../../../../src/features/doctor/core/agent-doctor.js'
import { OVERLOAD_SAMPLE_INTERVAL_MS } from '../../../../src/features/doctor/core/overload-tracker.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { Node } from '../../../../src/node/node.js'
import type { Finding } from '../../../../src/reports/finding.js'
import type { VirtualHost } from '../../../engine/host.js'
import type { World } from '../../../engine/world.js'
import { VirtualAgent } from './virtual-agent.js'

export class SimulatedDoctors {
  private readonly world: World
  private readonly doctors = new Map<VirtualHost, { agent: Node; doctor: AgentDoctor }>()

  /** The doctors sample the overload from now on, and the progress whenever they are asked. */
  constructor(world: World) {
    this.world = world
    this.sampleOverload()
  }

  /** Returns what `murmur doctor` lists at a host. Only running agents have findings. */
  listFindings(host: VirtualHost): Finding<string>[] {
    const { node } = host
    if (!(node instanceof VirtualAgent) || !node.running) return []
    const monotonic = this.world.readClock(host)
    const observations = {
      evidence: (hostId: HostId) => node.evidence(hostId),
      getConnectResult: () => undefined,
    }
    const now = { monotonic, wall: Math.floor(monotonic + node.process.wallOffset) }
    const doctor = this.getDoctor(host, node)
    return doctor.listFindings(node.view(monotonic), node.lazyRingView(), observations, now)
  }

  /** A doctor ends with the process of its agent. */
  private getDoctor(host: VirtualHost, agent: Node): AgentDoctor {
    if (this.doctors.get(host)?.agent !== agent) this.doctors.delete(host)
    return getOrCompute(this.doctors, host, () => ({ agent, doctor: new AgentDoctor() })).doctor
  }

  private sampleOverload(): void {
    const { world } = this
    for (const host of world.live) {
      const { node } = host
      if (node instanceof VirtualAgent)
        this.getDoctor(host, node).overload.addSample(node.getOverload(world.readClock(host)))
    }
    world.after(OVERLOAD_SAMPLE_INTERVAL_MS, () => this.sampleOverload())
  }
}
