/** Which silent connections count as stalled. */
import { expect, test } from '@jest/globals'
import { StallWatch } from '../../../src/features/common/core/rpc/stall-watch.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'

/** Watches a connection with one pending call. */
function startWatch() {
  const time = new VirtualTime()
  const state = {
    /** How long a response to a ping takes. */
    pongDelay: Infinity,
    answersProbes: true,
    responseTimeout: 750,
    hasCalls: true,
    received: 0,
    pings: 0,
    probes: 0,
    reports: 0,
    stalledAt: [] as number[],
  }
  const links = {
    getResponseTimeout: () => state.responseTimeout,
    answersProbes: () => Promise.resolve(++state.probes > 0 && state.answersProbes),
    reportFailure: () => state.reports++,
  }
  const watch = new StallWatch(time.clock(), links, 'peer', {
    receivedCount: () => state.received,
    hasCalls: () => state.hasCalls,
    ping: () => {
      state.pings++
      time.after(state.pongDelay, () => state.received++)
    },
    onStalled: () => state.stalledAt.push(time.now),
  })
  watch.start()
  return { state, watch, runUntil: (end: number) => time.until(() => false, end) }
}

test.each([750, 5000])(
  'a dead connection stalls once, after two response timeouts of %i ms',
  async (timeout) => {
    const { state, watch, runUntil } = startWatch()
    state.responseTimeout = timeout
    await runUntil(60_000)
    watch.start()
    await runUntil(120_000)
    expect(state).toMatchObject({ stalledAt: [500 + 2 * timeout], reports: 1, pings: 1 })
  },
)

test('a dead connection stalls even if its calls time out first', async () => {
  const { state, runUntil } = startWatch()
  state.hasCalls = false
  await runUntil(60_000)
  expect(state.stalledAt).toHaveLength(1)
})

test('a call that takes a minute costs a ping per second at most, and nothing else', async () => {
  const { state, runUntil } = startWatch()
  state.pongDelay = 1
  await runUntil(60_000)
  expect(state).toMatchObject({ stalledAt: [], probes: 0 })
  expect(state.pings).toBeLessThanOrEqual(60)
})

test('a peer that is paused for a minute keeps its connection, and is probed ever less often', async () => {
  const { state, runUntil } = startWatch()
  Object.assign(state, { pongDelay: 60_000, answersProbes: false })
  await runUntil(60_000)
  expect(state.probes).toBeLessThanOrEqual(12)
  Object.assign(state, { pongDelay: 1, answersProbes: true })
  await runUntil(120_000)
  expect(state).toMatchObject({ stalledAt: [], reports: 0 })
})

test('a connection that died during a partition stalls once the peer answers probes again', async () => {
  const { state, runUntil } = startWatch()
  state.answersProbes = false
  await runUntil(20_000)
  state.answersProbes = true
  await runUntil(30_000)
  expect(state.stalledAt).toHaveLength(1)
})

test.each([true, false])(
  'the watch ends with the last call (the peer responds: %s)',
  async (responds) => {
    const { state, runUntil } = startWatch()
    Object.assign(state, {
      pongDelay: responds ? 1 : Infinity,
      answersProbes: responds,
      hasCalls: false,
    })
    await runUntil(3_600_000)
    expect(state.pings + state.probes).toBeLessThanOrEqual(2)
  },
)
