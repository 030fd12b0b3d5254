/** The state of a ring-change run that its checks share, and the way to report a violation. */
import type { Millis } from '../../../../src/base/machine.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { Exemptions } from '../../../checkers/exemptions.js'
import type { VirtualHost } from '../../../engine/host.js'
import type { ClientHistory } from './history.js'
import type { RingCheckName, RingCounts } from '../ring-counts.js'
import type { RowStore } from '../simulated-parts/row-store.js'

export interface RingCheckContext {
  readonly hosts: () => readonly VirtualHost[]
  readonly now: () => Millis
  /** The newest agreed record. */
  readonly newest: RingRecord | undefined
  readonly history: ClientHistory
  readonly counts: RingCounts
  readonly exemptions: Exemptions
  readonly usesExternalStores: boolean
  /** Whether all nodes are ephemeral. */
  readonly isEphemeral: boolean
  /** Returns a node's row store, creating it on first use. */
  getRowStore(hostId: HostId): RowStore
  /** Returns a node's row store; undefined if that node never had one. */
  findRowStore(hostId: HostId): RowStore | undefined
  reportViolation(check: RingCheckName, host: VirtualHost, description: string): void
  /** Reports violations that concern no particular host. */
  reportClusterViolations(check: RingCheckName, descriptions: readonly string[]): void
}
