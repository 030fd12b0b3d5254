/**
 * Completes a datacenter removal that began below feature level 7, whose records could not name the
 * datacenters. The agent that received the command stored them instead. Once the nodes have left,
 * they become an ordinary request. If the removal was cancelled, they lapse.
 */
import type { Millis } from '../../../base/machine.ts'
import { listKeyspacesWithout } from '../../plan/omitted-datacenters.ts'
import { BASE_FEATURE_LEVEL } from '../../record/features.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import type { ChangeRequests } from '../requests/requests.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import { ringKeys } from '../wire/durable-ring.ts'

/** The earliest timestamp of an operator's request, so that the request supersedes no other. */
const EARLIEST_TIMESTAMP = 1

/** @returns the datacenters that are still stored */
export function convertStoredRemoval(
  datacenters: readonly string[],
  current: EncodedRecord,
  { requests, outbox }: { readonly requests: ChangeRequests; readonly outbox: RingOutbox },
  now: Millis,
): readonly string[] {
  const { record } = current
  const isRemoving =
    record.moves.some(({ kind }) => kind === 'remove') ||
    requests.local.tracked.some(({ request }) => request.change.kind === 'remove')
  if (isRemoving || record.features < BASE_FEATURE_LEVEL) return datacenters
  if (listKeyspacesWithout(record, datacenters).length > 0) {
    const change = { kind: 'remove', hostIds: [], loseData: true, datacenters } as const
    if ('why' in requests.submit(change, current, EARLIEST_TIMESTAMP, now)) return datacenters
  }
  outbox.persist(ringKeys.removedDatacenters, null)
  return []
}
