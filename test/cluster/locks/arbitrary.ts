/** fast-check generators for every message of the lock protocol. */
import fc from 'fast-check'
import type { LockMessage, LockBody } from '../../../src/cluster/locks/lock-message.js'
import type { Holder, LockValue, SessionId } from '../../../src/cluster/locks/lock.js'
import { hostId } from '../arbitrary.js'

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
  fc.record({ kind: fc.constant('prepare' as const), name, ballot: count, insists: flag }),
  fc.record({ kind: fc.constant('accept' as const), name, ballot: count, value }),
  fc.record({ kind: fc.constant('wait' as const), name, token: count, session }),
  fc.record({ kind: fc.constant('leave' as const), name }),
)
const state = { name, ballot: count, promised: flag, top: count, at: count, value, closed: flag }
const reply = fc.oneof(
  fc.record({ kind: fc.constant('promise' as const), ...state }),
  fc.record({ kind: fc.constant('accepted' as const), name, ballot: count, wanted: flag }),
  fc.record({ kind: fc.constant('nack' as const), name, ballot: count, top: count }),
)

/** One generator per message kind. The type makes a missing kind a compile error. */
const bodies: Readonly<Record<LockBody['kind'], fc.Arbitrary<LockBody>>> = {
  renew: fc.record({ kind: fc.constant('renew'), session, sent: time }),
  renewed: fc.record({
    ...{ kind: fc.constant('renewed'), session, sent: time },
    wanted: fc.array(fc.record({ name, token: count })),
  }),
  end: fc.record({ kind: fc.constant('end'), session }),
  asks: fc.record({ kind: fc.constant('asks'), life: count, asks: fc.array(request) }),
  answers: fc.record({ kind: fc.constant('answers'), life: count, answers: fc.array(reply) }),
  silent: fc.record({ kind: fc.constant('silent'), session, close: flag }),
  silence: fc.record({ kind: fc.constant('silence'), session, close: flag, left: count }),
  free: fc.record({
    ...{ kind: fc.constant('free'), names: fc.array(fc.record({ name, place: count })) },
  }),
  newer: fc.constant({ kind: 'newer' }),
  copy: fc.record({ kind: fc.constant('copy'), after: name }),
  copied: fc.record({
    ...{ kind: fc.constant('copied'), after: name, votes: flag, floor: count, more: flag },
    registers: fc.array(fc.record({ name, promised: count, at: count, value })),
  }),
  list: fc.record({
    ...{ kind: fc.constant('list'), query: count, after: name, prefix: name, most: count },
  }),
  listed: fc.record({
    ...{ kind: fc.constant('listed'), query: count, more: flag },
    locks: fc.array(fc.record({ name, token: count, holder, waiting: count })),
  }),
  look: fc.record({ kind: fc.constant('look'), query: count, name }),
  looked: fc.record({ kind: fc.constant('looked'), query: count, sight: voterReport }),
  read: fc.record({
    ...{ kind: fc.constant('read'), life: count, query: count, name, seen: count, waits: flag },
  }),
  text: fc.record({
    ...{ kind: fc.constant('text'), life: count, query: count, at: count },
    value: fc.option<LockValue>(value),
  }),
}

const head = fc.record({ sender: hostId, cluster: count, since: count, writes: count })

export const lockMessage: fc.Arbitrary<LockMessage> = fc.record({
  head,
  body: fc.oneof(...Object.values(bodies)),
})
