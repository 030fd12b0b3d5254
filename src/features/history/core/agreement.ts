/** The verdict of a convergence probe. It needs a majority, so at most one side of a partition passes. */
import type { RingRecord } from '../../../cluster/record/record.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { entersRing } from '../../../gossip/role.ts'
import type { MemberView } from '../../../gossip/view.ts'

interface Report {
  readonly hostId: HostId
  /** Null if the probe did not arrive, or the member did not say. */
  readonly millis: number | null
  readonly differs: readonly string[]
}

/** Returns the ring's members, or without a ring the known agents that could enter one. */
export function listCountedMembers(
  record:
    | { readonly members: readonly Pick<RingRecord['members'][number], 'hostId'>[] }
    | undefined,
  known: readonly Pick<MemberView, 'hostId' | 'role' | 'gone'>[],
): HostId[] {
  const counted = record?.members ?? known.filter((it) => entersRing(it) && it.gone === null)
  return counted.map(({ hostId }) => hostId)
}

/** @param reports those of the other members, apart from the unmeasured ones */
export function judgeAgreement(
  origin: HostId,
  counted: readonly HostId[],
  reports: readonly Report[],
): { converged: boolean | null; agreeing: number; total: number } {
  const agreed = reports.filter(({ millis, differs }) => millis !== null && differs.length === 0)
  const hostIds = new Set([origin, ...agreed.map(({ hostId }) => hostId)])
  const agreeing = counted.filter((hostId) => hostIds.has(hostId)).length
  const total = counted.length
  const hasFailed = agreed.length < reports.length || lacksMajority({ agreeing, total })
  return { converged: hasFailed ? false : reports.length === 0 ? null : true, agreeing, total }
}

export function lacksMajority({ agreeing, total }: { agreeing: number; total: number }): boolean {
  return total > 0 && 2 * agreeing <= total
}
