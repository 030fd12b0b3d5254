/** Tests one agent's history on a real disk, without one, and on one that fails. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Scope } from '../../../src/agent/system/scope.ts'
import { utf8Length } from '../../../src/base/utf8.ts'
import { HistoryFiles } from '../../../src/features/history/agent/history-files.ts'
import { EPHEMERAL_CHARS, HistoryLog } from '../../../src/features/history/agent/history-log.ts'
import {
  formatEntry,
  parseEntry,
  splitLines,
  TOPICS,
} from '../../../src/features/history/core/entry.ts'
import { fitToBudget } from '../../../src/features/history/core/excerpt.ts'
import { VirtualTime } from '../../harness/virtual-time.ts'

const STARTED_AT = 1000
const NOW = 9000
const SEGMENT_BYTES = 16_384
const EVERYTHING = { since: 0, until: Infinity, topics: TOPICS, subjects: [], mentions: [] }

let base = ''
let directory = ''
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-history-'))
  directory = join(base, 'history')
})
afterEach(() => rmSync(base, { recursive: true }))

function createEntry(time: number, event: string, name = 'n1') {
  return { time, event, hostId: `id-${name}`, name, detail: '', millis: 0, mentions: [] }
}

function openFiles({ hostId = 'self', reserveBytes = 0 } = {}): HistoryFiles {
  const sizes = { reserveBytes, segmentBytes: SEGMENT_BYTES }
  const times = { startedAt: STARTED_AT, wall: () => NOW }
  return new HistoryFiles({ directory, hostId, ...times, ...sizes })
}

function openLog(files: Pick<HistoryFiles, 'append' | 'read'> | undefined) {
  const time = new VirtualTime()
  const after = time.after.bind(time)
  const scope = new Scope({ now: () => time.now, after }, (error) => expect(error).toBeUndefined())
  const describeGap = (until: number) => createEntry(until, 'history.gap')
  const log = new HistoryLog({ scope, after, files, startedAt: STARTED_AT, describeGap })
  /** Awaits a promise. Only the timers that are due within `millis` fire meanwhile. */
  async function settle<T>(promise: Promise<T>, millis = 0): Promise<T> {
    let isDone = false
    const end = time.now + millis
    const tracked = promise.finally(() => (isDone = true))
    while (!(await time.until(() => isDone, end)));
    return tracked
  }
  async function read(millis = 0) {
    const { text, ...rest } = await settle(log.read(EVERYTHING, Infinity, 2000), millis)
    return { ...rest, entries: splitLines(text).flatMap((line) => parseEntry(line) ?? []) }
  }
  /** Lets the pending write start. A read then waits for it. */
  const flush = (millis = 100) => time.until(() => false, time.now + millis).then(() => read())
  return { log, time, read, flush, close: (millis = 0) => settle(scope.close(), millis) }
}

test('entries outlast a crash, also after a torn or corrupt line, in private files', async () => {
  const first = openLog(openFiles())
  first.log.add('members', createEntry(2000, 'member.down'))
  await first.flush()
  appendFileSync(join(directory, 'members'), '\n\0\0\0\n[2500,{}]\n[2600,"member.u')
  const second = openLog(openFiles())
  second.log.add('members', createEntry(3000, 'member.up'))
  await second.close()
  const { entries, begins } = await openLog(openFiles()).read()
  expect(entries.map(({ time }) => time)).toEqual([2000, 3000])
  expect(begins).toBe(STARTED_AT)
  expect(statSync(join(directory, 'members')).mode & 0o077).toBe(0)
})

test("another host ID's history is neither told nor kept", async () => {
  const former = openLog(openFiles({ hostId: 'former' }))
  former.log.add('stalls', createEntry(2000, 'node.stalled'))
  await former.close()
  const present = openLog(openFiles())
  expect((await present.read()).entries).toEqual([])
  present.log.add('runs', createEntry(3000, 'agent.ready'))
  expect((await present.flush()).entries).toHaveLength(1)
})

test.each([
  { path: 'history', others: ['history'] },
  { path: 'history/orders.csv', others: ['history', 'history/orders.csv'] },
])("an application's $path in the data directory is left alone", async ({ path, others }) => {
  mkdirSync(join(base, path, '..'), { recursive: true })
  appendFileSync(join(base, path), 'orders')
  const { log, flush } = openLog(openFiles())
  log.add('runs', createEntry(2000, 'agent.ready'))
  expect((await flush()).entries).toHaveLength(1)
  expect(readdirSync(base, { recursive: true })).toEqual(others)
  expect(statSync(join(base, path)).isFile()).toBe(true)
})

