/** Tests one agent's history on a real disk, without one, and on one that fails. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { utf8Length } from '../../../src/base/utf8.ts'
import { limitItems } from '../../../src/features/history/agent/answer-gaps.ts'
import { MIN_FREE_BYTES, RESERVE_SHARE } from '../../../src/features/history/agent/history-files.ts'
import { EPHEMERAL_CHARS, type LogFiles } from '../../../src/features/history/agent/history-log.ts'
import { CORRECTION_EVENT } from '../../../src/features/history/core/correction.ts'
import {
  formatEntry,
  parseEntry,
  splitLines,
  TOPICS,
} from '../../../src/features/history/core/entry.ts'
import { readGaps } from '../../../src/features/history/core/gaps.ts'
import { cutLines } from '../../../src/features/history/core/segments.ts'
import { createEntry, FaultyDisk, openLog as openRun, RESERVE_BYTES } from './faulty-disk.ts'

const STARTED_AT = 1000
const NOW = 9000
const SEGMENT_BYTES = 16_384
const EVERYTHING = { since: 0, until: Infinity, topics: TOPICS, subjects: [], mentions: [] }

let base = ''
let directory = ''
let disk: FaultyDisk
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-history-'))
  directory = join(base, 'history')
  disk = new FaultyDisk(directory, SEGMENT_BYTES)
})
afterEach(() => rmSync(base, { recursive: true }))

const openFiles = ({ hostId = 'self' } = {}) => disk.open(STARTED_AT, () => NOW, hostId)

function openLog(files: LogFiles | undefined, correction = 0) {
  const run = openRun(files, STARTED_AT, () => NOW, correction)
  async function read(millis = 0) {
    const excerpt = await run.read(EVERYTHING, Infinity, millis)
    const entries = splitLines(excerpt.text).flatMap((line) => parseEntry(line) ?? [])
    return { ...excerpt, entries, gaps: readGaps(excerpt) }
  }
  /** Lets the pending write start. A read then waits for it. */
  const flush = (millis = 100) => run.wait(millis).then(() => read())
  return { ...run, read, flush }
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

test.each([-3_600_000, -1500, 0, 3_600_000])(
  'the entries of 0.14.0 are shifted by the %i ms that the clock now lacks, and are uncertain',
  async (millis) => {
    const upgradedAt = 10_000_000
    const times = Array.from({ length: 400 }, (_, i) => upgradedAt - 400 + i)
    const old = openLog(openFiles())
    for (const time of times) {
      old.log.add('ring', createEntry(time - millis, 'ring.frozen'))
      if (time % 100 === 0) await old.flush()
    }
    await old.close()
    expect(readdirSync(directory)).toContain('ring.old')
    const { log, read, flush } = openLog(openFiles(), millis)
    for (const topic of TOPICS) log.add(topic, createEntry(upgradedAt, CORRECTION_EVENT))
    log.add('ring', createEntry(upgradedAt + 1, 'ring.thawed'))
    for (const { entries, clockSetAt } of [await read(), await flush()]) {
      expect(entries.map(({ time }) => time)).toEqual([...times, upgradedAt + 1])
      expect(clockSetAt).toBe(upgradedAt)
    }
  },
)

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
    const { entries, begins, gaps } = await read()
    expect(entries.filter(({ name }) => name === 'n2')).toHaveLength(1)
    // A flood about one member may fill two topics.
    expect(entries.map(formatEntry).join('').length).toBeLessThan(
      2 * (hasDisk ? 2 * SEGMENT_BYTES : EPHEMERAL_CHARS),
    )
    const from = Math.max(begins, ...gaps.map(({ to }) => to + 1))
    expect(entries.filter(({ time }) => time >= from)).toHaveLength(5000 - from + 1)
  },
)

test.each([true, false])(
  'a long stall outlasts a flood of short ones (disk: %s)',
  async (hasDisk) => {
    const { log, flush, read } = openLog(hasDisk ? openFiles() : undefined)
    for (let i = 1; i <= 3000; i++) {
      log.add('stalls', createEntry(2000 + i, 'node.stalled', 'n1', i === 400 ? 9000 : 300))
      if (i % 50 === 0) await flush()
    }
    const { entries, gaps } = await read()
    expect(entries.filter(({ millis }) => millis === 9000)).toHaveLength(1)
    expect(gaps).toMatchObject([{ reason: 'cut', topic: 'stalls', longestMs: 300 }])
  },
)

test('a nearly full disk gives a part of its reserve, which is renewed once there is space', async () => {
  const files = openFiles()
  const part = ' '.repeat((RESERVE_SHARE * RESERVE_BYTES) / 2)
  for (const freeBytes of [RESERVE_BYTES / 2, RESERVE_BYTES / 4]) {
    disk.freeBytes = freeBytes
    await files.append('ring', part)
    await files.append('ring', part)
    await expect(files.append('ring', ' ')).rejects.toThrow(Error)
    disk.freeBytes = 2 * RESERVE_BYTES
    await files.append('ring', ' ')
  }
})

