/** The state that the modules behind `ChangeRequests` share. */
import type { HostId } from '../../../gossip/identity.js'
import type { Peers } from '../state/peers.js'
import type { LocalRequests } from './local-requests.js'
import type { PendingRequests } from './pending-requests.js'
import type { RequestHistory } from './request-history.js'

export interface RequestContext {
  readonly self: HostId
  readonly peers: Peers
  readonly local: LocalRequests
  readonly pending: PendingRequests
  readonly history: RequestHistory
}
