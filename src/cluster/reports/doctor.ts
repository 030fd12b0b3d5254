/** Finds everything that blocks or endangers the ring. The text of findings is in `findings/`. */
import { advise, manualStep, type Advice, type AdvisedStep } from '../../base/advice.js'
import { grouped } from '../../base/grouped.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { preview } from '../changes/preview.js'
import { sayChange } from '../intent.js'
import { copiesIn, keptIn } from '../changes/copy-fact.js'
import { findLostLockQuorum } from '../plan/committee.js'
import { describe } from '../plan/stages.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import {
  majority,
  memberOf,
  nameIn,
  type RingRecord,
  tokensOfWeight,
  votersOf,
} from '../record/record.js'
import { type Away, awayFrom } from './away.js'
import { dataDangers } from './data-dangers.js'
import { encryptionFindings } from './encryption-findings.js'
import { createFinding, type Finding, type Symptom } from './finding.js'
import type { SettingMismatch } from './findings/node-findings.js'
import { muteOnLocks, toldBy } from './findings-fact.js'
import { ringMissing, seedForeign } from './no-ring.js'
import { OLD_DISKS } from './lacking.js'
import { calledIn, shownIn } from '../recovery-advice.js'
import { mending, renewing, restarting } from './renewing.js'
import { asTypedHere, DATA_FLAGS } from './start-flags.js'
import { repairStatus } from './repair-status.js'
import type { RingView } from './ring-view.js'
import { keyedApart, nodeOutside, ringForeign } from './strangers.js'

const DAY = 86_400_000
const HOUR = 3_600_000

/**
 * Returns all findings: those derived from this node's view of the cluster, and those that each
 * node reports about itself.
 *
 * @param now epoch milliseconds
 */
export function diagnose(view: GossipView, ring: RingView, now: number): Finding<string>[] {
  const record = ring.current?.record
  const away = record && awayFrom(record, view, ring)
  const told = view.members.flatMap((member) =>
    toldBy(member).map((finding): Symptom<string> => {
      const each = { ...finding, hostId: member.hostId }
      if (record === undefined || away === undefined) return each
      if (OLD_DISKS.includes(each.code))
        return { ...each, ...advise(...renewing(record, away, member.hostId)) }
      // A node that receives an unknown key cannot tell which keyring is right, so use the
      // cluster-wide advice.
      const copy = away.steps.find((step) => step.do === 'copy keyring')
      const isKnown = each.code === 'key.unknown' && copy !== undefined
      return isKnown ? { ...each, ...advise(copy) } : keyedApart(record, each)
    }),
  )
  const found = withoutEffects([
    ...(record && away ? seenFrom(view, ring, { record, away }, now) : ringless(view, ring)),
    ...clockWrong(view),
    ...keysFrom(view, record && away && { record, away }),
    ...told.filter(({ code }) => code !== 'locks.resting'),
    // All lock voters report the same grace period.
    ...told.filter(({ code }) => code === 'locks.resting').slice(0, 1),
  ])
  return found.map(({ hostId: _, ...each }) => ({ ...each, ...typedHere(each, view) }))
}

/** Adapts the commands of a finding to this agent. The original text is kept if no step changes. */
function typedHere({ next, steps }: Finding<string>, view: GossipView): Advice {
  const typed = asTypedHere(steps, view)
  return typed === steps ? { next, steps } : advise(...typed)
}

function ringless(view: GossipView, ring: RingView): Finding[] {
  const missing = ring.outgrown === null ? ringMissing(view, ring) : programTooOld(ring)
  return [...seedForeign(view, ring), ...missing]
}

interface Seen {
  readonly record: RingRecord
  readonly away: Away
}

function keysFrom(view: GossipView, seen: Seen | undefined): Finding[] {
  if (seen === undefined) return encryptionFindings(view)
  const { record, away } = seen
  // Members that a recovery removed do not come back.
  const members = record.members.filter(({ state }) => state !== 'lost')
  return encryptionFindings(view, members, ({ hostId }, flags) =>
    restarting(record, away, hostId, flags),
  )
}

