/**
 * Checks the files and the survey against the list of what was recorded, on slow, full and corrupt
 * disks: an answer has every entry of its range, or says where it may lack some, and why.
 */
import { expect, test } from '@jest/globals'
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { utf8Length } from '../../../src/base/utf8.ts'
import { decodeBytes, encodeToBytes } from '../../../src/base/wire/codec.ts'
import { AnswerGaps } from '../../../src/features/history/agent/answer-gaps.ts'
import { MAX_EXCERPT_BYTES, readResponse } from '../../../src/features/history/agent/messages.ts'
import { parseEntry, splitLines, TOPICS } from '../../../src/features/history/core/entry.ts'
import type { RecordedEntry, Topic } from '../../../src/features/history/core/entry.ts'
import { createEntry, FaultyDisk, openLog, READ_TIMEOUT_MS } from './faulty-disk.ts'

const SEEDS = 3
const STEPS = 30
const EVENTS = [
  { topic: 'stalls', event: 'node.stalled', hasLength: true },
  { topic: 'suspicions', event: 'member.refuted', hasLength: true },
  { topic: 'ring', event: 'ring.changed', hasLength: false },
  { topic: 'findings', event: 'finding.started', hasLength: false },
] as const
const START = 1_000_000
const SMALL_SEGMENT_BYTES = 4096

type Fault = 'slow' | 'full' | 'unreadable' | 'corrupt' | 'flood' | 'budget' | 'ephemeral'
type Answer = ReturnType<AnswerGaps['toJson']>

class Model {
  /** Those that the answers gave for absent entries. */
  readonly reasons = new Set<string>()
  private readonly recorded: (RecordedEntry & { readonly topic: Topic })[] = []
  private readonly random: Random
  private readonly faults: readonly Fault[]
  private readonly directory: string
  private readonly disk: FaultyDisk
  private now = START
  private run: ReturnType<typeof openLog>

  constructor(seed: number, faults: readonly Fault[], directory: string) {
    this.random = Random.from(seed)
    this.faults = faults
    this.directory = directory
    this.disk = new FaultyDisk(directory, faults.includes('flood') ? SMALL_SEGMENT_BYTES : 2 ** 20)
    this.run = this.start()
  }

  async step(): Promise<void> {
    const { disk, random } = this
    this.record()
    if (this.draws('full')) disk.freeBytes = disk.freeBytes === 0 ? Infinity : 0
    disk.unreadableTopic = this.draws('unreadable') ? random.pick(EVENTS).topic : undefined
    if (this.draws('slow')) disk.delay = Promise.withResolvers()
    await this.run.wait(random.pick([0, 100, 60_000]))
    await this.checkAnswer()
    disk.delay?.resolve()
    disk.delay = undefined
    await this.run.read({ ...this.createFilter(0, 0), topics: [] }, 0)
    if (this.draws('corrupt')) this.corrupt()
    if (random.int(7) > 0) return
    await this.run.close()
    this.run = this.start()
  }

  private draws(fault: Fault): boolean {
    return this.faults.includes(fault) && this.random.int(4) === 0
  }

  private start() {
    const startedAt = (this.now += this.recorded.length)
    const wall = (): number => this.now
    const files = this.faults.includes('ephemeral') ? undefined : this.disk.open(startedAt, wall)
    return openLog(files, startedAt, wall)
  }

  private record(): void {
    const { random } = this
    const { topic, event, hasLength } = random.pick(EVENTS)
    const count = this.draws('flood') ? random.pick([60, 60, 60, 2500]) : 1 + random.int(5)
    for (let i = 0; i < count; i++) {
      this.now += 1 + random.int(1000)
      const length = hasLength ? 1 + random.int(9000) : 0
      const entry = createEntry(this.now, event, random.pick(['n1', 'né']), length)
      this.recorded.push({ ...entry, topic })
      this.run.log.add(topic, entry)
    }
  }

  /** A block of zeros, as after a power failure. */
  private corrupt(): void {
    const { random } = this
    const path = join(this.directory, random.pick(EVENTS).topic + random.pick(['', '.old']))
    if (!existsSync(path)) return
    const bytes = readFileSync(path)
    const start = random.int(bytes.length)
    writeFileSync(path, bytes.fill(0, start, Math.min(bytes.length, start + 1 + random.int(500))))
  }

