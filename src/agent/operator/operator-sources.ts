/** What an agent offers for carrying out an operator's request. All values are read at request time. */
import type { AdvisedRejection } from '../../base/text/advice.ts'
import type { EncodedRecord } from '../../cluster/record/record-codec.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { GossipView } from '../../gossip/view.ts'
import type { NodeCommand } from '../../node/node.ts'
import type { ClusterState } from '../../operations/request.ts'
import type { Finding } from '../../reports/finding.ts'
import type { RingView } from '../../reports/ring-view.ts'
import type { SafeStop } from '../../stops/safe-stop.ts'
import { findMemberSettings } from '../configuration/uniform-settings.ts'
import type { Journal } from '../events/journal.ts'
import type { SeedState } from '../net/seeds.ts'
import type { Scope } from '../system/scope.ts'

export interface OperatorSources {
  /** Owns the timers of request handlers. */
  readonly scope: Scope
  /** @param only the members that are needed. The view may lack all others */
  view(only?: readonly HostId[]): GossipView
  /** The current ring record, or undefined if there is none yet. */
  record(): EncodedRecord | undefined
  /** The node's full ring state, including past records. */
  ring(): RingView
  /** Why this agent has not joined an existing ring, if that is so. */
  notInRingFinding(): Finding | undefined
  /** The configured and added seeds, without this agent's own addresses. */
  listSeeds(): readonly Pick<SeedState, 'seed' | 'addresses' | 'problem'>[]
  readonly journal: Journal
  /**
   * Submits a command to the node.
   * @returns the reason if it was rejected, otherwise undefined
   */
  command(command: NodeCommand): AdvisedRejection | undefined
  readonly safeStop: Pick<SafeStop, 'check' | 'stopIfSafe' | 'fetchEpoch'>
}

export function readClusterState(sources: OperatorSources): ClusterState {
  return {
    view: sources.view(),
    ring: sources.ring(),
    current: sources.record(),
    notInRing: sources.notInRingFinding(),
    findSettings: findMemberSettings,
  }
}
