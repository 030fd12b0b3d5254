/**
 * Determines which ring members are down, which quorums are lost without them, and what the
 * operator should do.
 */
import { manualStep, type AdvisedStep } from '../../base/advice.js'
import { listed } from '../../base/listed.js'
import { command, msg } from '../../base/message.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import {
  majority,
  memberOf,
  votersOf,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import { calledIn, heirOf, removing, recoverySteps, type Lacking } from '../recovery-advice.js'
import { areDeaf, encryptionIn } from './encryption-fact.js'
import { findingsIn, getMismatchedAddresses, refusing } from './findings-fact.js'
import {
  ableWithout,
  lackingWithout,
  muteIn,
  OLD_DISKS,
  successionOf,
  type Unfit,
} from './lacking.js'
import { inOtherRings } from './no-ring.js'
import type { RingView } from './ring-view.js'
import { asTypedHere } from './start-flags.js'

export interface Away extends Unfit {
  /** Members that are down, including those that this agent has not seen since it started. */
  readonly down: ReadonlySet<HostId>
  /** Members that have stopped voting because their disk is stale, not because it is failing. */
  readonly outdated: ReadonlySet<HostId>
  /** Number of ring voters that are able to vote. */
  readonly able: number
  /** Which quorum is lost without the members that are down. */
  readonly lacking: Lacking
  /** Steps to recover the members that are down. Empty if none has to come back. */
  readonly steps: readonly AdvisedStep[]
}

/**
 * Returns the recovery steps for members that are down. Empty if none is down or there is no ring.
 */
export function stepsFor(view: GossipView, ring: RingView): readonly AdvisedStep[] {
  const record = ring.current?.record
  return record === undefined ? [] : asTypedHere(awayFrom(record, view, ring).steps, view)
}

export function awayFrom(record: RingRecord, view: GossipView, ring: RingView): Away {
  const seen = new Map(view.members.map(({ hostId, liveness }) => [hostId, liveness]))
  const ids = record.members.map(({ hostId }) => hostId)
  const down = new Set(ids.filter((hostId) => (seen.get(hostId) ?? 'down') === 'down'))
  const mute = muteIn(ring)
  const unfit = { mute, refusing: new Set([...refusing(view), ...mute]) }
  const failing = view.members.filter((each) =>
    findingsIn(each).some(({ code }) => code === 'disk.failing'),
  )
  const outdated = new Set(mute)
  for (const { hostId } of [...failing, ...record.members.filter((each) => down.has(each.hostId))])
    outdated.delete(hostId)
  const lacking = lackingWithout(record, down, unfit)
  const able = ableWithout(record, down, unfit)
  const steps =
    down.size === 0
      ? []
      : (lockedOut(record, view.members, down, able) ??
        inOtherRing(record, view.members, ring, down) ??
        backToAll(record, view, ring, { ...unfit, down, lacking }))
  // Fix disks first: a quorum that is lost only to a full disk returns without loss of the ring or
  // of rows.
  const ailing = [...unfit.refusing].filter((each) => !down.has(each) && !outdated.has(each))
  const first = lacking === 'nothing' || steps.length === 0 ? [] : seeingTo(record, ailing)
  return { ...unfit, down, outdated, able, lacking, steps: [...first, ...steps] }
}

/** Returns the step for running members that report that they cannot write. */
export function seeingTo(record: RingRecord, hostIds: readonly HostId[]): AdvisedStep[] {
  const names = hostIds.flatMap((hostId) => memberOf(record, hostId)?.name ?? [])
  const fix = msg`First fix the disk or the store of ${listed(names)}. ${command('doctor')} shows the error`
  return names.length === 0 ? [] : [manualStep(fix)]
}

/**
 * Returns the steps that bring back all members that are down. A member that last reported a stale
 * disk is replaced, because a restart would not help. One that could not write has its disk fixed
 * first.
 */
function backToAll(
  record: RingRecord,
  { members }: GossipView,
  ring: RingView,
  seen: Unfit & Pick<Away, 'down' | 'lacking'>,
): readonly AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => seen.down.has(hostId))
  const told = new Map(
    members.map((each) => [each.hostId, findingsIn(each).map(({ code }) => code)]),
  )
  const says = ({ hostId }: RecordMember, codes: readonly string[]): boolean =>
    told.get(hostId)?.some((code) => codes.includes(code)) === true
  const failing = lost.filter((each) => says(each, ['disk.failing']))
  const old = lost.filter(
    (each) =>
      !failing.includes(each) &&
      heirOf(record, each) === undefined &&
      (seen.mute.has(each.hostId) || says(each, OLD_DISKS)),
  )
  const others = new Set(lost.filter((each) => !old.includes(each)).map(({ hostId }) => hostId))
  const back = [
    ...keyless(members, record, others),
    ...failing.map(({ name }) => manualStep(`First fix the disk of ${name}: writes to it failed`)),
    ...backFrom(record, members, ring, others, seen.lacking),
  ]
  const renewed = old.flatMap((each) => {
    const why = `since the disk of ${each.name} is stale`
    const [first, ...more] = successionOf(record, seen, each) ?? []
    return first === undefined ? [] : [{ ...first, why }, ...more]
  })
  const steps = [...renewed, ...back]
  return steps.length > 0 || old.length === 0 ? steps : [{ do: 'read', section: 'voter.mute' }]
}

