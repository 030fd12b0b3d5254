/**
 * Expires sessions that are no longer renewed. Every agent that serves Patroni watches all
 * sessions.
 *
 * If a session's renewal count stays the same for twice its TTL (as in Consul), the agent ends it
 * with an update that is conditional on that count. An agent that was paused or has a faulty clock
 * can therefore expire a session late, but cannot override a newer renewal.
 */
import type { Millis } from '../../../base/machine.ts'
import type { ServiceClock } from '../../../base/timers.ts'
import { MAX_CLOCK_DRIFT } from '../../../locks/timing.ts'
import type { ConsulDocument } from './document.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** All agents try to expire the same session, so a random delay reduces conflicts. */
const EXPIRY_JITTER_MS: Millis = 100
/** Delay before another attempt to expire a session, if too few voters responded. */
const EXPIRY_RETRY_MS: Millis = 3000

export interface ObservedSession {
  readonly renewals: number
  /** When this renewal count was first seen, in epoch milliseconds. */
  readonly lastRenewedAt: number
  /** On the monotonic clock. */
  readonly dueAt: Millis
}

export interface SessionWatchOptions {
  /** Runs on `clock`. The store works until it closes. */
  readonly scope: Scope
  readonly clock: ServiceClock
  /** Returns a number from 0 to 1. */
  readonly random: () => number
  /** Epoch milliseconds. */
  readonly wall: () => number
  /** Called with the name of a session that this agent has expired. */
  readonly onExpired: (name: string) => void
}

/** @param end ends a session unless it was renewed meanwhile, and returns whether it did */
export function watchSessions(
  { scope, clock, random, wall, onExpired }: SessionWatchOptions,
  end: (id: string, observed: ObservedSession) => Promise<boolean>,
) {
  let sessions: ConsulDocument['sessions'] = new Map()
  /** By session ID. Bounded by the sessions in the document. */
  const observed = new Map<string, ObservedSession>()
  const expiryTimer = scope.timer(() => expireDueSessions())

  const arm = (): void => {
    const due = Math.min(...[...observed.values()].map(({ dueAt }) => dueAt))
    if (due === Infinity) expiryTimer.cancel()
    else expiryTimer.restart(Math.max(1, due - clock.now()))
  }

  const expireDueSessions = async (): Promise<void> => {
    const now = clock.now()
    for (const [id, session] of observed) {
      if (session.dueAt > now) continue
      observed.set(id, { ...session, dueAt: now + EXPIRY_RETRY_MS })
      const name = sessions.get(id)?.name ?? id
      if (await end(id, session).catch(() => false)) onExpired(name)
    }
    arm()
  }

  return {
    /** Updates the timers from the sessions in the latest document. */
    update: (latest: ConsulDocument['sessions']): void => {
      sessions = latest
      for (const id of observed.keys()) if (!sessions.has(id)) observed.delete(id)
      for (const [id, session] of sessions) {
        if (observed.get(id)?.renewals === session.renewals) continue
        const dueAt =
          clock.now() + 2 * session.ttl * (1 + MAX_CLOCK_DRIFT) + random() * EXPIRY_JITTER_MS
        observed.set(id, { renewals: session.renewals, lastRenewedAt: wall(), dueAt })
      }
      arm()
    },
  }
}
