/** The doctor: everything that blocks or endangers the ring, each with what to do about it. */
import { advise, type Advice, type AdvisedStep } from '../../base/advice.js'
import { grouped } from '../../base/grouped.js'
import { listed } from '../../base/listed.js'
import type { ClockView, GossipView, MemberView } from '../../gossip/view.js'
import { preview } from '../changes/preview.js'
import { sayChange } from '../intent.js'
import { copiesIn, keeping, keptIn, type CopyCause } from '../changes/copy-fact.js'
import { describe } from '../plan/stages.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import {
  majority,
  memberOf,
  nameIn,
  namesIn,
  type RingRecord,
  tokensOfWeight,
  votersOf,
} from '../record/record.js'
import { type Away, awayFrom } from './away.js'
import { dataDangers } from './data-dangers.js'
import { encryptionFindings } from './encryption-findings.js'
import type { Finding, Symptom } from './finding.js'
import { muteOnLocks, toldBy } from './findings-fact.js'
import { DIGITS_SHOWN, ringMissing, seedForeign } from './no-ring.js'
import { OLD_DISKS } from './lacking.js'
import { calledIn, shownIn } from '../recovery-advice.js'
import { mending, renewing, restarting } from './renewing.js'
import { asTypedHere, DATA_FLAGS } from './start-flags.js'
import { repairStatus } from './repair-status.js'
import { RESTING } from './resting.js'
import type { RingView } from './ring-view.js'
import { keyedApart, nodeOutside, ringForeign } from './strangers.js'

const DAY = 86_400_000
const HOUR = 3_600_000
const MINUTE = 60_000

/**
 * All findings: what this node sees of the cluster, and what each node publishes of itself.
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
      // A node that hears another key does not know whose is the right one.
      const copy = away.steps.find((step) => step.do === 'copy keyring')
      const isKnown = each.code === 'key.unknown' && copy !== undefined
      return isKnown ? { ...each, ...advise(copy) } : keyedApart(record, each)
    }),
  )
  const found = withoutEffects([
    ...(record && away ? seenFrom(view, ring, { record, away }, now) : ringless(view, ring)),
    ...clockWrong(view),
    ...keysFrom(view, record && away && { record, away }),
    ...told.filter(({ code }) => code !== RESTING),
    ...told.filter(({ code }) => code === RESTING).slice(0, 1),
  ])
  return found.map(({ hostId: _, ...each }) => ({ ...each, ...typedHere(each, view) }))
}

/** What a node tells of itself stays in its own words. */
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
  // Those that a recovery gave up do not come back.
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
  // All else would be judged by a record that the ring has left behind.
  if (current === null || ring.outgrown !== null) return programTooOld(ring)
  return [
    ...seedForeign(view, ring),
    ...featuresUnused(record),
    ...ringForeign(view, ring, record),
    ...voterMute(record, away),
    ...votersFew(record, away, view),
    ...locksFrozen(record, away, view),
    ...dataDangers(record, away, view, now),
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

/** The ring uses features that this program does not know, and goes on without this node. */
function programTooOld({ current, outgrown }: RingView): Finding[] {
  if (outgrown === null) return []
  const { epoch, features, understood } = outgrown
  const stays =
    current === null
      ? 'it cannot join'
      : `it stays at epoch ${current.record.epoch}, and answers no questions about the ring`
  const what =
    `the ring uses features up to ${features} (epoch ${epoch}), the murmur of this node ` +
    `understands ${understood}: ${stays}`
  const advice = advise('Stop this agent and start it with a newer murmur.')
  return [{ code: 'program.too-old', grave: true, what, ...advice }]
}

/** All members run newer programs than the feature level says: an operator may raise it. */
function featuresUnused({ features, members }: RingRecord): Finding[] {
  const understood = Math.min(...members.map((member) => member.features))
  if (understood <= features) return []
  const what = `all members support feature level ${understood}, and the ring uses ${features}`
  const upgrade: AdvisedStep = {
    do: 'run',
    argv: ['murmur', 'config', 'upgrade'],
    when: 'final',
  }
  return [{ code: 'features.unused', grave: false, what, ...advise(upgrade) }]
}

/** Keyspaces whose replicas have not been proved equal for a day. */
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
    const names = waitsFor.join(', ')
    const hours = Math.floor(age / HOUR)
    const last =
      provedTo === null ? `not proved equal for ${hours} h` : `proved equal ${hours} h ago`
    const waits = names === '' ? '' : `, which waits for ${names}`
    const what = `keyspace ${keyspace}: its copies were ${last}${waits}`
    const hasten: AdvisedStep = { do: 'run', argv: ['murmur', 'repair', 'now', keyspace] }
    const advice = advise(...(steps.length === 0 ? [hasten] : steps))
    return [{ code: 'copies.unproved', grave: false, what, ...advice }]
  })
}

