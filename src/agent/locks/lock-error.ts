/**
 * Why a lock is not to be had, or no longer held: for the program that asked, with the next step.
 * What an operator did wrong is an `OperatorError`; this is the ordinary course of things.
 */
import type { LockEvent } from '../../cluster/locks/lock-event.js'
import type { Holder } from '../../cluster/locks/lock.js'
import { hasFeature } from '../../cluster/record/features.js'
import { nameIn, type RingRecord } from '../../cluster/record/record.js'
import type { Finding } from '../../cluster/reports/finding.js'
import type { HostId } from '../../gossip/identity.js'
import { AdvisedError, type AdviceByCode } from '../advised-error.js'

/** Who has a lock, as people know it. */
export interface LockHolder {
  readonly hostId: HostId
  /** Of the node. */
  readonly name: string
  /** When it was granted, in epoch milliseconds by the clocks of most members. */
  readonly since: number
  /** What the caller said of itself. */
  readonly note: string
}

const TROUBLES = {
  'lock.held': [true, 'Wait for it, or ask again later.'],
  'lock.majority': [true, 'Wait until more of its voters are back: `murmur doctor` names them.'],
  'lock.ring': [
    false,
    'Run `murmur cluster found` once, or start the first agent of a cluster with --new.',
  ],
  'lock.level': [
    false,
    'Restart all agents with this release, then run `murmur config upgrade` once.',
  ],
  'lock.name': [false, 'Give a name of 1 to 255 bytes of printable text.'],
  'lock.full': [true, 'Release some, or ask another agent.'],
  'lock.lost': [true, 'End the work that needs the lock, then ask for the lock again.'],
  'lock.closed': [false, 'End the work that needs the lock.'],
} as const satisfies AdviceByCode<string>

/** Stable, for programs. */
export type LockTrouble = keyof typeof TROUBLES

/**
 * A lock that is not granted, or no longer held: the reason of a signal that aborted.
 *
 * @example
 *   try {
 *     await using lock = await agent.lock('doc:17', { wait: 2000 })
 *   } catch (error) {
 *     if (!(error instanceof LockError) || !error.waiting) throw error
 *     console.log(`${error.holder?.name} writes it, try again later`)
 *   }
 */
export class LockError extends AdvisedError<LockTrouble> {
  override readonly name = 'LockError'
  /** Who has the lock, where that is why it is not granted; null where it is not, or is not known. */
  readonly holder: LockHolder | null

  constructor(code: LockTrouble, message: string, holder: LockHolder | null = null, next?: string) {
    super(code, message, TROUBLES, undefined, next)
    this.holder = holder
  }
}

// ---- What the node says, in the words of its callers ----

/** What an agent knows of the ring that it is in, or should be in. */
export interface RingSight {
  /** The record that the node acts on. */
  record(): RingRecord | undefined
  /** Why this agent is not in the ring that others have; undefined: it is, or no agent that is up has one. */
  outside(): Pick<Finding, 'what' | 'next'> | undefined
  /** Why voters that are up grant nothing yet; undefined: none rests. */
  resting?(): Pick<Finding, 'what' | 'next'> | undefined
}

type Of<Kind extends LockEvent['kind']> = Extract<LockEvent, { readonly kind: Kind }>

/** Why a lock is not granted yet. */
export function obstacleOf(
  { name, why, value }: Pick<Of<'lock.waiting'>, 'name' | 'why' | 'value'>,
  ring: RingSight,
): LockError {
  if (why !== 'held') return unansweredOf(why, ring)
  const holder = value?.holder ? holderOf(value.holder, ring.record()) : null
  return new LockError('lock.held', `The lock ${name} is held${byWhom(holder)}.`, holder)
}

/** Why a question to the voters was not answered. */
export function unansweredOf(why: Of<'lock.unanswered'>['why'], ring: RingSight): LockError {
  return why === 'ring' ? withoutVoters(ring) : tooFew(ring)
}

/** Why a lock is no longer held. */
export function lossOf({ name, why }: Of<'lock.lost'>): LockError {
  const reason =
    why === 'anew'
      ? 'all locks were reset, because most of their voters were given up'
      : 'too few of its voters heard this agent in time'
  return new LockError('lock.lost', `The lock ${name} is lost: ${reason}.`)
}

/** The holder as people know it. */
export function holderOf(
  { session, since, note }: Holder,
  record: RingRecord | undefined,
): LockHolder {
  const hostId = session.host
  return { hostId, name: nameIn(record, hostId), since, note }
}

function byWhom(holder: LockHolder | null): string {
  if (holder === null) return ''
  return ` by ${holder.name}${holder.note === '' ? '' : ` (${holder.note})`}`
}

function tooFew(ring: RingSight): LockError {
  const resting = ring.resting?.()
  return resting === undefined
    ? new LockError('lock.majority', 'Too few voters of the locks answer.')
    : new LockError('lock.majority', `No lock yet: ${resting.what}.`, null, resting.next)
}

function withoutVoters(ring: RingSight): LockError {
  const record = ring.record()
  if (record === undefined) {
    const outside = ring.outside()
    return outside === undefined
      ? new LockError('lock.ring', 'This agent belongs to no ring, and only a ring has locks.')
      : new LockError('lock.ring', `No locks here yet: ${outside.what}.`, null, outside.next)
  }
  return hasFeature(record.features, 'locks')
    ? tooFew(ring)
    : new LockError('lock.level', 'The ring still works as an earlier release does, without locks.')
}
