/**
 * API sources backed by a node of the simulated cluster, so that CLI commands can run against it.
 */
import { withSilentSeeds } from '../../src/agent/operator/silent-seeds.ts'
import { Journal } from '../../src/agent/events/journal.ts'
import type { AgentSources } from '../../src/agent/feature.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { Node } from '../../src/node/node.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import type { World } from '../../simulations/engine/world.ts'
import { withFeatures } from './fake-sources.ts'
import { createApiSources } from './large-ring.ts'
import { toChangeResponse } from '../../src/agent/api/changes.ts'
import type { HttpResponse } from '../../src/agent/api/http-response.ts'
import { carryOutNow } from '../../src/agent/operator/operator.ts'
import type { OperatorRequest } from '../../src/operations/request.ts'

export function createVirtualAgentSources(world: World, host: VirtualHost): AgentSources {
  const node = (): Node => assertDefined(host.node, `running node of ${host.name}`)
  const view = () => node().view(world.now)
  const ring = () => node().ringView()
  const journal = new Journal({ name: host.name, hostId: host.hostId }, Date.now)
  const sources: AgentSources = withFeatures({
    ...createApiSources(view(), ring(), journal),
    view,
    record: () => node().namedRecord,
    ring,
    // The simulated cluster has no rows to repair.
    triggerRepair: () => Promise.resolve({ notified: [host.hostId], unreachable: [] }),
    addSeeds: (seeds) => world.sendCommand(host, { kind: 'seeds', addresses: seeds }),
    evidence: (hostId) => node().evidence(hostId),
    command: (command) => {
      const before = world.events.length
      world.sendCommand(
        host,
        command.kind === 'found' ? withSilentSeeds(command, sources) : command,
      )
      const rejections = world.events
        .slice(before)
        .flatMap(({ event }) => (event.kind === 'command.refused' ? [event] : []))
      return rejections[0]
    },
  })
  return sources
}

/** Returns the API's response to a request that waits for nothing, so that no simulated time passes. */
export function serveNow(request: OperatorRequest, sources: AgentSources): HttpResponse {
  return toChangeResponse(carryOutNow(request, sources), request, sources)
}