function nodeDown(record: RingRecord, { down, steps }: Away): Finding[] {
  return record.members
    .filter(({ hostId, state }) => down.has(hostId) && state !== 'lost')
    .map((member) => {
      const what = `${shownIn(record, member)} is down`
      return { code: 'node.down', node: member.name, grave: false, what, ...advise(...steps) }
    })
}

/** Present nodes that hold an earlier record than this one. */
function nodeBehind({ record, digest }: EncodedRecord, ring: RingView): Symptom[] {
  return ring.peers
    .filter((peer) => peer.present && peer.clusterId === ring.clusterId && peer.digest !== digest)
    .filter(({ epoch }) => epoch < record.epoch)
    .map(({ hostId, epoch }) => ({
      code: 'node.behind',
      hostId,
      node: nameIn(record, hostId),
      grave: false,
      what: `${nameIn(record, hostId)} holds epoch ${epoch}, the ring is at ${record.epoch}`,
      ...advise(
        'It gets the newer record within seconds. If it does not, ask `murmur doctor` on its host: its disk may ' +
          'hang, or its release may be too old.',
      ),
    }))
}

/** Stores beside a node that serve by an earlier record than the node holds. */
function storeBehind(record: RingRecord, { clusterId, peers }: RingView): Finding[] {
  return peers.flatMap((peer): Finding[] => {
    const { hostId, served, epoch } = peer
    if (!peer.present || peer.clusterId !== clusterId || served === null) return []
    if (served >= epoch || memberOf(record, hostId) === undefined) return []
    const name = nameIn(record, hostId)
    return [
      {
        code: 'store.behind',
        node: name,
        grave: false,
        what: `the store of ${name} uses epoch ${served} of the ring, and the node epoch ${epoch}`,
        ...advise('The store follows by itself. If it does not, see its log, and start it again.'),
      },
    ]
  })
}

/** Records that a node sent and that too few of their voters confirm. */
function recordDoubted(
  view: GossipView,
  record: RingRecord,
  away: Away,
  { doubts, peers, current }: RingView,
): Finding[] {
  return doubts.map(({ epoch, digest, by, confirmed, needed }) => {
    const name = view.members.find(({ hostId }) => hostId === by)?.name ?? by
    const start: AdvisedStep = {
      do: 'mend',
      how: `Start the other voters of epoch ${epoch} again: they say which record is right`,
    }
    // Without a majority this node cannot know whether it is itself the one with the old disk.
    const isSure = away.lacking !== 'voters'
    const renewed = isSure ? renewing(record, away, by) : []
    // The last word of a node that left is remembered for days.
    const others = peers.filter(({ hostId }) => hostId !== by && memberOf(record, hostId))
    const isAgreed = others.every((each) => each.digest === current?.digest)
    const isRefuted = renewed.length > 0 && away.down.size === 0 && isAgreed
    // All voters run, and too few of them vote: there is nobody to start.
    const certain = isRefuted ? renewed : isSure || away.down.size > 0 ? [] : mending(record, away)
    return {
      code: 'record.doubted',
      node: name,
      grave: true,
      what:
        `${name} has a record of epoch ${epoch} (${digest.slice(0, DIGITS_SHOWN)}) that does not follow from ` +
        `the record here; ${confirmed} of its voters confirm it, and ${needed} are needed, so ` +
        'it is ignored',
      ...(certain.length > 0
        ? advise(...certain)
        : advise(
            start,
            ...renewed.map((step, i) => (i === 0 ? { ...step, when: 'refuted' as const } : step)),
          )),
    }
  })
}

