/** The state of a ring-change run that its checks share, and the way to report a violation. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { Exemptions } from '../../../checkers/exemptions.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { ClientHistory } from './history.ts'
import type { RingCheckName, RingCounts } from '../ring-counts.ts'
import type { RowStore } from '../simulated-parts/row-store.ts'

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
