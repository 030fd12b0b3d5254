/**
 * What a node is told is written down and can be told again: whole, cut off, rotated, damaged, and
 * by a build that decides otherwise.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { deflateSync } from 'node:zlib'
import { numbersOf, RecordingFiles } from '../../../src/agent/recording/files.js'
import { isNodeCommand } from '../../../src/agent/recording/node-command.js'
import { Recording } from '../../../src/agent/recording/recording.js'
import { Replayer, type Replay, type Until } from '../../../simulations/replay/replayer.js'
import { headBytes, SNAPSHOT_BYTES } from '../../../src/agent/recording/segment.js'
import { openRecorder } from '../../../src/agent/recording/recorder.js'
import { release } from '../../../src/agent/system/release.js'
import { silentLog, type Log } from '../../../src/agent/events/log.js'
import { Bug, known } from '../../../src/base/assert.js'
import { network } from '../../../src/ring/replication.js'
import type { NodeCommand } from '../../../src/cluster/node.js'
import { snapshotOf } from '../../../src/cluster/node-snapshot.js'
import { until } from '../../until.js'
import { RecordedPair } from './recorded-pair.js'

const END: Until = { kind: 'end' }

let folder = ''
let path = ''

beforeEach(() => {
  // Those of the recorder; what waits for the disk waits for it.
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  folder = mkdtempSync(join(tmpdir(), 'murmur-recording-'))
  path = join(folder, 'n1.rec')
})

afterEach(() => {
  jest.useRealTimers()
  rmSync(folder, { recursive: true })
})

/** The recorder works by timers of its own; they get their turn here. */
async function recorded(segmentBytes = Infinity, keep = 100, seconds = 30): Promise<RecordedPair> {
  const files = await RecordingFiles.open(path, keep, () => undefined)
  const pair = new RecordedPair(files, segmentBytes)
  for (let second = 0; second < seconds; second++) {
    if (second === 5) {
      const value = new Uint8Array(700).fill(second)
      pair.command(1, { kind: 'publish', key: 'k', value })
      pair.command(0, { kind: 'publish', key: 'mine', value: null })
    }
    if (second === 12) pair.silence()
    pair.run(1000)
    if (segmentBytes < Infinity) await jest.advanceTimersByTimeAsync(1000)
  }
  return pair
}

function replayOf(bytes: Uint8Array, until = END): { replay: Replay; replayer: Replayer } {
  const replayer = new Replayer(Recording.open(bytes, 'n1.rec', release()))
  return { replayer, replay: replayer.run(until) }
}