/** Two members of one name: commands by that name ask for the host id. The record has the names with which they joined. */
function nameShared(view: GossipView, { members }: RingRecord, { down }: Away): Finding[] {
  const names = new Map(view.members.map(({ hostId, name }) => [hostId, name]))
  return [...grouped(members, ({ hostId, name }) => names.get(hostId) ?? name)]
    .filter(([, alike]) => alike.filter(({ hostId }) => !down.has(hostId)).length > 1)
    .map(([name, alike]) => ({
      code: 'name.shared',
      node: name,
      grave: false,
      what: `${alike.length} members are called ${name}: ${alike.map(({ hostId }) => hostId).join(', ')}`,
      ...advise(
        'Use the host id in commands, and give each node its own --name at its next start.',
      ),
    }))
}

/**
 * Members whose settings name another datacenter or rack than the ring's record. The record counts.
 */
function settingsDiffer({ members }: GossipView, record: RingRecord, away: Away): Finding[] {
  return members.flatMap((member) => {
    const { hostId, name, dc, rack, tokenCount, liveness } = member
    const held = memberOf(record, hostId)
    if (held === undefined || liveness === 'down') return []
    const settings = [
      { flag: '--dc', given: dc, has: held.dc },
      { flag: '--rack', given: rack, has: held.rack },
      { flag: '--tokens', given: tokenCount, has: tokensOfWeight(held.weight) },
    ].filter(({ given, has }) => given !== has)
    if (settings.length === 0) return []
    const given = settings.map((each) => `${each.flag} ${each.given}`).join(' ')
    const has = settings.map((each) => `${each.flag} ${each.has}`).join(' ')
    const flags = settings.flatMap((each) => [each.flag, String(each.has)])
    const other = members.find((each) => isSwapped(record, member, each))
    const steps =
      other === undefined || away.lacking === 'voters'
        ? restarting(record, away, hostId, flags)
        : [swappingBack([name, other.name].sort())]
    return {
      code: 'settings.differ',
      node: name,
      grave: false,
      what:
        `${name} was started with ${given}; the ring has it with ${has}, and uses these values` +
        (other === undefined ? '' : `: it has the data directory of ${other.name}`),
      ...advise(...steps),
    }
  })
}

/** Whether each of two agents runs at the address and the place at which the other one joined. */
function isSwapped(record: RingRecord, one: MemberView, other: MemberView): boolean {
  const isIn = ({ address, dc, rack }: MemberView, { hostId }: MemberView): boolean => {
    const held = memberOf(record, hostId)
    return held?.address === address && held.dc === dc && held.rack === rack
  }
  return one !== other && other.liveness !== 'down' && isIn(one, other) && isIn(other, one)
}

/** With the settings of the other one, copies that belong into two racks would be in one. */
function swappingBack([one = '', other = '']: readonly string[]): AdvisedStep {
  const how =
    `Stop ${one} and ${other}, exchange their data directories, and start both again: ` +
    'some requests may fail meanwhile'
  return { do: 'mend', how }
}

function movementWaits(
  current: EncodedRecord,
  view: GossipView,
  ring: RingView,
  { down, steps }: Away,
): Finding[] {
  const { record } = current
  // Some run again without their disks: who waits for them is not helped by a start.
  const startable = steps.flatMap((step) =>
    step.do === 'start' && step.at === undefined ? step.nodes : [],
  )
  return ring.holds.map(({ id, why, missing, next, behind, steps: own = [] }) => {
    const move = record.moves.find((other) => other.id === id)
    const intent = ring.intents.find((other) => other.id === id)
    const called = move ? describe(record, move) : intent ? sayChange(intent.wish, record) : ''
    const what = `the ${move ? 'movement' : 'intent'} ${id}${called && ` (${called})`}`
    const names = record.members
      .filter(({ hostId }) => missing.includes(hostId) && down.has(hostId))
      .map((member) => calledIn(record, member))
    const goesOn: AdvisedStep =
      names.length > 0
        ? { do: 'start', nodes: names }
        : { do: 'wait', for: 'it continues once that is done' }
    const wish = { kind: 'cancel', move: id } as const
    // One that goes back already, or that a recovery began, is not cancelled: nobody is to try it. And whoever only waits for
    // another one is not what is in the way.
    const mayCancel =
      move === undefined ? behind === undefined : preview(current, wish, view.self).kind === 'done'
    const isBack = move?.stage === 'back' && next !== undefined
    const code = move ? 'movement.waits' : 'intent.waits'
    const found = { code, grave: false, what: `${what}: ${why}` } as const
    // It waits for no node: room in the record does not come by itself.
    if (missing.length === 0 && own.length > 0) return { ...found, ...advise(...own) }
    return {
      ...found,
      ...(isBack
        ? advise(next)
        : steps.length > 0 && !names.every((name) => startable.includes(name))
          ? advise(...steps)
          : advise(goesOn, ...(mayCancel ? [cancelling(id)] : []))),
    }
  })
}

