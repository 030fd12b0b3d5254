/**
 * The data plane for an external store (`--own-data`). In addition to range movements, the agent
 * runs anti-entropy repair between that store and the other replicas, as it does for the embedded
 * store. This module is loaded only with `--own-data`.
 */
import type { Address } from '../../base/machine.js'
import type { Node, NodeCommand } from '../../cluster/node.js'
import { ExternalStore, StoreSight } from '../../rows/repair/external-store.js'
import type { HostId } from '../../gossip/identity.js'
import type { AgentDataPlane } from './agent-data-plane.js'
import { machineClock } from '../system/clock.js'
import type { Configuration } from '../configuration/configuration.js'
import { RepairNow } from '../../rows/repair/repair-now.js'
import { RepairService, type Answering } from '../../rows/repair/repair-service.js'
import { reportRepair } from './fact-reports.js'
import { Repairer } from '../../rows/repair/repairer.js'
import { rpcOf } from './node-rpc.js'
import { ServiceRouter } from '../../base/service-router.js'
import type { Wires } from '../net/wires.js'

export function openOwnData(
  { cluster, dc }: Configuration,
  node: Node,
  wires: Wires,
  address: Address,
  hostId: HostId,
): AgentDataPlane {
  const rpc = rpcOf(node, wires, cluster, address)
  wires.streams.share((socket, first) => rpc.claim(socket, first))
  const sight = new StoreSight(node, hostId, dc)
  let command: (command: NodeCommand) => void = () => undefined
  let endReport = (): void => undefined
  const store: ExternalStore = new ExternalStore({
    sight,
    command: (given) => command(given),
    pieces: () => repairer.pieces,
    returned: (of) => repairer.returned(of),
    wall: Date.now,
    after: (span, act) => {
      const timer = setTimeout(act, span).unref()
      return () => clearTimeout(timer)
    },
  })
  const { replica } = store
  const answers: Answering = {
    // The agent does not know how many tombstones the external store has.
    marks: { of: () => 0 },
    said: (question) => new Promise((resolve) => replica.answer(question, resolve)),
  }
  const versions = { boundsNow: () => Promise.resolve(replica.bounds) }
  // The external store's size and load are unknown. Repair adapts by halving any segment that takes
  // too long.
  const unknown = { size: () => 0, isBusy: () => false }
  const repairer = new Repairer({ sight, rpc, versions, answers, ...unknown, time: machineClock })
  const repairNow = new RepairNow({ rpc, sight, proving: repairer })
  const services = new ServiceRouter()
  services.add('repair', new RepairService(answers))
  services.add('hasten', repairNow)
  rpc.serve(services)
  return {
    ownStore: replica,
    repairNow,
    get cleaned() {
      return replica.cleaned
    },
    get counters() {
      return [{ name: 'repair_rounds' as const, value: repairer.counts.rounds }]
    },
    serve: (prefix, service) => services.add(prefix, service),
    connect: (given) => {
      command = given
      endReport = reportRepair(() => ({ proofs: repairer.proofs, hints: [] }), command)
      repairer.begin()
    },
    hear: (event) => store.hear(event),
    close: async () => {
      endReport()
      repairer.end()
      await rpc.close()
    },
  }
}
