/** fast-check generators for every message of the lock protocol. */
import * as fc from 'fast-check'
import type { LockMessage, LockBody } from '../../src/locks/lock-message.ts'
import type { Holder, LockValue, SessionId } from '../../src/locks/lock.ts'
import { hostId } from '../cluster/arbitrary.ts'

const count = fc.nat(1_000_000_000)
const flag = fc.boolean()
const name = fc.string({ minLength: 1, maxLength: 12 })
/** Times have microsecond precision on the wire. */
const time = count.map((micros) => micros / 1000)

const session: fc.Arbitrary<SessionId> = fc.record({
  ...{ host: hostId, generation: count, number: count, ttl: count },
})
const holder: fc.Arbitrary<Holder> = fc.record({
  ...{ session, since: count, note: fc.string({ maxLength: 9 }) },
})
const change = fc.record({ host: hostId, generation: count, number: count })
const kept = fc.record({ text: fc.string({ unit: 'grapheme' }), changes: fc.array(change) })
export const value: fc.Arbitrary<LockValue> = fc.oneof(
  fc.record({ token: count, holder: fc.option(holder) }),
  fc.record({ token: count, holder: fc.constant(null), kept }),
)
const voterReport = fc.record({
  ...{ voter: hostId, value, silence: fc.option(count), waiting: fc.array(hostId) },
})

const request = fc.oneof(
  fc.record({ kind: fc.constant('prepare' as const), name, ballot: count, force: flag }),
  fc.record({ kind: fc.constant('accept' as const), name, ballot: count, value }),
  fc.record({ kind: fc.constant('wait' as const), name, token: count, session }),
  fc.record({ kind: fc.constant('leave' as const), name }),
)
const state = {
  name,
  ballot: count,
  promised: flag,
  highestPromised: count,
  acceptedBallot: count,
  value,
  isHolderRevoked: flag,
}
const reply = fc.oneof(
  fc.record({ kind: fc.constant('promise' as const), ...state }),
  fc.record({ kind: fc.constant('accepted' as const), name, ballot: count, hasWaiters: flag }),
  fc.record({ kind: fc.constant('nack' as const), name, ballot: count, highestPromised: count }),
)

/** One generator per message kind. The type makes a missing kind a compile error. */
const bodies: Readonly<Record<LockBody['kind'], fc.Arbitrary<LockBody>>> = {
  renew: fc.record({ kind: fc.constant('renew'), session, sentAt: time }),
  renewed: fc.record({
    ...{ kind: fc.constant('renewed'), session, sentAt: time },
    wantedGrants: fc.array(fc.record({ name, token: count })),
  }),
  end: fc.record({ kind: fc.constant('end'), session }),
  requests: fc.record({
    kind: fc.constant('requests'),
    generation: count,
    requests: fc.array(request),
  }),
  replies: fc.record({ kind: fc.constant('replies'), generation: count, replies: fc.array(reply) }),
  holderQuery: fc.record({ kind: fc.constant('holderQuery'), name, token: count, session }),
  holderStatus: fc.record({ kind: fc.constant('holderStatus'), name, token: count, isHeld: flag }),
  leaseQuery: fc.record({ kind: fc.constant('leaseQuery'), session, revoke: flag }),
  leaseStatus: fc.record({
    kind: fc.constant('leaseStatus'),
    session,
    revoke: flag,
    remainingMs: count,
  }),
  free: fc.record({
    ...{ kind: fc.constant('free'), locks: fc.array(fc.record({ name, position: count })) },
  }),
  newerConfiguration: fc.constant({ kind: 'newerConfiguration' }),
  fetchRegisters: fc.record({ kind: fc.constant('fetchRegisters'), after: name }),
  registerPage: fc.record({
    ...{
      kind: fc.constant('registerPage'),
      after: name,
      isVoting: flag,
      minPromised: count,
      hasMore: flag,
    },
    registers: fc.array(fc.record({ name, promised: count, acceptedBallot: count, value })),
  }),
  list: fc.record({
    ...{ kind: fc.constant('list'), query: count, after: name, prefix: name, limit: count },
  }),
  listed: fc.record({
    ...{ kind: fc.constant('listed'), query: count, hasMore: flag },
    locks: fc.array(fc.record({ name, token: count, holder, waiting: count })),
  }),
  inspect: fc.record({ kind: fc.constant('inspect'), query: count, name }),
  inspected: fc.record({ kind: fc.constant('inspected'), query: count, report: voterReport }),
  read: fc.record({
    ...{
      kind: fc.constant('read'),
      generation: count,
      query: count,
      name,
      knownToken: count,
      longPoll: flag,
    },
  }),
  readResult: fc.record({
    ...{ kind: fc.constant('readResult'), generation: count, query: count, acceptedBallot: count },
    value: fc.option<LockValue>(value),
  }),
}

const head = fc.record({
  sender: hostId,
  cluster: count,
  configurationEpoch: count,
  writeCount: count,
})

export const lockMessage: fc.Arbitrary<LockMessage> = fc.record({
  head,
  body: fc.oneof(...Object.values(bodies)),
})