function seenFrom(
  view: GossipView,
  ring: RingView,
  { record, away }: Seen,
  now: number,
): Symptom[] {
  const { current } = ring
  // Every other check would be based on an outdated ring record.
  if (current === null || ring.outgrown !== null) return programTooOld(ring)
  return [
    ...seedForeign(view, ring),
    ...featuresUnused(record),
    ...ringForeign(view, ring, record),
    ...voterMute(record, away),
    ...votersFew(record, away, view),
    ...locksFrozen(record, away, view),
    ...dataDangers(record, away, view, now, ring.downSince),
    ...copiesUnproved(view, record, away, now),
    ...nodeDown(record, away),
    ...nodeBehind(current, ring),
    ...storeBehind(record, ring),
    ...recordDoubted(view, record, away, ring),
    ...nameShared(view, record, away),
    ...settingsDiffer(view, record, away),
    ...movementWaits(current, view, ring, away),
    ...copyWaits(view, ring),
    ...dataMixed(view, record, away),
    ...nodeOutside(view, record, ring),
  ]
}

/**
 * Reports that the ring uses features that this version does not support, and has moved on without
 * this node.
 */
function programTooOld({ current, outgrown }: RingView): Finding[] {
  if (outgrown === null) return []
  const { epoch, features, understood } = outgrown
  return [
    createFinding('program.too-old', {
      requiredLevel: features,
      supportedLevel: understood,
      ringEpoch: epoch,
      epoch: current?.record.epoch ?? null,
    }),
  ]
}

/** Reports that all members support a higher feature level, so an operator may raise it. */
function featuresUnused({ features, members }: RingRecord): Finding[] {
  const understood = Math.min(...members.map((member) => member.features))
  if (understood <= features) return []
  return [createFinding('features.unused', { level: features, supportedLevel: understood })]
}

/** Reports keyspaces for which no full repair has completed for a day. */
export function copiesUnproved(
  view: GossipView,
  record: RingRecord,
  { steps }: Pick<Away, 'steps'>,
  now: number,
): Finding[] {
  return repairStatus(view, record).keyspaces.flatMap((each) => {
    const { keyspace, provedTo, since, waitsFor } = each
    const age = now - (provedTo ?? since)
    if (age <= DAY) return []
    const hasten: AdvisedStep = { do: 'run', argv: ['murmur', 'repair', 'now', keyspace] }
    const evidence = { keyspace, hours: Math.floor(age / HOUR), waitingFor: waitsFor }
    return [createFinding('copies.unproved', evidence, steps.length === 0 ? [hasten] : steps)]
  })
}

function nodeDown(record: RingRecord, { down, steps }: Away): Finding[] {
  return record.members
    .filter(({ hostId, state }) => down.has(hostId) && state !== 'lost')
    .map((member) => {
      const { name: node, hostId } = member
      const isNameShared = calledIn(record, member) !== node
      return createFinding('node.down', { node, hostId, isNameShared }, steps)
    })
}

/** Reports present nodes whose ring record is older than this node's. */
function nodeBehind({ record, digest }: EncodedRecord, ring: RingView): Symptom[] {
  return ring.peers
    .filter((peer) => peer.present && peer.clusterId === ring.clusterId && peer.digest !== digest)
    .filter(({ epoch }) => epoch < record.epoch)
    .map(({ hostId, epoch }) => {
      const evidence = { node: nameIn(record, hostId), epoch, ringEpoch: record.epoch }
      return { ...createFinding('node.behind', evidence), hostId }
    })
}

/** Reports external stores that serve by an older ring record than their node has. */
function storeBehind(record: RingRecord, { clusterId, peers }: RingView): Finding[] {
  return peers.flatMap((peer): Finding[] => {
    const { hostId, served, epoch } = peer
    if (!peer.present || peer.clusterId !== clusterId || served === null) return []
    if (served >= epoch || memberOf(record, hostId) === undefined) return []
    const node = nameIn(record, hostId)
    return [createFinding('store.behind', { node, servingEpoch: served, epoch })]
  })
}