/**
 * Returns the advice for a blocked ring change. The planner does not know liveness, so its `steps`
 * assume that the ring can still replace or remove the members that are down.
 */
export function stepsOfWaiting(
  steps: readonly AdvisedStep[],
  view: GossipView,
  ring: RingView,
): readonly AdvisedStep[] {
  const record = ring.current?.record
  if (steps.length === 0 || record === undefined) return steps
  const away = awayFrom(record, view, ring)
  const isOfAll = JSON.stringify(steps) === JSON.stringify(recoverySteps(record, [...away.down]))
  const isOwn = (away.lacking === 'voters' || isOfAll) && away.steps.length > 0
  return asTypedHere(isOwn ? away.steps : steps, view)
}

/**
 * Advises on members that seem down but use another encryption key. They are running, so they must
 * not be started or removed. If a majority of the voters is reachable from here, their keyring is
 * the right one.
 *
 * @returns undefined if there are no such members
 */
function lockedOut(
  record: RingRecord,
  members: readonly MemberView[],
  down: ReadonlySet<HostId>,
  able: number,
): AdvisedStep[] | undefined {
  const told = members
    .filter(({ liveness }) => liveness !== 'down')
    .flatMap((member) => findingsIn(member).filter(({ code }) => code === 'key.unknown'))
    .flatMap(getMismatchedAddresses)
  const apart = record.members.filter((each) => {
    if (!down.has(each.hostId)) return false
    const address = members.find(({ hostId }) => hostId === each.hostId)?.address ?? each.address
    return told.includes(address)
  })
  const here = record.members.filter(({ hostId }) => !down.has(hostId))
  const [theirs, ours] = [apart[0], here[0]]
  if (theirs === undefined || ours === undefined) return undefined
  const isRight = able >= majority(votersOf(record).length)
  const [from, to] = isRight ? [ours, apart] : [theirs, here]
  const isFirst = to.every(({ hostId }) => {
    const met = members.find((each) => each.hostId === hostId)
    return met !== undefined && encryptionIn(met.facts).keys.length === 0
  })
  const names = to.map(({ name }) => name)
  // A member that lost its data directory may have bootstrapped a ring with its own key.
  const why = `unless the doctor on the host of ${theirs.name} reports that it bootstrapped a ring alone`
  return [
    {
      ...{ do: 'copy keyring', from: from.name, to: names },
      ...(isRight ? { why } : isFirst && { isFirst }),
    },
  ]
}

/**
 * Advises on members that run in another ring of the same name, which may have superseded this one
 * after a recovery. Only one address per ring is known, so all members that are down may be there.
 *
 * @returns undefined if there are no such members
 */
function inOtherRing(
  record: RingRecord,
  members: readonly MemberView[],
  ring: RingView,
  down: ReadonlySet<HostId>,
): AdvisedStep[] | undefined {
  const addresses = ring.foreigners.map(({ from }) => from)
  const elsewhere = inOtherRings(ring)
  const found = record.members.find(({ hostId, address, state }) => {
    if (!down.has(hostId) || state === 'lost') return false
    const now = members.find((each) => each.hostId === hostId)?.address ?? address
    return elsewhere.has(hostId) || addresses.includes(now)
  })
  return found && askingThere(found.name)
}

/**
 * Advises on members that would restart with a keyring, or lack of one, that cuts them off from all
 * live members.
 */
function keyless(
  members: readonly MemberView[],
  record: RingRecord,
  down: ReadonlySet<HostId>,
): AdvisedStep[] {
  const met = members.filter(({ hostId }) => memberOf(record, hostId) !== undefined)
  const here = met.filter(({ liveness }) => liveness !== 'down')
  const [from] = here
  if (from === undefined) return []
  const apart = met.filter(({ hostId, facts }) => {
    const own = encryptionIn(facts)
    // No metadata is known of a member that went down before this agent started, which does not
    // mean that it has no keys.
    const isKnown = down.has(hostId) && facts.length > 0
    return isKnown && here.every((each) => areDeaf(own, encryptionIn(each.facts)))
  })
  return [true, false].flatMap((isFirst) => {
    const alike = apart.filter(({ facts }) => (encryptionIn(facts).keys.length === 0) === isFirst)
    const to = alike.map(({ name }) => name)
    if (to.length === 0) return []
    return [{ do: 'copy keyring', from: from.name, to, ...(isFirst && { isFirst }) }]
  })
}

/**
 * Refers the operator to a node of the other ring, which knows which members were removed. No disk
 * should be discarded based on this side's view.
 */
