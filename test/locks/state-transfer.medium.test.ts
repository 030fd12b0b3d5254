/** Tests the transfer of lock registers from the previous voters to a new voter. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { encodeLockMessage } from '../../src/locks/lock-message.ts'
import { LockOutbox } from '../../src/locks/lock-outbox.ts'
import { MAX_IDLE_REGISTERS } from '../../src/locks/lock-registers.ts'
import { EMPTY_LOCK_STATE, type RestoredLocks } from '../../src/locks/stored-locks.ts'
import { LockAcceptor } from '../../src/locks/acceptor.ts'
import { hostIdFor } from '../cluster/fixture.ts'
import { LockCluster, LEASE_TTL_MS } from './lock-cluster.ts'

const LOCK_COUNT = 12_000
const A = hostIdFor('n1')
const B = hostIdFor('n2')
const C = hostIdFor('n3')
const D = hostIdFor('n4')

function createStateWithLocks(): RestoredLocks {
  const session = { host: A, generation: 5, number: 1, ttl: 10_000 }
  const value = { token: 5, holder: { session, since: 1, note: '' } }
  const held = Array.from({ length: LOCK_COUNT }, (_, i) => {
    return { name: `lock ${String(i).padStart(6, '0')}`, promised: 5, acceptedBallot: 5, value }
  })
  const status = {
    configurationEpoch: 1,
    resets: 0,
    ceiling: 2 ** 20,
    writeCount: 9,
    hasCompleteState: true,
    hasStaleDisk: false,
  }
  return { status, registers: held, revokedSessions: [] }
}

test.each([20, 100, 700])(
  'state transfer sends each page once if a disk write takes %i ms',
  (writeMs) => {
    const members = { time: (now: number) => now, hasEphemeralMembers: () => false }
    const voters = new Map(
      [A, B, C, D].map((self) => {
        const outbox = new LockOutbox()
        const restored = self === D ? EMPTY_LOCK_STATE : createStateWithLocks()
        return [
          self,
          {
            outbox,
            voter: new LockAcceptor(
              { self, members, restored, isNew: self === D, lostRingLeaseMs: 0 },
              outbox,
              0,
              0,
            ),
          },
        ]
      }),
    )
    const newVoter = assertDefined(voters.get(D), 'the new voter').voter
    const tasks: { readonly at: number; readonly act: () => void }[] = []
    let now = 0
    const schedule = (delayMs: number, act: () => void): void =>
      void tasks.push({ at: now + delayMs, act })
    const sentPages: string[] = []
    const step = (self: string): void => {
      const { outbox, voter } = assertDefined(voters.get(self), self)
      voter.tick(now)
      const { envelopes, effects } = outbox.drain()
      const tickets = effects.flatMap((each) => (each.kind === 'persist' ? [each.ticket] : []))
      if (tickets.length > 0)
        schedule(writeMs, () => {
          for (const ticket of tickets) voter.handleWriteResult(ticket, true, now)
          step(self)
        })
      for (const { to, body } of envelopes) {
        if (body.kind === 'registerPage') sentPages.push(`${self} after ${body.after}`)
        const head = { sender: self, cluster: 0, configurationEpoch: 2, writeCount: 0 }
        schedule(1, () => {
          voters.get(to)?.voter.handleMessage({ head, body }, 'stream', now)
          step(to)
        })
      }
    }
    const configuration = {
      since: 2,
      voters: [D],
      before: [A, B, C],
      began: 1,
      resets: 0,
    }
    for (const [self, { voter }] of voters) {
      voter.reconfigure(configuration, 0)
      step(self)
    }
    while (!newVoter.isVoting) {
      tasks.sort((a, b) => a.at - b.at)
      if (newVoter.wakeAt < (tasks[0]?.at ?? Infinity)) {
        now = Math.max(now, newVoter.wakeAt)
        step(D)
      } else {
        const next = assertDefined(tasks.shift(), 'a scheduled task')
        now = next.at
        next.act()
      }
    }
    expect(sentPages.length).toBeGreaterThan(0)
    expect(new Set(sentPages).size).toBe(sentPages.length)
  },
)

test('fencing tokens keep rising if a voter evicted a free lock and then copies it from a voter that missed its grants', () => {
  const cluster = new LockCluster(5, 3)
  const { world } = cluster
  const { network } = world
  const first = cluster.acquire('n4', 'doc')
  cluster.waitForGrant(first)
  world.run(100)
  network.passes = (from, to) => from.name !== 'n3' && to.name !== 'n3'
  cluster.release('n4', first)
  let token = 0
  for (let i = 0; i < 20; i++) {
    const claim = cluster.acquire('n4', 'doc')
    token = cluster.waitForGrant(claim).token
    cluster.release('n4', claim)
  }
  world.run(100)
  // Request enough other locks to evict this one from the memory of n1.
  const { hostId: sender, address } = cluster.host('n4')
  const requests = Array.from({ length: MAX_IDLE_REGISTERS }, (_, i) => {
    return { kind: 'prepare', name: `other ${i}`, ballot: token + 3, force: false } as const
  })
  const head = { sender, cluster: 0, configurationEpoch: 1, writeCount: 0 }
  const bytes = assertDefined(
    encodeLockMessage({ head, body: { kind: 'requests', generation: 0, requests } }),
    'a message',
  )
  world.inject(cluster.host('n1').address, address, bytes, 'stream')
  world.run(100)
  world.crash(cluster.host('n4'))
  world.crash(cluster.host('n2'))
  network.passes = () => true
  world.configurations.reconfigure(world.getHostIds(['n1']))
  world.broadcastRecord()
  world.run(1000)
  expect(
    cluster.waitForGrant(cluster.acquire('n5', 'doc'), 2 * LEASE_TTL_MS).token,
  ).toBeGreaterThan(token)
})
