/** An acceptor's replies to the queries of operators. `lock-queries.ts` combines them. */
import type { Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { ListedLock } from './lock-event.ts'
import type { LockBodyByKind } from './lock-message.ts'
import type { LockRegisters } from './lock-registers.ts'
import type { LockValue } from './lock.ts'
import { FIRST_LOCK_NAME, HIGHEST_BALLOT_NAME } from './lock.ts'
import type { SessionTable } from './session-table.ts'
import { MAX_SESSION_TTL_MS } from './timing.ts'
import type { WaitQueues } from './wait-queues.ts'

interface InspectedState {
  readonly registers: LockRegisters
  readonly sessions: SessionTable
  readonly waiters: WaitQueues
}

/** Returns one page of the held locks, sorted by name. */
export function listHeldLocks(
  state: InspectedState,
  { query, after, prefix, limit }: LockBodyByKind<'list'>,
  now: Millis,
): LockBodyByKind<'listed'> {
  const { registers, sessions } = state
  const start = after < FIRST_LOCK_NAME ? FIRST_LOCK_NAME : after
  // A holder whose lease has expired has lost its locks, even if no other agent has requested
  // them since.
  const hasLiveHolder = ({ holder }: LockValue): boolean =>
    holder !== null && sessions.remainingMs(holder.session, now) > 0
  const names = registers.listNames(start, prefix, limit, hasLiveHolder)
  const locks = names.flatMap((name): ListedLock[] => {
    const { token, holder } = registers.get(name).value
    const waiting = listLiveWaiters(state, name, now).length
    return holder === null ? [] : [{ name, token, holder, waiting }]
  })
  return { kind: 'listed', query, locks, hasMore: names.length === limit }
}

export function inspectLock(
  state: InspectedState,
  voter: HostId,
  { query, name }: LockBodyByKind<'inspect'>,
  now: Millis,
): LockBodyByKind<'inspected'> {
  const { registers, sessions } = state
  const { value } =
    name === HIGHEST_BALLOT_NAME
      ? { value: { token: registers.highest, holder: null } }
      : registers.get(name)
  const silence = value.holder && sessions.timeSinceRenewal(value.holder.session, now)
  const waiting = listLiveWaiters(state, name, now)
  return { kind: 'inspected', query, report: { voter, value, silence, waiting } }
}

/**
 * A waiter repeats its request within each TTL of the holder, so one that has not done so for two
 * TTLs is gone.
 */
function listLiveWaiters(
  { registers, waiters }: InspectedState,
  name: string,
  now: Millis,
): readonly HostId[] {
  const ttl = registers.get(name).value.holder?.session.ttl ?? MAX_SESSION_TTL_MS
  return waiters.listHostsSince(name, now - 2 * ttl)
}