function cancelling(id: string): AdvisedStep {
  return { do: 'run', argv: ['murmur', 'cancel', id], when: 'unwanted' }
}

/** Copies that do not go on, in the words of the node that waits. */
function copyWaits(view: GossipView, { holds }: RingView): Finding[] {
  return copiesIn(view).flatMap(({ name, move, waitsFor, causes = [] }) => {
    // The movement waits too, and has the same step.
    const besides = holds.some(({ id }) => id === move) ? [] : [cancelling(move)]
    return waitsFor.map((why, i) => ({
      code: 'copy.waits',
      node: name,
      grave: (causes[i] ?? '') !== '',
      what: `${name} copies rows for the movement ${move}, and waits: ${why}`,
      ...advise({ do: 'mend', how: CURES[causes[i] ?? ''] }, ...besides),
    }))
  })
}

/** What to do, by the cause that a copy waits for. */
const CURES: Readonly<Record<CopyCause, string>> = {
  '': 'It goes on by itself',
  full: 'Free some room on its disk: the copy then continues by itself',
  damaged: 'Check its disk: the copy then continues by itself',
  row: 'Start the other replicas of that row again, or write it again: the copy then continues by itself',
}

/** Members that keep different kinds of data: one without rows answers no request, and blocks movements. */
function dataMixed(view: GossipView, record: RingRecord, away: Away): Finding[] {
  const kept = keptIn(view)
  const members = record.members.filter(({ hostId }) => kept.has(hostId) && !away.down.has(hostId))
  const kinds = grouped(members, ({ hostId }) => kept.get(hostId) ?? '')
  if (kinds.size < 2) return []
  const said = members.map(({ name, hostId }) => `${name} ${keeping(kept.get(hostId) ?? '')}`)
  const what = `the members do not all keep rows in the same way: ${said.join(', ')}`
  // The others change, however many they are: an agent with rows does not start without --kv.
  const usual = kinds.has('kv') ? 'kv' : 'own'
  // One at a time: the finding then names the next one.
  const [odd] = kinds.get('') ?? kinds.get('own') ?? []
  const off = kinds.has('') ? [] : ['--own-data', 'false']
  const flags = [...off, DATA_FLAGS[usual] ?? '']
  const steps = odd === undefined ? [] : restarting(record, away, odd.hostId, flags)
  return [{ code: 'data.mixed', grave: true, what, ...advise(...steps) }]
}

// ---- Enough voters on the ring and on the locks ----

function voterMute(record: RingRecord, away: Away): Symptom[] {
  return votersOf(record)
    .filter(({ hostId }) => away.outdated.has(hostId))
    .map(({ name: node, hostId }) => ({
      code: 'voter.mute',
      hostId,
      node,
      grave: true,
      what: `${node} does not vote on changes of the ring, and serves no rows: its disk is an old copy, or fails`,
      ...advise(...renewing(record, away, hostId)),
    }))
}

/** The ring cannot change, or could not if one more voter failed. */
function votersFew(record: RingRecord, away: Away, { members }: GossipView): Finding[] {
  const { able } = away
  const voters = votersOf(record)
  const needed = majority(voters.length)
  const frozen = able < needed
  if (able > needed || (!frozen && voters.length < 3)) return []
  const there = `${able} of ${voters.length} voters are up, ${needed} are needed`
  // All may run, and have come back at other addresses at once.
  const sought = voters
    .filter(({ hostId }) => away.down.has(hostId))
    .map((voter) => {
      const met = members.find(({ hostId }) => hostId === voter.hostId)
      return `${shownIn(record, voter)} at ${(met ?? voter).address}`
    })
  const what = frozen
    ? `the ring cannot change (epoch ${record.epoch}): ${there}${sought.length > 0 ? `; this agent looks for ${listed(sought)}` : ''}`
    : `${there}: if one more fails, the ring cannot change`
  const code = frozen ? 'ring.frozen' : 'voters.few'
  return [{ code, grave: frozen, what, ...advise(...mending(record, away)) }]
}

