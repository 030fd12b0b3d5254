/** A cluster that runs one of the simulator's synchronous gossip protocols, for chapter 3. */
import { at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import type { SimulatedMemberEvent } from '../../../src/base/simulated-protocol.ts'
import { CustomProtocolNode, type ScenarioCommand } from '../../protocols/custom/custom-node.ts'
import { ReportedMembers } from '../../protocols/custom/reported-members.ts'
import { Kernel } from '../../engine/kernel.ts'
import { createEpidemicProtocol, type EpidemicMode } from '../../protocols/epidemic.ts'

export const ROUND_MS: Millis = 1000

export type RumorCluster = Kernel<CustomProtocolNode, ScenarioCommand, SimulatedMemberEvent>

export interface RumorOptions {
  readonly mode: EpidemicMode
  readonly nodes: number
  readonly fanout: number
  /** The fraction of messages that are lost. */
  readonly loss: number
  /** The rounds for which a node passes the rumor on; 0 for no limit. */
  readonly rounds: number
  readonly seed: number
}

/** Each node emits one event when it receives the rumor. */
export function createRumorCluster(options: RumorOptions): RumorCluster {
  const { mode, nodes, fanout, loss, rounds, seed } = options
  const protocol = createEpidemicProtocol(mode)
  const settings = { fanout, rounds, period: ROUND_MS }
  const kernel: RumorCluster = new Kernel({
    seed,
    link: { loss },
    createMachine: ({ name, address, dc, rack }, now, random) => {
      const node = { name, address, dc, rack, seeds: [], members: [], random, settings, now }
      return new CustomProtocolNode(name, new ReportedMembers(), nodes, () =>
        protocol.start({ ...node, initialMembers: kernel.hosts }),
      )
    },
  })
  for (let i = 1; i <= nodes; i++) kernel.add(`n${i}`)
  for (const host of kernel.hosts) {
    kernel.startProcess(host, [])
    // The kernel reads a machine's wake-up time only after a step.
    kernel.drive(host, () => [])
  }
  return kernel
}

/** The first node starts the rumor. */
export function startRumor(kernel: RumorCluster): void {
  kernel.sendCommand(at(kernel.hosts, 0), {
    kind: 'publish',
    key: 'rumor',
    value: new Uint8Array(),
  })
}
