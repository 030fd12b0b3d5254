/** Remembers what happened, and measures how fast gossip converges. */
import type { Feature, FeatureState } from '../../agent/feature.ts'
import { LocalHistory } from './agent/local-history.ts'
import { HISTORY_SERVICE } from './agent/messages.ts'
import { ProbeReceiver } from './agent/probe-receiver.ts'
import { createHistoryRoutes, createHistoryService } from './agent/routes.ts'
import type { HistoryComponents } from './agent/routes.ts'

export const feature: Feature<FeatureState & HistoryComponents> = {
  open(host) {
    const history = new LocalHistory(host)
    const receiver = new ProbeReceiver(host)
    host.subscribe(({ event, details }) => history.recorder.handleAgentEvent(event, details))
    return {
      host,
      history,
      receiver,
      start() {
        const rpc = host.features.states.find((state) => state.peerRpc)?.peerRpc
        rpc?.serve(HISTORY_SERVICE, createHistoryService({ history, receiver }))
      },
      onEvent(event) {
        receiver.handleEvent(event)
        history.recorder.handleNodeEvent(event)
      },
      listPastOutages: (hostId) => history.listPastOutages(hostId),
    }
  },

  routes: ({ features }) => [createHistoryRoutes(() => features.get(feature))],
}