  private createFilter(since: number, until: number, subjects: string[] = []) {
    return { since, until, topics: TOPICS, subjects, mentions: [] }
  }

  private async checkAnswer(): Promise<void> {
    const { random, disk, now } = this
    const since = random.pick([START, START + random.int(now - START)])
    const until = random.pick([now, since + random.int(now - since)])
    const subjects = random.pick([[], [], ['né']])
    const maxBytes = this.draws('budget') ? 2000 + random.int(2000) : MAX_EXCERPT_BYTES
    const filter = this.createFilter(since, until, subjects)
    const excerpt = await this.run.read(filter, maxBytes, disk.delay ? READ_TIMEOUT_MS : 0)
    const bytes = encodeToBytes(readResponse, { ...excerpt, now }, 2 * MAX_EXCERPT_BYTES)
    const reply = assertDefined(decodeBytes(readResponse, bytes), 'a reply')
    const gaps = new AnswerGaps(filter)
    gaps.add({ name: 'n1', hostId: 'self' }, reply, 0)
    const answer = gaps.toJson([], [])
    const listed = splitLines(reply.text)
      .flatMap((line) => parseEntry(line) ?? [])
      .filter(({ event }) => event !== 'history.gap')
    const times = new Set(listed.map(({ time }) => time))
    const wanted = this.recorded.filter(
      ({ time, name }) => time >= since && time <= until && subjects.every((it) => it === name),
    )
    expect(utf8Length(reply.text)).toBeLessThanOrEqual(maxBytes)
    expect(wanted.filter(({ time }) => times.has(time))).toHaveLength(listed.length)
    const absent = wanted.filter(({ time }) => !times.has(time))
    const reasons = absent.map((entry) => findReason(answer, entry))
    expect(absent.find((_, i) => reasons[i] === undefined)).toBeUndefined()
    if (absent.length > 0 || this.faults.length === 0)
      expect(answer.complete).toBe(absent.length === 0)
    if (!disk.delay && !disk.unreadableTopic) expect(answer.missing).toEqual([])
    for (const reason of new Set(reasons)) this.reasons.add(reason ?? '')
  }
}

function findReason(answer: Answer, entry: RecordedEntry & { readonly topic: Topic }) {
  const { time, topic, millis } = entry
  const isCut = answer.cut.some(
    ({ time: end, kinds = [] }) =>
      time <= Date.parse(end) &&
      kinds.some(({ kind, longestMs }) => kind === topic && millis <= (longestMs ?? 0)),
  )
  if (answer.late.some((late) => time < Date.parse(late.time))) return 'late'
  if (answer.holes.some(({ from, to }) => time >= Date.parse(from) && time <= Date.parse(to)))
    return 'hole'
  if (isCut) return 'cut'
  return answer.missing.length > 0 ? 'unread' : undefined
}

test.each<{ faults: Fault[]; reasons: string[] }>([
  { faults: [], reasons: [] },
  { faults: ['slow', 'unreadable'], reasons: ['unread'] },
  { faults: ['full'], reasons: ['hole'] },
  { faults: ['corrupt'], reasons: ['hole'] },
  { faults: ['budget'], reasons: ['cut'] },
  { faults: ['flood', 'ephemeral'], reasons: ['cut', 'late'] },
  {
    faults: ['slow', 'unreadable', 'full', 'corrupt', 'budget', 'flood'],
    reasons: ['cut', 'hole', 'late', 'unread'],
  },
])('with the faults $faults, entries are absent only as $reasons', async ({ faults, reasons }) => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= SEEDS; seed++) {
    using base = mkdtempDisposableSync(join(tmpdir(), 'murmur-history-'))
    const model = new Model(seed, faults, join(base.path, 'history'))
    for (let step = 0; step < STEPS; step++) await model.step()
    for (const reason of model.reasons) seen.add(reason)
  }
  // A disk that is full from the start gets no files, so the next run begins the history.
  if (faults.join() === 'full') seen.delete('late')
  expect([...seen].sort()).toEqual(reasons)
})
