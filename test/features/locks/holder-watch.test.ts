/** Tests `holderTimeout` in virtual time, on a model of Linux's tables. The judge uses the real ones. */
import { expect, test } from '@jest/globals'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { parseSocketRows } from '../../../src/agent/net/proc-net.ts'
import { HolderWatch } from '../../../src/features/locks/agent/holder-watch.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'

const TIMEOUT_MS = 5000
const INITIAL_RTO_MS = 200
const MAX_RTO_MS = 120_000

/** What the kernel shows of a connection. Timer 1 is for retransmissions, and 4 for a zero window. */
interface Row {
  readonly timer: number
  readonly nextInMs: number
  readonly count: number
  readonly probes?: number
}

const HEALTHY: Row = { timer: 0, nextInMs: 0, count: 0 }

/** The row of a connection whose oldest data has been unacknowledged for this long. */
function backOff(elapsedMs: number, initialRtoMs = INITIAL_RTO_MS): Row {
  if (elapsedMs < 0) return HEALTHY
  for (let count = 0, dueAt = 0; ; count++) {
    dueAt += Math.min(initialRtoMs * 2 ** count, MAX_RTO_MS)
    if (dueAt > elapsedMs) return { timer: 1, nextInMs: dueAt - elapsedMs, count }
  }
}

const IPV4 = {
  hosts: ['10.0.0.1', '10.0.0.2'],
  table: 'tcp',
  words: ['0100000A', '0200000A'],
}
const IPV4_MAPPED = {
  hosts: ['::ffff:10.0.0.1', '::ffff:10.0.0.2'],
  table: 'tcp6',
  words: ['0000000000000000FFFF00000100000A', '0000000000000000FFFF00000200000A'],
}
const LINK_LOCAL = {
  hosts: ['fe80::1%eth0', 'fe80::2%eth0'],
  table: 'tcp6',
  words: ['000080FE000000000000000001000000', '000080FE000000000000000002000000'],
}

function formatRow(
  [local, remote]: readonly string[],
  { timer, nextInMs, count, probes = 0 }: Row,
): string {
  const hex = (value: number): string =>
    Math.floor(value).toString(16).toUpperCase().padStart(8, '0')
  const timers = `0${timer}:${hex(nextInMs / 10)} ${hex(count)}`
  return `   0: ${local}:1F2C ${remote}:C000 01 00000011:00000000 ${timers}     0        ${probes} 7 2 0 20\n`
}

/** @param getRow returns the connection's row at a time, if it has one, or throws like a failed read */
function watch(
  getRow: (now: number) => Row | undefined,
  { hosts, table, words } = IPV4,
  format = formatRow,
) {
  const time = new VirtualTime()
  const seen = { reads: 0, warnings: 0, timedOutAt: [] as number[] }
  const holders = new HolderWatch({
    scope: createTestScope({
      ...time.clock(),
      after: (delayMs, callback) => time.after(delayMs, callback),
    }),
    timeoutMs: TIMEOUT_MS,
    log: silentLog,
    warn: () => seen.warnings++,
    readTable: async (name, isWanted) => {
      seen.reads++
      const row = await Promise.resolve(time.now).then(getRow)
      // A dead connection with the same ports, between other hosts.
      const other = formatRow(words.toReversed(), backOff(time.now))
      const own = name === table && row !== undefined ? format(words, row) : ''
      return parseSocketRows(own + other, isWanted)
    },
  })
  const [localAddress, remoteAddress] = hosts
  const remoteFamily = table === 'tcp' ? 'IPv4' : 'IPv6'
  const socket = { localAddress, localPort: 7980, remoteAddress, remotePort: 49152, remoteFamily }
  const addStream = () => holders.watch(socket, () => seen.timedOutAt.push(time.now))
  const run = (untilMs: number) => time.until(() => false, untilMs).then(() => seen)
  return { stop: addStream(), addStream, run }
}

