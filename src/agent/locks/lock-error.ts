/**
 * Why a lock is not to be had, or no longer held: for the program that asked, with the next step.
 * What an operator did wrong is an `OperatorError`; this is the ordinary course of things.
 */
import { command, msg, setting, type MessageText } from '../../base/message.js'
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
  'lock.held': [true, 'Wait for the lock, or try again later.'],
  'lock.majority': [
    true,
    msg`Wait until a majority of the lock voters is reachable. ${command('doctor')} shows which are
      down.`,
  ],
  'lock.ring': [
    false,
    msg`Run ${command('cluster bootstrap')} once, or start the first agent of the cluster with
      ${setting('new')}.`,
  ],
  'lock.level': [
    false,
    msg`Upgrade all agents to this version, then run ${command('config upgrade')} once.`,
  ],
  'lock.name': [false, 'Use a name of 1 to 255 bytes of printable text.'],
  'lock.full': [true, 'Release some locks, or use another agent.'],
  'lock.lost': [true, 'Stop the work that needs the lock, then acquire the lock again.'],
  'lock.closed': [false, 'Stop the work that needs the lock.'],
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

  constructor(
    code: LockTrouble,
    message: MessageText,
    holder: LockHolder | null = null,
    next?: MessageText,
  ) {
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
      ? 'the lock state was reset, or this agent stopped or rejoined as a new node'
      : 'this agent could not renew its lease with a majority of the lock voters in time'
  return new LockError('lock.lost', `The lock ${name} was lost: ${reason}.`)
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
    ? new LockError('lock.majority', 'No majority of the lock voters is responding.')
    : new LockError(
        'lock.majority',
        msg`Locks are not available yet: ${resting.what}.`,
        null,
        resting.next,
      )
}

function withoutVoters(ring: RingSight): LockError {
  const record = ring.record()
  if (record === undefined) {
    const outside = ring.outside()
    return outside === undefined
      ? new LockError('lock.ring', 'Locks need a ring, and this agent has not joined one.')
      : new LockError(
          'lock.ring',
          msg`Locks are not available on this agent yet: ${outside.what}.`,
          null,
          outside.next,
        )
  }
  if (hasFeature(record.features, 'locks')) return tooFew(ring)
  const message = `The cluster is at feature level ${record.features}, which does not support locks.`
  return new LockError('lock.level', message)
}