/** Reports ring records that a node has sent but that too few of their voters confirm. */
function recordDoubted(
  view: GossipView,
  record: RingRecord,
  away: Away,
  { doubts, peers, current }: RingView,
): Finding[] {
  return doubts.map(({ epoch, digest, by, confirmed, needed }) => {
    const name = view.members.find(({ hostId }) => hostId === by)?.name ?? by
    const start = manualStep(
      `Start the other voters of epoch ${epoch}: they decide which record is valid`,
    )
    // Without a majority, this node cannot know whether its own disk is the stale one.
    const isSure = away.lacking !== 'voters'
    const renewed = isSure ? renewing(record, away, by) : []
    // Ignore non-members: the last state of a node that left is remembered for days.
    const others = peers.filter(({ hostId }) => hostId !== by && memberOf(record, hostId))
    const isAgreed = others.every((each) => each.digest === current?.digest)
    const isRefuted = renewed.length > 0 && away.down.size === 0 && isAgreed
    // If all voters are running but too few are voting, advising a start would not help.
    const certain = isRefuted ? renewed : isSure || away.down.size > 0 ? [] : mending(record, away)
    const ifRefuted = renewed.map((step, i): AdvisedStep =>
      i === 0 ? { ...step, when: 'refuted' } : step,
    )
    const steps = certain.length > 0 ? certain : [start, ...ifRefuted]
    return createFinding('record.doubted', { node: name, epoch, digest, confirmed, needed }, steps)
  })
}

/**
 * Reports members with the same name, which commands must then address by host ID. Gossiped names
 * take precedence, because the ring record has the names from the time of joining.
 */
function nameShared(view: GossipView, { members }: RingRecord, { down }: Away): Finding[] {
  const names = new Map(view.members.map(({ hostId, name }) => [hostId, name]))
  return [...grouped(members, ({ hostId, name }) => names.get(hostId) ?? name)]
    .filter(([, alike]) => alike.filter(({ hostId }) => !down.has(hostId)).length > 1)
    .map(([node, alike]) =>
      createFinding('name.shared', { node, hostIds: alike.map(({ hostId }) => hostId) }),
    )
}

/**
 * Reports members whose configured datacenter, rack or token count differs from the ring record,
 * which is authoritative.
 */
function settingsDiffer({ members }: GossipView, record: RingRecord, away: Away): Finding[] {
  return members.flatMap((member) => {
    const { hostId, name, dc, rack, tokenCount, liveness } = member
    const held = memberOf(record, hostId)
    if (held === undefined || liveness === 'down') return []
    const settings: SettingMismatch[] = [
      { setting: 'dc', configured: dc, inRing: held.dc },
      { setting: 'rack', configured: rack, inRing: held.rack },
      { setting: 'tokens', configured: tokenCount, inRing: tokensOfWeight(held.weight) },
    ]
    const mismatches = settings.filter(({ configured, inRing }) => configured !== inRing)
    if (mismatches.length === 0) return []
    const flags = mismatches.flatMap(({ setting, inRing }) => [`--${setting}`, String(inRing)])
    const other = members.find((each) => isSwapped(record, member, each))
    const steps =
      other === undefined || away.lacking === 'voters'
        ? restarting(record, away, hostId, flags)
        : [swappingBack([name, other.name].sort())]
    const evidence = { node: name, mismatches, ...(other && { swappedWith: other.name }) }
    return createFinding('settings.differ', evidence, steps)
  })
}

/**
 * Whether each of two agents runs at the address, datacenter and rack with which the other joined.
 */
function isSwapped(record: RingRecord, one: MemberView, other: MemberView): boolean {
  const isIn = ({ address, dc, rack }: MemberView, { hostId }: MemberView): boolean => {
    const held = memberOf(record, hostId)
    return held?.address === address && held.dc === dc && held.rack === rack
  }
  return one !== other && other.liveness !== 'down' && isIn(one, other) && isIn(other, one)
}

/**
 * Advises swapping the data directories back. Changing the settings instead would put replicas
 * meant for two racks in one.
 */
function swappingBack([one = '', other = '']: readonly string[]): AdvisedStep {
  return manualStep(
    `Stop ${one} and ${other}, swap their data directories and start both again. Some requests may fail meanwhile`,
  )
}

