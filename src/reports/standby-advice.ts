/** Offers a standby agent as the replacement of a dead member, which saves starting a new agent. */
import type { AdvisedStep } from '../base/text/advice.ts'
import { compareNatural } from '../base/text/natural-order.ts'
import { isStandby } from '../cluster/changes/wire/standby-metadata.ts'
import { getStoreKinds } from '../cluster/changes/wire/streaming-metadata.ts'
import { getJoiningNode } from '../cluster/change-request.ts'
import { isTieBreaker, type RecordMember, type RingRecord } from '../cluster/record/record.ts'
import { getCommandLineName } from '../cluster/recovery-advice.ts'
import { getMemberStatus } from '../gossip/member-status.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { entersRing, ownsTokens } from '../gossip/role.ts'
import { findBuild } from './build-info.ts'
import type { RingView } from './ring-view.ts'
import { listMemberServices } from './service-instances.ts'

/**
 * Adds an alternative to each step that starts a replacement, if a standby agent can take its place.
 * The step is conditional, because application hosts run standby agents too.
 */
export function addStandbySteps(
  steps: readonly AdvisedStep[],
  record: RingRecord,
  view: GossipView,
  ring: RingView,
): AdvisedStep[] {
  return steps.flatMap((step, i): AdvisedStep[] => {
    if (step.do !== 'replace') return [step]
    const old = record.members.find((each) => getCommandLineName(record, each) === step.node)
    const standby = old && findStandbyFor(old, record, view, ring)
    if (old === undefined || standby === undefined) return [step]
    const by = getCommandLineName(view, standby)
    const argv = ['murmur', 'replace', step.node, '--by', by]
    // With one or two replicas, a replacement needs a confirmation, which is the next step.
    const next = steps[i + 1]
    const loses = next?.when === 'asks' ? next.loses : undefined
    const why = `provided that the standby agent ${by} is a spare for this role`
    const useStandby: AdvisedStep = {
      do: 'run',
      argv: loses === undefined ? argv : [...argv, '--accept-data-loss'],
      when: 'gone',
      why,
      ...(loses && { loses }),
    }
    return [useStandby, { ...step, why: 'without such a spare' }]
  })
}

/**
 * Finds an idle standby agent that the ring would accept in place of a member. One that offers a
 * service which the member lacked is needed where it runs.
 */
function findStandbyFor(
  old: RecordMember,
  record: RingRecord,
  view: GossipView,
  { pendingRequests }: RingView,
): MemberView | undefined {
  const inRack = view.members.filter(
    (each) =>
      entersRing(each) && each.dc === old.dc && each.rack === old.rack && isStandby(each, record),
  )
  if (inRack.length === 0) return undefined
  const requested = pendingRequests.map(({ change }) => getJoiningNode(change)?.hostId)
  const storeKinds = getStoreKinds(view)
  const hasStoreOfRing = ({ hostId }: MemberView): boolean => {
    const kind = storeKinds.get(hostId) ?? ''
    return record.members.every((member) => (storeKinds.get(member.hostId) ?? kind) === kind)
  }
  const oldServices = view.members
    .filter(({ hostId }) => hostId === old.hostId)
    .flatMap(listServices)
  return inRack
    .sort((a, b) => compareNatural(a.name, b.name))
    .find(
      (each) =>
        getMemberStatus(each) === 'up' &&
        !requested.includes(each.hostId) &&
        isTieBreaker(old) === !ownsTokens(each) &&
        (findBuild(each)?.featureLevel ?? record.features) >= record.features &&
        hasStoreOfRing(each) &&
        listServices(each).every((name) => oldServices.includes(name)),
    )
}

function listServices(member: MemberView): string[] {
  return listMemberServices(member).map(({ name }) => name)
}