test('the last bytes of a disk are left alone, and the entries stay in memory', async () => {
  disk.freeBytes = MIN_FREE_BYTES
  const { log, flush } = openLog(openFiles())
  log.add('members', createEntry(2000, 'member.down'))
  expect((await flush()).entries).toHaveLength(1)
  expect(readdirSync(base)).toEqual([])
})

test.each([
  { count: 4000, holes: 1 },
  { count: 10, holes: 0 },
])('a disk that works again gets $count entries, with $holes hole', async ({ count, holes }) => {
  const { log, flush } = openLog(openFiles())
  log.add('ring', createEntry(2000, 'ring.changed'))
  await flush()
  disk.freeBytes = 0
  for (let i = 1; i <= count; i++) log.add('ring', createEntry(2000 + i, 'ring.changed'))
  await flush()
  disk.freeBytes = Infinity
  await flush(60_000)
  const { entries, gaps } = await openLog(openFiles()).read()
  const next = entries.find(({ event, time }) => event === 'ring.changed' && time > 2000)
  const hole = { reason: 'lost', from: 2001, to: (next?.time ?? 0) - 1 }
  expect(gaps).toMatchObject(Array.from({ length: holes }, () => hole))
  expect(entries.at(-1)?.time).toBe(2000 + count)
})

test('a hung disk holds one operation, and neither a reader nor the stop for long', async () => {
  let operations = 0
  const hang = () => new Promise<never>(() => operations++)
  const files = { append: hang, read: hang, readUnwrittenMark: hang, setUnwrittenMark: hang }
  const { log, wait, read, close } = openLog(files)
  for (let i = 1; i <= 20; i++) {
    log.add('members', createEntry(2000 + i, 'member.down'))
    await wait(100)
    const { entries, gaps, begins, cutUntil } = await read(2000)
    expect(entries).toHaveLength(i)
    // 0.14.0 reads only the last two.
    expect({ gaps, begins, cutUntil }).toMatchObject({
      gaps: [{ reason: 'unread' }],
      begins: 0,
      cutUntil: NOW,
    })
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

test.each([
  { readMs: 1500, reasons: [] },
  { readMs: 2500, reasons: ['unread'] },
])(
  'a reader that can wait gives up only if a topic takes too long: $readMs ms',
  async ({ readMs, reasons }) => {
    const stored = { text: '', writtenAt: 0 }
    const { log, after, settle } = openLog({
      ...openFiles(),
      readUnwrittenMark: () => Promise.resolve(undefined),
      read: () =>
        new Promise((resolve) =>
          after(readMs, () => resolve({ old: stored, current: stored, begins: 0 })),
        ),
    })
    const excerpt = await settle(log.read(EVERYTHING, Infinity, 2000, 14_000), 14_000)
    expect(readGaps(excerpt).map(({ reason }) => reason)).toEqual(reasons)
  },
)

test('an excerpt of 0.14.0 has gaps of which only the ends are known', () => {
  const text = formatEntry(createEntry(5000, 'history.gap')).trimStart()
  expect(readGaps({ text, cutUntil: 3000 })).toMatchObject([
    { reason: 'lost', topic: null, from: 0, to: 5000 },
    { reason: 'cut', topic: null, from: 0, to: 3000 },
  ])
})

test('a limit is kept, spares the small topics, and drops nothing that outranks what it keeps', async () => {
  const lengths = fc.array(fc.array(fc.nat(50), { maxLength: 60, size: 'max' }), { maxLength: 7 })
  await fc.assert(
    fc.property(lengths, fc.nat(8000), (drawn, budget) => {
      const topics = TOPICS.map((topic, k) => {
        const entries = (drawn[k] ?? []).map((millis, i) => createEntry(i + 1, topic, 'né', millis))
        return { topic, entries, lines: entries.map((entry) => formatEntry(entry).trim()) }
      })
      const { kept, gaps } = cutLines(topics, budget)
      expect(utf8Length(kept.join('\n'))).toBeLessThanOrEqual(budget)
      for (const { topic, entries, lines } of topics) {
        const gap = gaps.find((it) => it.topic === topic)
        const key = topic === 'stalls' || topic === 'suspicions' ? 'millis' : 'time'
        const bound = (key === 'millis' ? gap?.longestMs : gap?.to) ?? -1
        if (utf8Length(lines.join('\n')) + 1 < budget / topics.length) expect(gap).toBeUndefined()
        for (const [i, entry] of entries.entries())
          if (entry[key] !== bound) expect(kept.includes(lines[i] ?? '')).toBe(entry[key] > bound)
      }
    }),
    { seed: 1 },
  )
})

test('an answer loses its shortest stalls first, and two floods share what remains', () => {
  const create = (event: string, lengths: number[]) => lengths.map((millis) => ({ event, millis }))
  const downs = create('member.down', [1])
  const all = [...downs, ...create('node.stalled', [9, 3, 8, 2]), ...create('up', [4, 3, 2, 1])]
  expect(limitItems(all, 5)).toEqual({
    items: [...downs, ...create('node.stalled', [9, 8]), ...create('up', [2, 1])],
    omittedKinds: [
      { event: 'node.stalled', count: 2, longestMs: 3 },
      { event: 'up', count: 2, longestMs: null },
    ],
  })
})