/** Too few lock voters are up, or too few of those from whom new ones have to copy, so that no lock can be granted. */
function locksFrozen(record: RingRecord, away: Away, view: GossipView): Finding[] {
  const { voters = [], before = [] } = record.locks ?? {}
  const old = muteOnLocks(view)
  // One that was removed keeps its seat until the locks have been copied.
  const isLost = (id: string): boolean =>
    memberOf(record, id) === undefined || away.down.has(id) || away.mute.has(id) || old.has(id)
  for (const those of [voters, before]) {
    const lost = those.filter(isLost)
    if (lost.length === 0 || those.length - lost.length >= majority(those.length)) continue
    const who =
      those === voters ? 'voters of the locks' : 'former voters, from whom the locks are copied,'
    const what =
      `no lock can be granted: ${lost.length} of ${those.length} ${who} are ` +
      `down or do not vote (${namesIn(record, lost)})`
    const steps = mending(record, { ...away, outdated: new Set([...away.outdated, ...old]) })
    return [{ code: 'locks.frozen', grave: true, what, ...advise(...steps) }]
  }
  return []
}

// ---- Clocks ----

function clockWrong({ clocks, members, self }: GossipView): Finding[] {
  const heard = members.filter(({ liveness, gone }) => liveness !== 'down' && gone === null)
  return clocks.map((clock) => {
    if (clock.refused) return clockRefused(clock)
    const isPair = heard.length <= 2 && clock.hostId !== self
    return isPair ? clocksDiffer(clock) : clockDiffers(clock)
  })
}

function clockRefused({ name, ahead }: ClockView): Finding {
  return {
    code: 'clock.refused',
    node: name,
    grave: true,
    what: `${name} is ignored by the others: it started with a clock ${spanOf(ahead)} ahead`,
    ...advise('Correct its clock: it then comes back by itself. Upgrade an older murmur first.'),
  }
}

function clockDiffers({ name, ahead }: ClockView): Finding {
  const where = ahead > 0 ? 'ahead of' : 'behind'
  return {
    code: 'clock.differs',
    node: name,
    grave: Math.abs(ahead) > HOUR,
    what: `the clock of ${name} is ${spanOf(ahead)} ${where} the others`,
    ...advise('Correct it, and check NTP. No restart is needed.'),
  }
}

/** An agent that hears only one other cannot tell which of the two clocks is wrong. */
function clocksDiffer(clock: ClockView): Finding {
  const { name, ahead } = clock
  const where = ahead > 0 ? 'ahead of' : 'behind'
  return {
    ...clockDiffers(clock),
    what: `the clock of ${name} is ${spanOf(ahead)} ${where} that of this agent`,
    ...advise(
      'Look at the clocks of both hosts: either may be wrong. Correct that one, and check NTP. No restart is needed.',
    ),
  }
}

/** A span of time in days, hours or minutes, whichever fits. */
function spanOf(millis: number): string {
  const span = Math.abs(millis)
  if (span >= 2 * DAY) return `${Math.round(span / DAY)} days`
  if (span >= 2 * HOUR) return `${Math.round(span / HOUR)} hours`
  const minutes = Math.round(span / MINUTE)
  return minutes === 1 ? '1 minute' : `${minutes} minutes`
}

// ---- One finding for one cause ----

/**
 * What follows from a finding about the same node. A failing disk, say, keeps its node from voting and from getting records
 * and rows: four findings would ask for four things, of which only one helps.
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
/** While nodes do not hear each other for their keys, no port is closed, and no step of an exchange may be taken. */
const KEYS: readonly string[] = ['encryption.partial', 'key.rotation', 'udp.blocked']

/** The findings that no other one explains, those about different keys first: such nodes seem down to each other. */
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
