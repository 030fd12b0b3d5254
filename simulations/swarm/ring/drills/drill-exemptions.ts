/** The documented limits that a drill can meet. Each function returns its exemption, if that applies. */
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { decodeRowVersion, decodeVersionMillis } from '../../../../src/features/kv/core/version.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import type { RowStore } from '../simulated-parts/row-store.ts'
import { GOSSIP_SPREAD_MS } from './agent-verdicts.ts'

/** Only regular repair delivers such a write, and no report names the replica until then. */
export const HINTS_LEFT_EXEMPTION = 'a missed write is unreported once its coordinator has left'

interface MissingRow {
  readonly replica: HostId
  readonly version: Uint8Array
}

/** If no node knows that a replica is behind, repair compares a row only from its timestamp on. */
export function findFutureRowExemption(
  context: {
    readonly newest: RingRecord | undefined
    getRowStore(hostId: HostId): RowStore
  },
  { replica, version }: MissingRow,
  now: Millis,
): string | undefined {
  const coordinator = decodeRowVersion(version)?.stamp.hostId
  if (coordinator === undefined || decodeVersionMillis(version) <= now - GOSSIP_SPREAD_MS)
    return undefined
  if (context.newest?.banned.some(({ hostId }) => hostId === coordinator) === true)
    return HINTS_LEFT_EXEMPTION
  const { ackedSinceCrash } = context.getRowStore(coordinator).missedWrites
  const isThisVersion = (each: Uint8Array): boolean => compareBytes(each, version) === 0
  return ackedSinceCrash.get(replica)?.some(isThisVersion) === false
    ? 'a row whose coordinator crashed before its hint is not repaired before its timestamp'
    : undefined
}
