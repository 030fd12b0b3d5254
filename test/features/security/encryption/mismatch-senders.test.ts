import { expect, test } from '@jest/globals'
import { MismatchSenders } from '../../../../src/features/security/encryption/mismatch-senders.ts'
import { createGossipView, createMember, fourNodeRing } from '../../../cluster/views.ts'

const self = createMember('n1')
const host = createMember('n9', { role: 'application-host', liveness: 'down' })
const MINUTE_MS = 60_000

test("an address is a host's for as long as it keeps sending, though gossip forgets the host", () => {
  const senders = new MismatchSenders()
  const identify = (minutes: number, view = createGossipView(self)) =>
    senders.identify(host.address, view, fourNodeRing.record, minutes * MINUTE_MS)
  expect(identify(0, createGossipView(self, host))).toBe('application-host')
  expect([4, 8, 12].map((minutes) => identify(minutes))).toEqual(Array(3).fill('application-host'))
  expect(identify(30)).not.toBe('application-host')
})

test("an address that is also a member's counts as the member's", () => {
  const member = createMember('n2')
  const view = createGossipView(self, { ...host, address: member.address })
  expect(new MismatchSenders().identify(member.address, view, fourNodeRing.record, 0)).toBe(
    'member',
  )
})

test("a seed's address counts as a member's, and so does that of an agent outside the ring", () => {
  const standby = createMember('n8')
  const identify = (view: Parameters<MismatchSenders['identify']>[1]) =>
    new MismatchSenders().identify(standby.address, view, fourNodeRing.record, 0)
  const seeds = [{ address: standby.address, state: 'trying', tries: 1 } as const]
  expect(identify(createGossipView(self))).toBeUndefined()
  expect(identify(createGossipView(self, standby))).toBe('member')
  expect(identify({ members: [self], seeds })).toBe('member')
})