describe('a recording', () => {
  test('replays to the same effects, the same hash and the same state', async () => {
    const pair = await recorded()
    await pair.recorder.close()
    const { replay, replayer } = replayOf(readFileSync(path))
    expect(pair.told.map((event) => event.kind)).toContain('member.down')
    expect(pair.recorder.steps).toBeGreaterThan(100)
    expect(replay.steps).toBe(pair.recorder.steps)
    expect(replay.traceHash).toBe(pair.recorder.traceHash)
    expect(replay.stop).toEqual({
      kind: 'end',
      end: { kind: 'whole', hash: pair.recorder.traceHash },
    })
    expect(snapshotOf(replayer.node)).toEqual(snapshotOf(pair.node))
  })

  test('cut off anywhere replays to the last whole step', async () => {
    const pair = await recorded()
    await pair.recorder.close()
    const bytes = readFileSync(path)
    const whole = replayOf(bytes).replay.steps
    const begun = bytes.length - pair.recorder.steps * 10
    for (let length = bytes.length - 1; length > begun; length -= 37) {
      const { replay } = replayOf(bytes.subarray(0, length))
      expect(replay.stop).toEqual({ kind: 'end', end: { kind: 'cut' } })
      expect(replay.steps).toBeLessThanOrEqual(whole)
      expect(replay.steps).toBeGreaterThan(0)
    }
    const zeros = Buffer.concat([bytes.subarray(0, -900), Buffer.alloc(4096)])
    expect(replayOf(zeros).replay.stop).toEqual({ kind: 'end', end: { kind: 'cut' } })
  })

  test('is written by the end of the process too', async () => {
    const pair = await recorded()
    process.emit('exit', 0)
    expect(replayOf(readFileSync(path)).replay.steps).toBe(pair.recorder.steps)
    await pair.recorder.close()
  })

  test('stops at a time and at an event, with the state of that moment', async () => {
    const pair = await recorded()
    await pair.recorder.close()
    const bytes = readFileSync(path)
    const down = replayOf(bytes, { kind: 'event', event: 'member.down' })
    expect(down.replay.stop).toEqual({ kind: 'event' })
    const seen = (replayer: Replayer, now: number): unknown =>
      replayer.node.view(now).members.map(({ name, liveness }) => `${name} ${liveness}`)
    expect(seen(down.replayer, down.replay.now)).toEqual(['n1 up', 'n2 down'])
    const wall = down.replayer.wall(down.replay.now)
    const before = replayOf(bytes, { kind: 'time', wall: wall - 1 })
    expect(before.replay.stop).toEqual({ kind: 'time' })
    expect(seen(before.replayer, before.replay.now)).toEqual(['n1 up', 'n2 suspect'])
  })

  test('goes on in segments, each of which replays by itself to where the next begins', async () => {
    const pair = await recorded(1, 3, 300)
    await pair.recorder.close()
    const numbers = [...Array(50).keys()].filter((n) => existsSync(`${path}.${n}`))
    expect(numbers).toHaveLength(2)
    const paths = [...numbers.map((n) => `${path}.${n}`), path]
    const segments = paths.map((one) => {
      const recording = Recording.open(readFileSync(one), one, release())
      const start = snapshotOf(recording.node)
      const replay = new Replayer(recording).run(END)
      return { head: recording.head, start, end: snapshotOf(recording.node), replay }
    })
    expect(segments.map(({ head }) => head.number)).toEqual(
      [0, 1, 2].map((n) => n + known(numbers[0], 'a number')),
    )
    for (const [i, { replay, end, head }] of segments.entries()) {
      const next = segments[i + 1]
      expect(replay.stop).toMatchObject({ end: { kind: 'whole', hash: replay.traceHash } })
      if (next === undefined) expect(replay.traceHash).toBe(pair.recorder.traceHash)
      else {
        expect([next.head.steps, next.start]).toEqual([head.steps + replay.steps, end])
        // The snapshot alone is larger than a segment was to be: it is not written again for each few steps.
        expect(replay.steps).toBeGreaterThan(100)
      }
    }
  })

  test('keeps up with an agent that takes many steps in each turn of the event loop', async () => {
    const { recorder, now } = await recorded(1, 100, 1)
    const before = recorder.steps
    for (let turn = 0; turn < 150; turn++) {
      for (let step = 0; step < 40; step++) recorder.wake(now)
      jest.advanceTimersToNextTimer()
    }
    expect(recorder.steps - before).toBe(150 * 40)
    await recorder.close()
    expect(await numbersOf(path)).not.toEqual([])
  })

  test('has a fact as it was published, though the program writes the next into the same bytes', async () => {
    const pair = await recorded(Infinity, 100, 1)
    const value = Buffer.alloc(1)
    for (const next of [1, 2])
      pair.command(0, { kind: 'publish', key: 'k', value: value.fill(next) })
    await pair.recorder.close()
    expect(replayOf(readFileSync(path)).replay.stop).toMatchObject({ end: { kind: 'whole' } })
  })

  test('of a former run is kept as one more segment', async () => {
    await (await recorded()).recorder.close()
    const former = readFileSync(path)
    await (await recorded()).recorder.close()
    expect(readFileSync(`${path}.1`)).toEqual(former)
    expect(Recording.open(readFileSync(path), path, release()).head.number).toBe(2)
  })
})

describe('a step that differs from its record', () => {
  test('is the first that is told, with what was expected and what was found', async () => {
    const pair = await recorded()
    await pair.recorder.close()
    const recording = Recording.open(readFileSync(path), path, release())
    // As if this build decided otherwise: the node has got a word in between.
    recording.node.command(
      { kind: 'publish', key: 'x', value: new Uint8Array(1) },
      recording.head.now,
    )
    const { stop, steps } = new Replayer(recording).run(END)
    if (stop.kind !== 'difference') throw new Error(stop.kind)
    const { number, expected, outcome } = stop.difference
    expect(number).toBe(steps + 1)
    expect(number).toBeLessThan(10)
    expect(outcome).not.toEqual(expected)
    expect([expected.kind, outcome.kind]).toEqual(['effects', 'effects'])
  })
})

