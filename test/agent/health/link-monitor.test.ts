/** Links that pass UDP, but not TCP or not its large packets. */
import { expect, test } from '@jest/globals'
import { LinkMonitor, linkService } from '../../../src/agent/health/link-monitor.ts'
import { RpcError, type RpcErrorKind } from '../../../src/base/rpc.ts'
import type { Finding } from '../../../src/reports/finding.ts'
import { createTestIdentity } from '../../gossip/fixture.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'
import { createTestScope } from '../test-scope.ts'

const { name, hostId, address } = createTestIdentity(2)

function createMonitor(memberCount = 1) {
  const time = new VirtualTime()
  const clock = { ...time.clock(), after: time.after.bind(time) }
  const state = {
    members: Array.from({ length: memberCount }, (_, i) => createTestIdentity(i + 2)),
    error: undefined as RpcErrorKind | undefined,
    /** Larger requests and responses vanish. */
    maxBytes: { request: Infinity, response: Infinity },
    tcpDelay: 1,
    ackTimeout: 150,
    respondsOverUdp: true,
    finding: undefined as Finding | undefined,
    warnings: 0,
    connections: 0,
  }
  const monitor = new LinkMonitor({
    scope: createTestScope(clock),
    listMembers: () => state.members,
    getAckTimeout: () => state.ackTimeout,
    getRoute: (to) => to,
    respondsOverUdp: () => Promise.resolve(state.respondsOverUdp),
    callOverNewConnection: async (to, method, body, timeout) => {
      state.connections++
      if (state.error !== undefined) throw new RpcError(state.error, 'failed')
      const response = await linkService.answer(method, body, to)
      const { maxBytes, tcpDelay } = state
      const isLost = body.length > maxBytes.request || response.length > maxBytes.response
      await clock.sleep(isLost ? timeout : Math.min(tcpDelay, timeout))
      if (isLost || tcpDelay > timeout) throw new RpcError('timeout', 'no response')
      return response
    },
    findings: {
      report: (finding) => (state.finding = finding),
      clear: () => (state.finding = undefined),
    },
    warn: () => state.warnings++,
  })
  /** Runs while a connection to each member fails every second. */
  const runWithFailures = async (seconds: number): Promise<void> => {
    for (let i = 0; i < seconds; i++) {
      for (const member of state.members) monitor.reportFailure(member.address)
      await run(1)
    }
  }
  const run = async (seconds: number): Promise<void> => {
    let isDone = false
    time.after(1000 * seconds, () => (isDone = true))
    await time.until(() => isDone, Infinity)
  }
  return { state, monitor, run, runWithFailures }
}

test.each([
  ['refuses connections', { error: 'unreachable' }, 'refused'],
  [
    'drops requests above a jumbo frame',
    { maxBytes: { request: 9000, response: Infinity } },
    'silent',
  ],
  ['drops such responses', { maxBytes: { request: Infinity, response: 9000 } }, 'silent'],
] as const)(
  'a link that %s is reported after one failure, until it works',
  async (_, fault, connection) => {
    const { state, monitor, run } = createMonitor()
    const { error, maxBytes } = state
    Object.assign(state, fault)
    monitor.reportFailure(address)
    await run(25)
    expect(state.finding).toMatchObject({
      code: 'tcp.blocked',
      evidence: { links: [{ name, hostId, address, connection }] },
    })
    await run(60)
    Object.assign(state, { error, maxBytes })
    await run(15)
    const { connections } = state
    await run(3600)
    expect(state).toMatchObject({ finding: undefined, warnings: 1, connections })
  },
)

test.each([
  ['rejects the test', { error: 'refused' }],
  ['takes 8 s over TCP', { tcpDelay: 8000 }],
  [
    'takes 25 s over TCP, while the failure detector expects slow acks',
    { tcpDelay: 25_000, ackTimeout: 1000 },
  ],
] as const)('a member that %s is not reported', async (_, condition) => {
  const { state, runWithFailures } = createMonitor()
  Object.assign(state, condition)
  await runWithFailures(120)
  expect(state.connections).toBeGreaterThan(0)
  expect(state.warnings).toBe(0)
})

test('a member that is slow over UDP too gets no connection, and neither raises nor clears the finding', async () => {
  const { state, runWithFailures } = createMonitor()
  Object.assign(state, { error: 'timeout', respondsOverUdp: false })
  await runWithFailures(60)
  expect(state).toMatchObject({ connections: 0, warnings: 0 })
  state.respondsOverUdp = true
  await runWithFailures(30)
  state.respondsOverUdp = false
  await runWithFailures(30)
  expect(state).toMatchObject({ finding: { code: 'tcp.blocked' }, warnings: 1 })
})

test('a member that crashes and is marked down is not reported', async () => {
  const { state, run, runWithFailures } = createMonitor()
  state.error = 'unreachable'
  await runWithFailures(7)
  state.members = []
  await run(60)
  expect(state).toMatchObject({ finding: undefined, warnings: 0 })
})

test('1,000 members cost no connection without failures, and eight in three seconds with them', async () => {
  const { state, run, runWithFailures } = createMonitor(1000)
  await run(3600)
  expect(state.connections).toBe(0)
  state.error = 'unreachable'
  await runWithFailures(30)
  expect(state.connections).toBe(80)
})
