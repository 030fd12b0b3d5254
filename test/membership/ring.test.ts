/** Tests `Membership.ring` on real sockets. `ring-model.medium.test.ts` checks its answers. */
import { expect, test } from '@jest/globals'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { MemberRingOptions, MemberRingView } from '../../src/entry/gossip.ts'
import { hashRing } from '../../src/entry/ring.ts'
import { until } from '../harness/until.ts'
import { listNames, setUpMembershipFixture } from './fixture.ts'

const KEYS = Array.from({ length: 200 }, (_, i) => `user:${i}`)
const WITH_URL: MemberRingOptions = { filter: ({ metadata }) => 'url' in metadata }

const startMember = setUpMembershipFixture()

function listOwners(ring: MemberRingView): string[] {
  return ring
    .owners('key', Infinity)
    .map(({ name }) => name)
    .sort()
}

test("a lone member's ring follows its own metadata at once, with one event and no update", async () => {
  const { membership } = await startMember('a')
  const ring = membership.ring(WITH_URL)
  const events: unknown[] = []
  membership.on('update', () => events.push('update'))
  ring.on('change', ({ previous }) => events.push(listOwners(previous)))
  expect(ring.owner('key')).toBeUndefined()
  for (const url of ['first', 'second']) {
    membership.setMetadata({ url })
    expect(ring.owner('key')?.metadata).toEqual({ url })
  }
  await nextTurn()
  membership.setMetadata({ url: 'third' })
  await nextTurn()
  expect(events).toEqual([[]])
})

test('a ring equals hashRing of the addresses, also in the listeners of member events', async () => {
  const a = await startMember('a')
  const ring = a.membership.ring()
  const differences: number[] = []
  for (const event of ['join', 'leave', 'failure'] as const)
    a.membership.on(event, () => {
      const plain = hashRing(a.membership.members().map(({ address }) => address))
      differences.push(
        KEYS.filter((key) => ring.owner(key)?.address !== plain.ownerOfKey(key)?.id).length,
      )
    })
  const b = await startMember('b', { seeds: [a.address] })
  const c = await startMember('c', { seeds: [a.address] })
  await until(() => [a, b, c].every((each) => listNames(each).length === 3))
  expect(c.membership.ring().hash).toBe(ring.hash)
  await b.membership.leave()
  c.membership.stop()
  await until(() => a.events.includes('leave b') && a.events.includes('failure c'))
  expect(differences.length).toBeGreaterThanOrEqual(4)
  expect(new Set(differences)).toEqual(new Set([0]))
})

test('a stop empties the ring without an event, even for an earlier change', async () => {
  const { membership } = await startMember('a')
  const ring = membership.ring(WITH_URL)
  let events = 0
  ring.on('change', () => events++)
  membership.setMetadata({ url: 'a' })
  expect(listOwners(ring)).toEqual(['a'])
  const unfiltered = membership.ring().on('change', () => events++)
  membership.stop()
  await nextTurn()
  expect([ring.owner('key'), unfiltered.owners('key', 3), events]).toEqual([undefined, [], 0])
})

test('the membership updates a ring only while it has a listener', async () => {
  const { membership } = await startMember('a')
  let calls = 0
  const ring = membership.ring({
    weight: ({ metadata }) => ++calls && Number(metadata['weight'] ?? 1),
  })
  const countCallsAtWeight = async (weight: string): Promise<number> => {
    calls = 0
    membership.setMetadata({ weight })
    await nextTurn()
    return calls
  }
  expect(await countCallsAtWeight('2')).toBe(0)
  ring.on('change', () => undefined).removeAllListeners()
  expect(await countCallsAtWeight('3')).toBe(0)
  const changed = once(ring, 'change')
  expect(await countCallsAtWeight('4')).toBe(1)
  await changed
  expect(await countCallsAtWeight('5')).toBe(0)
})

test("a peer's bad metadata causes one warning for each cause, in all rings together", async () => {
  const a = await startMember('a', { metadata: { weight: '1' } })
  const b = await startMember('b', { seeds: [a.address] })
  const options: MemberRingOptions = {
    weight: ({ metadata }) => Number(JSON.parse(metadata['weight'] ?? '')),
  }
  for (const weight of ['{', '[', '-1', '0']) {
    b.membership.setMetadata({ weight })
    await until(() => a.membership.members()[1]?.metadata['weight'] === weight)
    expect(listOwners(a.membership.ring(options))).toEqual(['a'])
  }
  await nextTurn()
  expect(a.warningCodes).toEqual(['ring.callback-failed', 'ring.weight-invalid'])
})

test.each([{ wieght: () => 1 }, { weight: 2 }, null])(
  'the options %p are rejected',
  async (options) => {
    const { membership } = await startMember('a')
    expect(() => membership.ring(options as MemberRingOptions)).toThrow(
      expect.objectContaining({ code: 'options.invalid' }),
    )
  },
)