describe('a file that cannot be replayed', () => {
  const refused = (bytes: Uint8Array, version = release()): string => {
    try {
      Recording.open(bytes, 'n1.rec', version)
    } catch (error) {
      return error instanceof Error ? error.message : ''
    }
    return 'taken'
  }

  test('is told apart: empty, foreign, cut in its head, damaged, of another version', async () => {
    await (await recorded()).recorder.close()
    const bytes = readFileSync(path)
    const changed = (place: number): Buffer => {
      const copy = Buffer.from(bytes)
      copy[place] = (copy[place] ?? 0) ^ 0xff
      return copy
    }
    expect(refused(new Uint8Array(0))).toBe('n1.rec is empty.')
    expect(refused(Buffer.from('{ "a": 1 }'))).toBe('n1.rec is not an agent recording.')
    expect(refused(bytes.subarray(0, 10))).toBe('n1.rec is truncated before its first step.')
    expect(refused(bytes.subarray(0, 17))).toBe('n1.rec is truncated before its first step.')
    expect(refused(bytes.subarray(0, 300))).toBe('n1.rec is truncated before its first step.')
    expect(refused(changed(300))).toMatch(/^n1\.rec is corrupt/)
    expect(refused(bytes, '9.9.9')).toContain(`was recorded by ${release()}, but this is 9.9.9`)
    const format = changed(17)
    format[17] = 2
    expect(refused(format)).toContain('format 2')
    const inside = replayOf(changed(bytes.length - 3000)).replay
    expect(inside.stop).toEqual({ kind: 'end', end: { kind: 'damaged' } })
    expect(inside.steps).toBeGreaterThan(50)
  })

  test('is not taken for one that a crash cut off, where a length or its end is damaged', async () => {
    await (await recorded(Infinity, 100, 1)).recorder.close()
    const bytes = readFileSync(path)
    const recording = Recording.open(bytes, 'n1.rec', release())
    const first = recording.next()
    if (first.kind !== 'step') throw new Error(first.kind)
    for (const place of [bytes.indexOf(first.bytes) - 1, bytes.length - 4]) {
      const changed = Buffer.from(bytes).fill(0xff, place, place + 4)
      expect(replayOf(changed).replay.stop).toEqual({ kind: 'end', end: { kind: 'damaged' } })
    }
  })

  test('is refused before a short one takes much memory', () => {
    const head = { release: release(), hostId: 'x', name: 'n1', number: 1, steps: 0 }
    const packed = deflateSync(new Uint8Array(SNAPSHOT_BYTES + 1))
    const bytes = headBytes({ ...head, wall: 1, now: 1, hash: new Uint8Array(32) }, packed)
    expect(bytes.length).toBeLessThan(20_000)
    expect(refused(bytes)).toMatch(/^n1\.rec .*16 MiB/)
  })
})

describe('files that cannot be written', () => {
  test('refuse the start, where they are no recording or no folder is there', async () => {
    writeFileSync(path, 'a letter')
    await expect(RecordingFiles.open(path, 1, () => undefined)).rejects.toMatchObject({
      code: 'record.taken',
    })
    expect(readFileSync(path, 'utf8')).toBe('a letter')
    const nowhere = join(folder, 'no', 'n1.rec')
    await expect(RecordingFiles.open(nowhere, 1, () => undefined)).rejects.toMatchObject({
      code: 'record.failed',
    })
  })

  const full = existsSync('/dev/full') ? test : test.skip

  full('end the recording with one warning, and the node goes on', async () => {
    const warnings: string[] = []
    const files = await RecordingFiles.open(path, 1, (why) => pair.recorder.stop(why))
    rmSync(path)
    symlinkSync('/dev/full', path)
    const pair: RecordedPair = new RecordedPair(files, Infinity, (why) => warnings.push(why))
    for (let second = 0; second < 5; second++) {
      pair.run(1000)
      await jest.advanceTimersByTimeAsync(1000)
      await until(() => warnings.length > 0, 'a warning')
    }
    expect(warnings).toEqual([expect.stringContaining('no space left')])
    expect(pair.node.view(pair.now).members).toHaveLength(2)
    expect(pair.told.map((event) => event.kind)).toContain('member.up')
    await pair.recorder.close()
  })
})