function movementWaits(
  current: EncodedRecord,
  view: GossipView,
  ring: RingView,
  { down, steps, lacking }: Away,
): Finding[] {
  const { record } = current
  // Members that are running again without their disks cannot be brought back by a start.
  const startable = steps.flatMap((step) =>
    step.do === 'start' && step.at === undefined ? step.nodes : [],
  )
  return ring.holds.map(({ id, why, missing, next, behind, steps: own = [] }) => {
    const move = record.moves.find((other) => other.id === id)
    const intent = ring.intents.find((other) => other.id === id)
    const change = move ? describe(record, move) : intent ? sayChange(intent.wish, record) : ''
    const names = record.members
      .filter(({ hostId }) => missing.includes(hostId) && down.has(hostId))
      .map((member) => calledIn(record, member))
    const goesOn: AdvisedStep =
      names.length > 0
        ? { do: 'start', nodes: names }
        : { do: 'wait', for: 'the change continues automatically' }
    const wish = { kind: 'cancel', move: id } as const
    // Do not suggest cancelling a movement that is already rolling back or that a recovery started,
    // nor a request that is merely queued behind another.
    const mayCancel =
      move === undefined
        ? behind === undefined && intent?.wish.kind !== 'cancel'
        : preview(current, wish, view.self).kind === 'done'
    const isBack = move?.stage === 'back' && next !== undefined
    const code = move ? 'movement.waits' : 'intent.waits'
    const report = (advice: readonly (AdvisedStep | string)[]): Finding =>
      createFinding(code, { id, change, reason: why, waitingFor: missing }, advice)
    // The change waits not for a node but for space in the ring record, which only an operator can
    // free.
    if (missing.length === 0 && own.length > 0) return report(own)
    if (isBack) return report([next])
    // Without a quorum, a cancel would wait too.
    const needsRecovery = lacking === 'voters' || !names.every((name) => startable.includes(name))
    if (steps.length > 0 && needsRecovery) return report(steps)
    return report([goesOn, ...(mayCancel ? [cancelling(id)] : [])])
  })
}

function cancelling(id: string): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'cancel', id], when: 'unwanted' }
}

/** Reports streaming that is blocked, with the reason given by the waiting node. */
function copyWaits(view: GossipView, { holds }: RingView): Finding[] {
  return copiesIn(view).flatMap(({ name, move, waitsFor, causes = [] }) => {
    const offersCancel = holds.every(({ id }) => id !== move)
    return waitsFor.map((reason, i) =>
      createFinding('copy.waits', {
        node: name,
        move,
        reason,
        cause: causes[i] ?? '',
        offersCancel,
      }),
    )
  })
}

/**
 * Reports members that use different kinds of store. A member without a store serves no requests
 * and blocks range movements.
 */
function dataMixed(view: GossipView, record: RingRecord, away: Away): Finding[] {
  const kept = keptIn(view)
  const members = record.members.filter(({ hostId }) => kept.has(hostId) && !away.down.has(hostId))
  const kinds = grouped(members, ({ hostId }) => kept.get(hostId) ?? '')
  if (kinds.size < 2) return []
  const stores = members.map(({ name, hostId }) => ({ name, store: kept.get(hostId) ?? '' }))
  // The built-in store wins regardless of numbers, because an agent with rows does not start
  // without --kv.
  const usual = kinds.has('kv') ? 'kv' : 'own'
  // Advise on one member at a time. The finding then names the next.
  const [odd] = kinds.get('') ?? kinds.get('own') ?? []
  const off = kinds.has('') ? [] : ['--own-data', 'false']
  const flags = [...off, DATA_FLAGS[usual] ?? '']
  const steps = odd === undefined ? [] : restarting(record, away, odd.hostId, flags)
  return [createFinding('data.mixed', { members: stores }, steps)]
}

// ---- Quorums of ring voters and lock voters ----

function voterMute(record: RingRecord, away: Away): Symptom[] {
  return votersOf(record)
    .filter(({ hostId }) => away.outdated.has(hostId))
    .map(({ name: node, hostId }) => ({
      ...createFinding('voter.mute', { node }, renewing(record, away, hostId)),
      hostId,
    }))
}