test.each([IPV4, IPV4_MAPPED, LINK_LOCAL])(
  'the stream of a dead host at $hosts.1 times out once, at most 2 s after the timeout',
  async (family) => {
    for (const rtoMs of [INITIAL_RTO_MS, 450, 1000])
      for (let diesAt = 1000; diesAt < 2000; diesAt += 130) {
        const { run } = watch((now) => backOff(now - diesAt, rtoMs), family)
        const { timedOutAt, warnings } = await run(30_000)
        expect([timedOutAt.length, warnings]).toEqual([1, 0])
        expect(timedOutAt[0]).toBeGreaterThanOrEqual(diesAt + rtoMs + TIMEOUT_MS)
        expect(timedOutAt[0]).toBeLessThanOrEqual(diesAt + TIMEOUT_MS + 2000)
      }
  },
)

test('a stream times out if the route to its host has vanished, so that the kernel only probes', async () => {
  const { run } = watch((now) => ({
    ...backOff(now),
    timer: 4,
    count: 0,
    probes: backOff(now).count,
  }))
  expect((await run(30_000)).timedOutAt).toEqual([1000 + TIMEOUT_MS])
})

test('no series of stalls that each end before half the timeout adds up to it', async () => {
  for (let periodMs = 250; periodMs <= TIMEOUT_MS / 2; periodMs += 30) {
    const { run } = watch((now) => backOff((now + 240) % periodMs))
    expect([periodMs, (await run(40_000)).timedOutAt]).toEqual([periodMs, []])
  }
})

test.each<[string, (now: number) => Row]>([
  ['probes it', (now) => ({ ...backOff(now), timer: 4 })],
  [
    'has lost one probe, and waits for the response to the next',
    (now) => ({
      timer: 4,
      nextInMs: 120_000 - (now % 120_000),
      count: 0,
      probes: now < 120_000 ? 1 : now < 121_000 ? 2 : 0,
    }),
  ],
  ['retransmits into it', (now) => ({ ...backOff(now), count: 0 })],
  [
    'had counted two retransmissions before it closed',
    (now) => ({ ...backOff(now - 700), count: Math.min(2, backOff(now - 700).count) }),
  ],
])('a zero window never times out if the kernel %s', async (_, getRow) => {
  expect((await watch(getRow).run(400_000)).timedOutAt).toEqual([])
})

test.each<[string, () => undefined]>([
  ['a missing row', () => undefined],
  [
    'a failed read',
    () => {
      throw new Error('EMFILE')
    },
  ],
])('%s never counts, and causes one warning if it lasts', async (_, fail) => {
  expect(await watch(fail).run(60_000)).toMatchObject({ timedOutAt: [], warnings: 1 })
  const once = watch((now) => (now === 4000 ? fail() : backOff(now)))
  expect(await once.run(60_000)).toMatchObject({ timedOutAt: [10_000], warnings: 0 })
})

test("gVisor's rows, which have no timers, cause the warning and end no stream", async () => {
  const padInode: typeof formatRow = (...row) => formatRow(...row).replace(' 7 ', '        7 ')
  const { run } = watch(() => HEALTHY, IPV4, padInode)
  expect(await run(60_000)).toMatchObject({ timedOutAt: [], warnings: 1 })
})

test('the table is read once a second, and only while a remote stream exists', async () => {
  const { stop, addStream, run } = watch(() => HEALTHY)
  const stopSecond = addStream()
  expect((await run(10_000)).reads).toBe(10)
  stop()
  expect((await run(20_000)).reads).toBe(20)
  stopSecond()
  expect((await run(60_000)).reads).toBe(20)
})

test.each(['127.0.0.1', '::1', '::ffff:127.0.0.1', undefined])(
  'a stream on loopback or a Unix socket (%s) is not watched',
  async (host) => {
    const { run } = watch(() => HEALTHY, { ...IPV4, hosts: host === undefined ? [] : [host, host] })
    expect(await run(10_000)).toMatchObject({ reads: 0, warnings: 0 })
  },
)

test('holderTimeout is on by default, can be switched off, and rejects a value that was meant as seconds', () => {
  expect(configurationOf({}).holderTimeout).toBe(10_000)
  expect(configurationOf({ holderTimeout: 0 }).holderTimeout).toBe(0)
  expect(configurationOf({ holderTimeout: 2000 }).holderTimeout).toBe(2000)
  expect(() => configurationOf({ holderTimeout: 5 })).toThrow(RangeError)
})