export function askingThere(node: string): AdvisedStep[] {
  return [
    { do: 'run', argv: ['murmur', 'doctor'], on: node },
    { do: 'mend', how: 'Follow the steps shown there before you change anything here' },
  ]
}

function backFrom(
  record: RingRecord,
  members: readonly MemberView[],
  ring: RingView,
  down: ReadonlySet<HostId>,
  lacking: Lacking,
): AdvisedStep[] {
  const lost = record.members.filter(({ hostId }) => down.has(hostId))
  const anew = new Map<HostId, MemberView>()
  for (const each of lost) {
    const other = heirOf(record, each) ?? successorOf(record, members, each)
    if (typeof other === 'object') anew.set(each.hostId, other)
  }
  const others = lost.map(({ hostId }) => hostId).filter((hostId) => !anew.has(hostId))
  const ableThen = ableWithout(record, new Set(anew.keys()), { mute: muteIn(ring) })
  if (lacking === 'voters' && anew.size > 0 && ableThen >= majority(votersOf(record).length)) {
    // The joining nodes may be the requested replacements. That cannot be known while the ring has
    // no quorum.
    const names = [...new Set([...anew.values()].map(({ name }) => name))]
    const joining: AdvisedStep = {
      do: 'wait',
      for: `${listed(names)} can then join the ring as a new node`,
    }
    return [...recoverySteps(record, others, lacking), joining]
  }
  return [
    ...lost.flatMap((each) => {
      const other = anew.get(each.hostId)
      if (other === undefined) return []
      const isAsked = ring.intents.some(({ wish }) => {
        return (
          wish.kind === 'replace' && wish.hostId === each.hostId && wish.by.hostId === other.hostId
        )
      })
      const outside = findingsIn(other).find(({ code }) => code === 'node.outside')
      // The replacement needs the operator's confirmation, and the node's own finding has the
      // command.
      if (outside?.steps.some((step) => isReplacing(step, each)) === true) return outside.steps
      if (isAsked || outside !== undefined) {
        const what = `${calledBeside(other, each)} replaces ${each.name} as soon as it can join`
        return [{ do: 'wait' as const, for: what }]
      }
      return withoutDisk(record, each, other, lacking)
    }),
    ...(lacking === 'voters' && anew.size > 0 ? [FROZEN] : []),
    ...recoverySteps(record, others, lacking),
  ]
}

/** Names the successor by address if it has the same name as the member, as after a lost disk. */
function calledBeside({ name, address }: MemberView, former: RecordMember): string {
  return name === former.name ? `the agent at ${address}` : name
}

const FROZEN: AdvisedStep = { do: 'read', section: 'ring.frozen', when: 'disk gone' }

/**
 * Finds a live agent that succeeds a member that is down: one at its address, a joining node with
 * its name, or one that requests its place. These do not count: a member with another name
 * (addresses are reused), a member at another address (agents on one host share a default name),
 * and a non-member at another address that reports that it is not joining.
 */
function successorOf(
  record: RingRecord,
  members: readonly MemberView[],
  former: RecordMember,
): MemberView | undefined {
  const old = members.find(({ hostId }) => hostId === former.hostId)
  if (old === undefined) return undefined
  return members.find((each) => {
    const { hostId, liveness, gone, address, name } = each
    if (liveness === 'down' || gone !== null) return false
    const isOutside = memberOf(record, hostId) === undefined
    const isHere = address === old.address
    const told = findingsIn(each)
    const isComing = isOutside && told.every(({ code }) => code !== 'node.outside')
    return (
      (name === old.name ? isHere || isComing : isHere && isOutside) ||
      told.some(({ steps }) => steps.some((step) => isReplacing(step, former)))
    )
  })
}

/** Whether a step replaces the given member with a joining node. */
function isReplacing(step: AdvisedStep, { name, hostId }: RecordMember): boolean {
  const [, command = '', node = ''] = step.do === 'run' ? step.argv : []
  return command === 'replace' && [name, hostId].includes(node)
}

/**
 * Advises on a member whose agent now runs as a different node. Simply starting it would only add
 * another node.
 */
function withoutDisk(
  record: RingRecord,
  old: RecordMember,
  now: MemberView,
  lacking: Lacking,
): AdvisedStep[] {
  const { name } = old
  const restart: AdvisedStep = { do: 'start', nodes: [name], at: now.address }
  if (lacking === 'voters') return [restart]
  if (memberOf(record, now.hostId) === undefined) {
    const losing = lacking === 'nothing' ? [] : ['--accept-data-loss']
    const argv = ['murmur', 'replace', calledIn(record, old), '--by', now.hostId, ...losing]
    const loses = losing.length > 0 && { loses: [name] }
    return [restart, { do: 'run', argv, when: 'disk gone', ...loses }]
  }
  const remove: AdvisedStep = { do: 'run', argv: removing(record, [old], lacking) }
  return lacking === 'nothing'
    ? [
        {
          ...remove,
          why: `since ${name} has rejoined as a new node with an empty disk`,
        },
      ]
    : [restart, { ...remove, loses: [name] }]
}
