/** The documented limits that a drill can meet. Each function returns its exemption, if that applies. */
import { compareBytes } from '../../../../src/base/byte-order.js'
import type { Millis } from '../../../../src/base/machine.js'
import type { RingRecord } from '../../../../src/cluster/record/record.js'
import { decodeRowVersion, decodeVersionMillis } from '../../../../src/features/kv/core/version.js'
import type { HostId } from '../../../../src/gossip/identity.js'
import type { RowStore } from '../simulated-parts/row-store.js'
import { GOSSIP_SPREAD_MS } from './agent-verdicts.js'
import { LOST_KEY_PREFIX } from './replica-faults.js'

interface MissingRow {
  readonly replica: HostId
  readonly key: string
  readonly version: Uint8Array
}

/** Repair compares a row only from its timestamp on. Until then, only a hint delivers it. */
export function findFutureRowExemption(
  context: {
    readonly newest: RingRecord | undefined
    getRowStore(hostId: HostId): RowStore
  },
  { replica, key, version }: MissingRow,
  now: Millis,
): string | undefined {
  const coordinator = decodeRowVersion(version)?.stamp.hostId
  if (coordinator === undefined || decodeVersionMillis(version) <= now - GOSSIP_SPREAD_MS)
    return undefined
  // A hint is lost with its coordinator's log, or when that coordinator leaves the ring.
  const hasLeft = context.newest?.banned.some(({ hostId }) => hostId === coordinator) === true
  if (key.startsWith(LOST_KEY_PREFIX) || hasLeft)
    return 'a row whose hint was lost is not repaired before its timestamp'
  const { ackedOnFullDisk, ackedSinceCrash } = context.getRowStore(coordinator).missedWrites
  const isThisVersion = (each: Uint8Array): boolean => compareBytes(each, version) === 0
  if (ackedOnFullDisk.some(isThisVersion))
    return 'a row whose hint met a full disk is not repaired before its timestamp'
  return ackedSinceCrash.get(replica)?.some(isThisVersion) === false
    ? 'a row whose coordinator crashed before its hint is not repaired before its timestamp'
    : undefined
}