test('every command of a node can be recorded', () => {
  const commands = {
    start: { kind: 'start' },
    leave: { kind: 'leave' },
    drain: { kind: 'drain' },
    rejoin: { kind: 'rejoin' },
    seeds: { kind: 'seeds', addresses: ['10.0.0.1:7946'] },
    publish: { kind: 'publish', key: 'k', value: new Uint8Array(1) },
    ban: { kind: 'ban', hostId: 'x', as: 'removed' },
    found: { kind: 'found' },
    clock: { kind: 'clock', wall: 1_800_000_000_000 },
    intend: {
      kind: 'intend',
      wish: { kind: 'create', name: 'shop', replication: network({ dc1: 3 }) },
    },
    withdraw: { kind: 'withdraw', id: 'x' },
    copied: { kind: 'copied', move: 'x' },
    served: { kind: 'served', epoch: 7 },
    behind: { kind: 'behind', epoch: 7, by: 'x' },
    'lock.acquire': { kind: 'lock.acquire', claims: [{ claim: 1, name: 'nightly', note: 'n1' }] },
    'lock.release': { kind: 'lock.release', claims: [1] },
    'lock.list': { kind: 'lock.list', query: 1, after: '', prefix: '', most: 10 },
    'lock.look': { kind: 'lock.look', query: 2, name: 'nightly' },
    'lock.read': { kind: 'lock.read', query: 3, name: 'x', seen: 0, waits: true },
    'lock.write': { kind: 'lock.write', query: 4, name: 'x', after: 0, text: '{}' },
    'lock.end': { kind: 'lock.end' },
  } satisfies Record<NodeCommand['kind'], NodeCommand>
  for (const command of Object.values(commands)) expect(isNodeCommand(command)).toBe(true)
  expect(isNodeCommand({ kind: 'publish', key: 1, value: null })).toBe(false)
  expect(isNodeCommand(undefined)).toBe(false)
})

test('a state that is too large to be recorded is no reason not to start', async () => {
  const { node } = await recorded(Infinity, 100, 1)
  Object.assign(node, { history: new Uint8Array(SNAPSHOT_BYTES) })
  const said: string[] = []
  const log = { say: (_: string, text: string) => void said.push(text) } as unknown as Log
  const self = { node, hostId: 'a', name: 'n1' }
  const recorder = await openRecorder({
    path: join(folder, 'x.rec'),
    size: 1e6,
    keep: 4,
    self,
    log,
  })
  expect(said).toEqual([expect.stringMatching(/^Stopped recording .*16 MiB/)])
  expect(recorder?.wake(1e6)).toEqual(expect.any(Array))
  await recorder?.close()
})

describe('what no snapshot takes ends the recording, and not the agent', () => {
  class Unknown {
    readonly field = 1
  }
  test.each<[string, (pair: RecordedPair) => unknown]>([
    ['in the node', ({ node }) => Object.assign(node, { more: new Unknown() })],
    [
      'in a command',
      (pair) =>
        pair.command(0, Object.assign({ kind: 'rejoin' } as const, { more: new Unknown() })),
    ],
  ])('%s', async (_, spoil) => {
    const said: string[] = []
    const files = await RecordingFiles.open(path, 4, () => undefined)
    const pair = new RecordedPair(files, 1, (why) => said.push(why))
    spoil(pair)
    for (let i = 0; i < 100 && said.length === 0; i++) {
      pair.run(10_000)
      jest.advanceTimersByTime(1000)
    }
    await pair.recorder.close()
    expect(said).toEqual([expect.stringContaining('Unknown')])
    expect(
      new Replayer(Recording.open(readFileSync(path), path, release())).run(END).stop.kind,
    ).toBe('end')
  })

  test('also at its start', async () => {
    const { node, recorder } = await recorded(Infinity, 100, 1)
    await recorder.close()
    Object.assign(node, { more: new Unknown() })
    const said: string[] = []
    const log = { say: (_: string, text: string) => void said.push(text) } as unknown as Log
    const self = { node, hostId: 'a', name: 'n1' }
    await (await openRecorder({ path, size: 1e6, keep: 4, self, log }))?.close()
    expect(said).toEqual([expect.stringMatching(/^Stopped recording .*Unknown/)])
  })
})

test.each([new TypeError('of no assertion'), new Bug('long '.repeat(300))])(
  'a step that ended the agent replays the same: %#',
  async (error) => {
    const fail = (): never => {
      throw error
    }
    const pair = await recorded(Infinity, 100, 1)
    jest.spyOn(pair.node, 'stored').mockImplementation(fail)
    expect(() => pair.recorder.stored(9999, true, pair.now)).toThrow(error)
    await pair.recorder.close()
    const recording = Recording.open(readFileSync(path), path, release())
    const stored = recording.node.stored.bind(recording.node)
    recording.node.stored = (ticket, ...rest) =>
      ticket === 9999 ? fail() : stored(ticket, ...rest)
    expect(new Replayer(recording).run(END).stop).toMatchObject({ end: { kind: 'whole' } })
  },
)

