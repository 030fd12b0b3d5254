/** Links that pass UDP but block TCP. */
import { expect, test } from '@jest/globals'
import { TcpLinkCheck } from '../../../src/agent/health/link-monitor.js'
import type { Finding } from '../../../src/reports/finding.js'
import { createTestIdentity } from '../../gossip/fixture.js'

function createCheck(memberCount: number) {
  const state = {
    members: Array.from({ length: memberCount }, (_, i) => createTestIdentity(i + 2)),
    blocked: new Set<string>(),
    slow: new Set<string>(),
    relayed: new Set<string>(),
    finding: undefined as Finding | undefined,
    warnings: 0,
    connections: 0,
  }
  const check = new TcpLinkCheck({
    listMembers: () => state.members,
    isReachable: ({ address }) => !state.relayed.has(address),
    getRoute: (address) => address,
    testConnection: (address) => {
      state.connections++
      return Promise.resolve(state.blocked.has(address) ? 'silent' : 'open')
    },
    respondsOverUdp: (address) => Promise.resolve(!state.slow.has(address)),
    findings: {
      report: (finding) => (state.finding = finding),
      clear: () => (state.finding = undefined),
    },
    warn: () => state.warnings++,
  })
  const run = async (rounds: number): Promise<void> => {
    for (let i = 0; i < rounds; i++) await check.runRound()
  }
  return { state, check, run }
}

test.each([2, 3, 4])('a blocked link to member %i is found without traffic', async (n) => {
  const { state, run } = createCheck(3)
  const { name, hostId, address } = createTestIdentity(n)
  state.blocked.add(address)
  await run(30)
  expect(state.finding).toMatchObject({
    code: 'tcp.blocked',
    evidence: { links: [{ name, hostId, address, connection: 'silent' }] },
  })
  expect(state.warnings).toBe(1)
  state.blocked.clear()
  await run(1)
  expect(state.finding).toBeUndefined()
})

test('a failed connection leads to a finding in four rounds, in a large cluster too', async () => {
  const { state, check, run } = createCheck(200)
  const { address } = createTestIdentity(150)
  state.blocked.add(address)
  check.handleFailedConnection(address)
  await run(3)
  expect(state.finding).toBeUndefined()
  await run(1)
  expect(state.finding?.code).toBe('tcp.blocked')
})

test('a member that is slow over UDP too neither raises nor clears the finding', async () => {
  const { state, run } = createCheck(1)
  const { address } = createTestIdentity(2)
  state.blocked.add(address)
  state.slow.add(address)
  await run(30)
  expect([state.finding, state.warnings]).toEqual([undefined, 0])
  state.slow.clear()
  await run(8)
  state.slow.add(address)
  await run(8)
  expect([state.finding?.code, state.warnings]).toEqual(['tcp.blocked', 1])
})

test('a member that crashes and is marked down is not reported', async () => {
  const { state, check, run } = createCheck(1)
  const { address } = createTestIdentity(2)
  state.blocked.add(address)
  check.handleFailedConnection(address)
  await run(3)
  state.members = []
  await run(10)
  expect([state.finding, state.warnings]).toEqual([undefined, 0])
})

test('a healthy cluster of any size costs one connection in four rounds', async () => {
  const { state, run } = createCheck(200)
  await run(40)
  expect(state.connections).toBe(10)
})

test('a member that only relays reach is not tested', async () => {
  const { state, check, run } = createCheck(1)
  const { address } = createTestIdentity(2)
  state.relayed.add(address)
  check.handleFailedConnection(address)
  await run(30)
  expect(state.connections).toBe(0)
})