test('a history that is deleted under a running agent begins anew, and says so', async () => {
  const { log, flush, read } = openLog(openFiles())
  log.add('members', createEntry(2000, 'member.down'))
  await flush()
  rmSync(directory, { recursive: true })
  expect(await read()).toMatchObject({ entries: [], begins: NOW })
  log.add('members', createEntry(NOW + 1, 'member.up'))
  await flush()
  const stored = await openLog(openFiles()).read()
  expect(stored).toMatchObject({ entries: [{ event: 'member.up' }], begins: NOW })
})

test.each([
  { topic: 'stalls', hasDisk: true },
  { topic: 'members', hasDisk: true },
  { topic: 'stalls', hasDisk: false },
  { topic: 'members', hasDisk: false },
] as const)(
  "a flood of $topic is bounded and named, and keeps another node's down (disk: $hasDisk)",
  async ({ topic, hasDisk }) => {
    const { log, flush, read } = openLog(hasDisk ? openFiles() : undefined)
    log.add('members', createEntry(2000, 'member.down', 'n2'))
    for (let i = 1; i <= 3000; i++) {
      log.add(topic, createEntry(2000 + i, 'flood'))
      if (i % 200 === 0) await flush()
    }
    const { entries, begins } = await read()
    expect(entries.filter(({ name }) => name === 'n2')).toHaveLength(1)
    // A flood about one member may fill two topics.
    expect(entries.map(formatEntry).join('').length).toBeLessThan(
      2 * (hasDisk ? 2 * SEGMENT_BYTES : EPHEMERAL_CHARS),
    )
    expect(entries.filter(({ time }) => time >= begins)).toHaveLength(5000 - begins + 1)
  },
)

test('a nearly full disk is left alone, and the entries stay in memory', async () => {
  const { log, flush } = openLog(openFiles({ reserveBytes: Number.MAX_SAFE_INTEGER }))
  log.add('members', createEntry(2000, 'member.down'))
  expect((await flush()).entries).toHaveLength(1)
  expect(readdirSync(base)).toEqual([])
})

test('once a failed disk works again, it gets the latest entries and a mark for the lost ones', async () => {
  const files = openFiles()
  let isBroken = true
  const { log, flush } = openLog({
    read: (topic) => files.read(topic),
    append: (...args) => (isBroken ? Promise.reject(new Error('EIO')) : files.append(...args)),
  })
  for (let i = 1; i <= 4000; i++) log.add('stalls', createEntry(2000 + i, 'node.stalled'))
  await flush()
  isBroken = false
  await flush(60_000)
  const [gap, next, ...rest] = (await openLog(openFiles()).read()).entries
  expect(gap).toMatchObject({ event: 'history.gap', time: (next?.time ?? 0) - 1 })
  expect(rest.at(-1)?.time).toBe(6000)
})

test('a hung disk holds one operation, and neither a reader nor the stop for long', async () => {
  let operations = 0
  const hang = () => new Promise<never>(() => operations++)
  const { log, time, read, close } = openLog({ append: hang, read: hang })
  for (let i = 1; i <= 20; i++) {
    log.add('members', createEntry(2000 + i, 'member.down'))
    await time.until(() => false, time.now + 100)
    expect((await read(2000)).entries).toHaveLength(i)
  }
  await close(500)
  expect(operations).toBe(1)
})

test.each([
  { millis: 5000, clockSetAt: 20_000 },
  { millis: -5000, clockSetAt: 25_000 },
])('a clock step of $millis ms casts doubt up to $clockSetAt', async ({ millis, clockSetAt }) => {
  const { log, read } = openLog(undefined)
  log.add('runs', { ...createEntry(20_000, 'clock.stepped'), millis })
  expect(await read()).toMatchObject({ clockSetAt })
})

test('an excerpt fits its budget, spares the small topics, and has all that follows its cut', async () => {
  const counts = fc.array(fc.nat(60), { maxLength: TOPICS.length })
  await fc.assert(
    fc.property(counts, fc.nat(8000), (sizes, budget) => {
      const topics = sizes.map((length, topic) =>
        Array.from({ length }, (_, i) => formatEntry(createEntry(i + 1, `${topic}`, 'né')).trim()),
      )
      const { text, cutUntil } = fitToBudget(topics, budget)
      const kept = new Set(splitLines(text))
      expect(utf8Length(text)).toBeLessThanOrEqual(budget)
      for (const lines of topics) {
        const isSmall = utf8Length(lines.join('\n')) + 1 < budget / topics.length
        const needed = isSmall ? lines : lines.slice(cutUntil ?? 0)
        expect(needed.filter((line) => !kept.has(line))).toEqual([])
      }
    }),
    { seed: 1 },
  )
})

test('two floods share the budget of an excerpt', () => {
  const floods = ['a', 'b'].map((line) => Array.from({ length: 100 }, () => line))
  expect(splitLines(fitToBudget(floods, 8).text).sort()).toEqual(['a', 'a', 'b', 'b'])
})