test('a copy that is named after its day is no segment', async () => {
  const copy = `${path}.20261223`
  writeFileSync(copy, 'of an incident')
  for (const number of [5, 6, 7, 8]) writeFileSync(`${path}.${number}`, '')
  const files = await RecordingFiles.open(path, 4, () => undefined)
  await files.close()
  expect([files.first, readFileSync(copy, 'utf8')]).toEqual([9, 'of an incident'])
  expect(await numbersOf(path)).toEqual([6, 7, 8])
})

test('files of others that are named like segments stay as they are', async () => {
  for (const number of [1, 2, 3]) writeFileSync(`${path}.${number}`, 'a letter', { mode: 0o400 })
  const files = await RecordingFiles.open(path, 1, () => undefined)
  await files.close()
  expect([files.first, await numbersOf(path)]).toEqual([4, [1, 2, 3]])
  expect(statSync(`${path}.3`).mode & 0o777).toBe(0o400)
})

test('zeros that a loss of power left hold up no start, unless something follows them', async () => {
  writeFileSync(path, Buffer.alloc(8192))
  await (await RecordingFiles.open(path, 4, () => undefined)).close()
  writeFileSync(path, Buffer.concat([Buffer.alloc(1024 * 1024), Buffer.from('a disk')]))
  await expect(RecordingFiles.open(path, 4, () => undefined)).rejects.toMatchObject({
    code: 'record.taken',
  })
})

test('a link stays, and the segments are where it leads', async () => {
  const link = join(folder, 'link')
  symlinkSync(path, link)
  for (let runs = 0; runs < 2; runs++) {
    await (await RecordingFiles.open(link, 4, () => undefined)).close()
    writeFileSync(link, 'murmur recording\n')
  }
  expect([await numbersOf(link), await numbersOf(path)]).toEqual([[], [1]])
})

test('a pipe or a device, such as /dev/null, is left alone, with a warning', async () => {
  execFileSync('mkfifo', ['-m', '666', path])
  const said: string[] = []
  const log: Log = { ...silentLog, say: (_, text) => void said.push(text) }
  const files = await RecordingFiles.open(join(folder, 'other'), 1, () => undefined)
  const { node, recorder } = new RecordedPair(files, Infinity)
  await recorder.close()
  const self = { node, hostId: 'a', name: 'n1' }
  expect(await openRecorder({ path, size: 1, keep: 1, self, log })).toBeUndefined()
  expect(said).toEqual([expect.stringContaining('not a regular file')])
  expect(statSync(path).mode & 0o777).toBe(0o666)
})

test('a process that ends while the next segment begins keeps the former one', async () => {
  const files = await RecordingFiles.open(path, 4, () => undefined)
  const head = { ...{ release: '1', hostId: 'a', name: 'n1', steps: 0, wall: 0, now: 0 } }
  const hash = new Uint8Array(32)
  files.segment({ ...head, number: 1, hash }, new Uint8Array(9))
  files.append(Buffer.from('steps of the first'))
  files.segment({ ...head, number: 2, hash }, new Uint8Array(9))
  const isThere = (): boolean => existsSync(`${path}.1`) && existsSync(path)
  for (let turns = 0; turns < 10_000 && !isThere(); turns++) {
    await new Promise(setImmediate)
    // The disk goes on meanwhile, and the program does not hear of it.
    for (let looks = 0; looks < 2000 && existsSync(`${path}.1`) && !isThere(); looks++);
  }
  files.closeNow()
  expect(readFileSync(`${path}.1`, 'latin1')).toContain('steps of the first')
  expect(readFileSync(path).length).toBeGreaterThan(50)
})

test.each(['closed', 'renamed'])(
  'a process that ends while a segment is %s loses no step',
  async (stage) => {
    const files = await RecordingFiles.open(path, 4, () => undefined)
    const head = { release: '1', hostId: 'a', name: 'n1', steps: 0, wall: 0, now: 0 }
    const hash = new Uint8Array(32)
    files.segment({ ...head, number: 1, hash }, new Uint8Array(9))
    for (let turns = 0; turns < 1_000_000 && statSync(path).size === 0; turns++)
      await new Promise(setImmediate)
    // The write is on the disk; its answer comes before that of a later call.
    await numbersOf(path)
    files.segment({ ...head, number: 2, hash }, new Uint8Array(9))
    files.append(Buffer.from('the last steps'))
    // The disk has done it, and the program has not heard of it yet.
    if (stage === 'renamed') renameSync(path, `${path}.1`)
    files.closeNow()
    const [former, last] = [existsSync(`${path}.1`), readFileSync(path, 'latin1')]
    await files.close()
    expect(former).toBe(true)
    expect(last).toContain('the last steps')
  },
)
