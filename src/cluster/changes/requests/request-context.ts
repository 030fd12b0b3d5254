/** The state that the modules behind `ChangeRequests` share. */
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import type { LocalRequests } from './local-requests.ts'
import type { PendingRequests } from './pending-requests.ts'
import type { RequestHistory } from './request-history.ts'

export interface RequestContext {
  readonly self: HostId
  readonly peers: Peers
  readonly local: LocalRequests
  readonly pending: PendingRequests
  readonly history: RequestHistory
}