/** Reports that the ring has no quorum of voters, or would lose it with one more failure. */
function votersFew(record: RingRecord, away: Away, { members }: GossipView): Finding[] {
  const { able } = away
  const voters = votersOf(record)
  const needed = majority(voters.length)
  const frozen = able < needed
  if (able > needed || (!frozen && voters.length < 3)) return []
  const count = { voters: voters.length, available: able, needed }
  if (!frozen) return [createFinding('voters.few', count, mending(record, away))]
  // Include the addresses: the voters may all be running, but have restarted at new addresses at
  // the same time.
  const down = voters
    .filter(({ hostId }) => away.down.has(hostId))
    .map((voter) => {
      const met = members.find(({ hostId }) => hostId === voter.hostId)
      return { node: shownIn(record, voter), address: (met ?? voter).address }
    })
  const evidence = { ...count, epoch: record.epoch, down }
  return [createFinding('ring.frozen', evidence, mending(record, away))]
}

/**
 * Reports that no lock can be granted, because the lock voters, or the previous ones from which
 * they need the state, have no quorum.
 */
function locksFrozen(record: RingRecord, away: Away, view: GossipView): Finding[] {
  const { locks } = record
  if (locks === null) return []
  const old = muteOnLocks(view)
  // A removed member remains a lock voter until the state transfer is complete.
  const isLost = (id: string): boolean =>
    memberOf(record, id) === undefined || away.down.has(id) || away.mute.has(id) || old.has(id)
  const voters = findLostLockQuorum(locks, isLost)
  if (voters === undefined) return []
  const evidence = {
    voters: voters.length,
    unavailable: voters.filter(isLost).map((hostId) => nameIn(record, hostId)),
    arePrevious: voters !== locks.voters,
  }
  const steps = mending(record, { ...away, outdated: new Set([...away.outdated, ...old]) })
  return [createFinding('locks.frozen', evidence, steps)]
}

// ---- Clocks ----

function clockWrong({ clocks, members, self }: GossipView): Finding[] {
  const heard = members.filter(({ liveness, gone }) => liveness !== 'down' && gone === null)
  return clocks.map(({ name: node, hostId, ahead: aheadMs, refused }) =>
    refused
      ? createFinding('clock.refused', { node, aheadMs })
      : createFinding('clock.differs', {
          node,
          aheadMs,
          isPair: heard.length <= 2 && hostId !== self,
        }),
  )
}

// ---- One finding per root cause ----

/**
 * For each finding, the findings about the same node that follow from it. For example, a failing
 * disk keeps a node from voting and from receiving records and rows. Reporting all four would
 * suggest four fixes, of which only one helps.
 */
const EFFECTS: Readonly<Record<string, readonly string[]>> = {
  'disk.failing': [
    'voter.mute',
    'node.behind',
    'replica.behind',
    'rows.old-disk',
    'locks.old-disk',
  ],
  'voter.mute': ['node.behind', 'rows.old-disk', 'locks.old-disk', 'replica.behind'],
  'rows.old-disk': ['locks.old-disk', 'replica.behind'],
  'locks.old-disk': ['replica.behind'],
}
/**
 * Suppressed while nodes have mismatched keys: no port is actually blocked, and a key rotation must
 * not proceed.
 */
const KEYS: readonly string[] = ['encryption.partial', 'key.rotation', 'udp.blocked']

/**
 * Drops findings that another finding explains. Key mismatches come first, because they make nodes
 * appear down to each other.
 */
function withoutEffects(found: readonly Symptom<string>[]): Symptom<string>[] {
  const isCause = ({ code }: Finding<string>): boolean => code === 'key.unknown'
  const isApart = found.some(isCause)
  const left = found.filter(({ code, hostId }) => {
    if (isApart && KEYS.includes(code)) return false
    return !found.some(
      (other) =>
        hostId !== undefined && other.hostId === hostId && EFFECTS[other.code]?.includes(code),
    )
  })
  return [...left.filter(isCause), ...left.filter((each) => !isCause(each))]
}
