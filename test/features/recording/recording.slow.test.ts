/**
 * Tests recording and replaying a node's inputs: complete, truncated, rotated and corrupt files,
 * and replays that diverge.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { renameSync, symlinkSync, writeFileSync } from 'node:fs'
import fsPromises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { deflateSync } from 'node:zlib'
import { listSegmentNumbers, RecordingFiles } from '../../../src/features/recording/agent/files.ts'
import { parseNodeCommand } from '../../../src/features/recording/agent/node-command.ts'
import { Recording } from '../../../src/features/recording/agent/recording.ts'
import {
  Replayer,
  type ReplayResult,
  type StopCondition,
} from '../../../simulations/replay/replayer.ts'
import {
  encodeSegmentHeader,
  MAX_SNAPSHOT_BYTES,
} from '../../../src/features/recording/agent/segment.ts'
import { openRecorder } from '../../../src/features/recording/agent/recorder.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { getVersion } from '../../../src/agent/system/release.ts'
import { silentLog, type Log } from '../../../src/agent/events/log.ts'
import { Bug, assertDefined } from '../../../src/base/assert.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import type { NodeCommand } from '../../../src/node/node.ts'
import { serializeNode } from '../../../src/features/recording/core/node-snapshot.ts'
import { until } from '../../harness/until.ts'
import { RecordedPair } from './recorded-pair.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import type { StartupContext } from '../../../src/agent/feature.ts'
import type { Configuration } from '../../../src/agent/configuration/configuration.ts'

const UNTIL_END: StopCondition = { kind: 'end' }

let folder = ''
let path = ''

beforeEach(() => {
  // Fakes only the recorder's timers, so that file I/O still completes.
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  folder = mkdtempSync(join(tmpdir(), 'murmur-recording-'))
  path = join(folder, 'n1.rec')
})

afterEach(() => {
  jest.useRealTimers()
  rmSync(folder, { recursive: true })
})

/**
 * Records a scenario with metadata changes and a partition. With a segment limit, it also advances
 * the recorder's timers.
 */
async function recordScenario({
  segmentBytes = Infinity,
  keep = 100,
  seconds = 30,
} = {}): Promise<RecordedPair> {
  const files = await RecordingFiles.open(path, keep, () => undefined)
  const pair = new RecordedPair(files, segmentBytes)
  for (let second = 0; second < seconds; second++) {
    if (second === 5) {
      const value = new Uint8Array(700).fill(second)
      pair.command(1, { kind: 'publish', key: 'k', value })
      pair.command(0, { kind: 'publish', key: 'mine', value: null })
    }
    if (second === 12) pair.partition()
    pair.run(1000)
    if (segmentBytes < Infinity) await jest.advanceTimersByTimeAsync(1000)
  }
  return pair
}

function replayBytes(
  bytes: Uint8Array,
  until = UNTIL_END,
): { replay: ReplayResult; replayer: Replayer } {
  const replayer = new Replayer(new Recording(bytes, 'n1.rec', getVersion()))
  return { replayer, replay: replayer.run(until) }
}

describe('a recording', () => {
  test('replays to the same effects, the same hash and the same state', async () => {
    const pair = await recordScenario()
    await pair.recorder.close()
    const { replay, replayer } = replayBytes(readFileSync(path))
    expect(pair.events.map((event) => event.kind)).toContain('member.down')
    expect(pair.recorder.steps).toBeGreaterThan(100)
    expect(replay.steps).toBe(pair.recorder.steps)
    expect(replay.traceHash).toBe(pair.recorder.traceHash)
    expect(replay.stop).toEqual({
      kind: 'end',
      end: { kind: 'complete', hash: pair.recorder.traceHash },
    })
    expect(serializeNode(replayer.node)).toEqual(serializeNode(pair.node))
  })

  test('that is truncated anywhere replays up to the last complete step', async () => {
    const pair = await recordScenario()
    await pair.recorder.close()
    const bytes = readFileSync(path)
    const totalSteps = replayBytes(bytes).replay.steps
    const firstCutLength = bytes.length - pair.recorder.steps * 10
    for (let length = bytes.length - 1; length > firstCutLength; length -= 37) {
      const { replay } = replayBytes(bytes.subarray(0, length))
      expect(replay.stop).toEqual({ kind: 'end', end: { kind: 'cut' } })
      expect(replay.steps).toBeLessThanOrEqual(totalSteps)
      expect(replay.steps).toBeGreaterThan(0)
    }
    const zeros = Buffer.concat([bytes.subarray(0, -900), Buffer.alloc(4096)])
    expect(replayBytes(zeros).replay.stop).toEqual({ kind: 'end', end: { kind: 'cut' } })
  })

  test('is flushed when the process exits', async () => {
    const pair = await recordScenario()
    process.emit('exit', 0)
    expect(replayBytes(readFileSync(path)).replay.steps).toBe(pair.recorder.steps)
    await pair.recorder.close()
  })

  test('is not truncated by an open that completes after the flush at exit', async () => {
    const files = await RecordingFiles.open(path, 1, () => undefined)
    const flushed = Buffer.alloc(1024 * 1024, 1)
    writeFileSync(path, flushed)
    await new RecordedPair(files, Infinity).recorder.close()
    expect(statSync(path).size).toBe(flushed.length)
  })

  test('can be replayed up to a time or an event, with the state at that point', async () => {
    const pair = await recordScenario()
    await pair.recorder.close()
    const bytes = readFileSync(path)
    const down = replayBytes(bytes, { kind: 'event', event: 'member.down' })
    expect(down.replay.stop).toEqual({ kind: 'event' })
    const listLiveness = (replayer: Replayer, now: number): unknown =>
      replayer.node.view(now).members.map(({ name, liveness }) => `${name} ${liveness}`)
    expect(listLiveness(down.replayer, down.replay.now)).toEqual(['n1 up', 'n2 down'])
    const wall = down.replayer.toWallTime(down.replay.now)
    const before = replayBytes(bytes, { kind: 'time', wall: wall - 1 })
    expect(before.replay.stop).toEqual({ kind: 'time' })
    expect(listLiveness(before.replayer, before.replay.now)).toEqual(['n1 up', 'n2 suspect'])
  })

  test('is rotated into segments that each replay to the start of the next', async () => {
    const pair = await recordScenario({ segmentBytes: 1, keep: 3, seconds: 600 })
    await pair.recorder.close()
    const numbers = [...Array(50).keys()].filter((n) => existsSync(`${path}.${n}`))
    expect(numbers).toHaveLength(2)
    const paths = [...numbers.map((n) => `${path}.${n}`), path]
    const segments = paths.map((segmentPath) => {
      const recording = new Recording(readFileSync(segmentPath), segmentPath, getVersion())
      const start = serializeNode(recording.node)
      const replay = new Replayer(recording).run(UNTIL_END)
      return { head: recording.header, start, end: serializeNode(recording.node), replay }
    })
    expect(segments.map(({ head }) => head.number)).toEqual(
      [0, 1, 2].map((n) => n + assertDefined(numbers[0], 'a number')),
    )
    for (const [i, { replay, end, head }] of segments.entries()) {
      const next = segments[i + 1]
      expect(replay.stop).toMatchObject({ end: { kind: 'complete', hash: replay.traceHash } })
      if (next === undefined) expect(replay.traceHash).toBe(pair.recorder.traceHash)
      else {
        expect([next.head.steps, next.start]).toEqual([head.steps + replay.steps, end])
        // The snapshot alone exceeds the segment limit. That must not cause a rotation every few
        // steps.
        expect(replay.steps).toBeGreaterThan(100)
      }
    }
  })

  test('keeps up with many steps per event-loop tick', async () => {
    const { recorder, now } = await recordScenario({ segmentBytes: 1, seconds: 1 })
    const before = recorder.steps
    for (let tick = 0; tick < 150; tick++) {
      for (let step = 0; step < 40; step++) recorder.wake(now)
      jest.advanceTimersToNextTimer()
    }
    expect(recorder.steps - before).toBe(150 * 40)
    await recorder.close()
    expect(await listSegmentNumbers(path)).not.toEqual([])
  })

  test('copies a published value, so the application may reuse the buffer', async () => {
    const pair = await recordScenario({ seconds: 1 })
    const value = Buffer.alloc(1)
    for (const next of [1, 2])
      pair.command(0, { kind: 'publish', key: 'k', value: value.fill(next) })
    await pair.recorder.close()
    expect(replayBytes(readFileSync(path)).replay.stop).toMatchObject({ end: { kind: 'complete' } })
  })

  test('of a previous run is kept as a numbered segment', async () => {
    await (await recordScenario()).recorder.close()
    const previousRun = readFileSync(path)
    await (await recordScenario()).recorder.close()
    expect(readFileSync(`${path}.1`)).toEqual(previousRun)
    expect(new Recording(readFileSync(path), path, getVersion()).header.number).toBe(2)
  })
})

describe('a replay that diverges', () => {
  test('stops at the first differing step, with the expected and actual outcome', async () => {
    const pair = await recordScenario()
    await pair.recorder.close()
    const recording = new Recording(readFileSync(path), path, getVersion())
    // Simulates a build that behaves differently, by giving the node an extra command.
    recording.node.command(
      { kind: 'publish', key: 'x', value: new Uint8Array(1) },
      recording.header.now,
    )
    const { stop, steps } = new Replayer(recording).run(UNTIL_END)
    if (stop.kind !== 'difference') throw new Error(stop.kind)
    const { number, expected, outcome } = stop.difference
    expect(number).toBe(steps + 1)
    expect(number).toBeLessThan(10)
    expect(outcome).not.toEqual(expected)
    expect([expected.kind, outcome.kind]).toEqual(['effects', 'effects'])
  })
})

describe('a file that cannot be replayed', () => {
  const getOpenError = (bytes: Uint8Array, version = getVersion()): string => {
    try {
      new Recording(bytes, 'n1.rec', version)
    } catch (error) {
      return error instanceof Error ? error.message : ''
    }
    return 'no error'
  }

  test('gives distinct errors if it is empty, foreign, truncated, corrupt or of another version', async () => {
    await (await recordScenario()).recorder.close()
    const bytes = readFileSync(path)
    const corrupted = (offset: number): Buffer => {
      const copy = Buffer.from(bytes)
      copy[offset] = (copy[offset] ?? 0) ^ 0xff
      return copy
    }
    expect(getOpenError(new Uint8Array(0))).toBe('n1.rec is empty.')
    expect(getOpenError(Buffer.from('{ "a": 1 }'))).toBe('n1.rec is not an agent recording.')
    expect(getOpenError(bytes.subarray(0, 10))).toBe('n1.rec is truncated before its first step.')
    expect(getOpenError(bytes.subarray(0, 17))).toBe('n1.rec is truncated before its first step.')
    expect(getOpenError(bytes.subarray(0, 300))).toBe('n1.rec is truncated before its first step.')
    expect(getOpenError(corrupted(300))).toMatch(/^n1\.rec is corrupt/)
    expect(getOpenError(bytes, '9.9.9')).toContain(
      `was recorded by ${getVersion()}, but this is 9.9.9`,
    )
    const format = corrupted(17)
    format[17] = 2
    expect(getOpenError(format)).toContain('format 2')
    const corruptMidway = replayBytes(corrupted(bytes.length - 1500)).replay
    expect(corruptMidway.stop).toEqual({ kind: 'end', end: { kind: 'damaged' } })
    expect(corruptMidway.steps).toBeGreaterThan(50)
  })

  test('is reported as corrupt, not truncated, if a length or the trailer is damaged', async () => {
    await (await recordScenario({ seconds: 1 })).recorder.close()
    const bytes = readFileSync(path)
    const recording = new Recording(bytes, 'n1.rec', getVersion())
    const first = recording.next()
    if (first.kind !== 'step') throw new Error(first.kind)
    for (const offset of [bytes.indexOf(first.bytes) - 1, bytes.length - 4]) {
      const corrupted = Buffer.from(bytes).fill(0xff, offset, offset + 4)
      expect(replayBytes(corrupted).replay.stop).toEqual({ kind: 'end', end: { kind: 'damaged' } })
    }
  })

  test('is rejected if its snapshot inflates beyond 16 MiB', () => {
    const head = { release: getVersion(), hostId: 'x', name: 'n1', number: 1, steps: 0 }
    const compressed = deflateSync(new Uint8Array(MAX_SNAPSHOT_BYTES + 1))
    const bytes = encodeSegmentHeader(
      { ...head, wall: 1, now: 1, hash: new Uint8Array(32) },
      compressed,
    )
    expect(bytes.length).toBeLessThan(20_000)
    expect(getOpenError(bytes)).toMatch(/^n1\.rec .*16 MiB/)
  })
})

describe('an unwritable recording path', () => {
  test('prevents startup if it holds another file or its directory is missing', async () => {
    writeFileSync(path, 'unrelated content')
    await expect(RecordingFiles.open(path, 1, () => undefined)).rejects.toMatchObject({
      code: 'record.taken',
    })
    expect(readFileSync(path, 'utf8')).toBe('unrelated content')
    const missingDirectory = join(folder, 'no', 'n1.rec')
    await expect(RecordingFiles.open(missingDirectory, 1, () => undefined)).rejects.toMatchObject({
      code: 'record.failed',
    })
  })

  const testWithDevFull = existsSync('/dev/full') ? test : test.skip

  testWithDevFull(
    'stops the recording with one warning when the disk is full, and the node continues',
    async () => {
      const warnings: string[] = []
      const files = await RecordingFiles.open(path, 1, (reason) => pair.recorder.stop(reason))
      rmSync(path)
      symlinkSync('/dev/full', path)
      const pair: RecordedPair = new RecordedPair(files, Infinity, (reason) =>
        warnings.push(reason),
      )
      for (let second = 0; second < 5; second++) {
        pair.run(1000)
        await jest.advanceTimersByTimeAsync(1000)
        await until(() => warnings.length > 0, 'a warning')
      }
      expect(warnings).toEqual([expect.stringContaining('no space left')])
      expect(pair.node.view(pair.now).members).toHaveLength(2)
      expect(pair.events.map((event) => event.kind)).toContain('member.up')
      await pair.recorder.close()
    },
  )
})

test('every command of a node can be recorded', () => {
  const commands = {
    start: { kind: 'start' },
    leave: { kind: 'leave' },
    drain: { kind: 'drain' },
    rejoin: { kind: 'rejoin' },
    holdBootstrap: {
      kind: 'holdBootstrap',
      facts: [{ kind: 'token', what: 'x', steps: [{ do: 'mend', how: 'y' }] }],
    },
    seeds: { kind: 'seeds', addresses: ['10.0.0.1:7946'] },
    publish: { kind: 'publish', key: 'k', value: new Uint8Array(1) },
    ban: { kind: 'ban', hostId: 'x', as: 'removed' },
    found: { kind: 'found' },
    clock: { kind: 'clock', wall: 1_800_000_000_000 },
    intend: {
      kind: 'intend',
      change: { kind: 'create', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
    },
    recover: { kind: 'recover', lost: ['x'], datacenters: ['dc2'] },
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
    'lock.shorten': { kind: 'lock.shorten', by: 1.5 },
    'lock.end': { kind: 'lock.end' },
  } satisfies Record<NodeCommand['kind'], NodeCommand>
  for (const command of Object.values(commands)) expect(parseNodeCommand(command)).toBe(command)
  expect(parseNodeCommand({ kind: 'publish', key: 1, value: null })).toBeUndefined()
  expect(parseNodeCommand(undefined)).toBeUndefined()
})

function createStartup(record: string, log: Log): StartupContext {
  const configuration = { record, recordSize: 1, recordKeep: 4 } as Configuration
  return { configuration, log, scope: createTestScope() }
}

test('a state too large to record does not prevent startup', async () => {
  const { node } = await recordScenario({ seconds: 1 })
  Object.assign(node, { history: new Uint8Array(MAX_SNAPSHOT_BYTES) })
  const say = jest.fn<Log['say']>()
  const self = { node, hostId: 'a', name: 'n1' }
  const recorder = await openRecorder(
    self,
    createStartup(join(folder, 'x.rec'), { ...silentLog, say }),
  )
  expect(say.mock.calls).toEqual([['error', expect.stringMatching(/^Stopped recording .*16 MiB/)]])
  expect(existsSync(join(folder, 'x.rec'))).toBe(false)
  expect(recorder?.wake(1e6)).toEqual(expect.any(Array))
  await recorder?.close()
})

describe('a class that snapshots do not support', () => {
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
  ])('stops the recording but not the agent if it appears %s', async (_, injectUnknownClass) => {
    const warnings: string[] = []
    const files = await RecordingFiles.open(path, 4, () => undefined)
    const pair = new RecordedPair(files, 1, (reason) => warnings.push(reason))
    injectUnknownClass(pair)
    for (let i = 0; i < 100 && warnings.length === 0; i++) {
      pair.run(10_000)
      jest.advanceTimersByTime(1000)
    }
    await pair.recorder.close()
    expect(warnings).toEqual([expect.stringContaining('Unknown')])
    expect(
      new Replayer(new Recording(readFileSync(path), path, getVersion())).run(UNTIL_END).stop.kind,
    ).toBe('end')
  })

  test('stops the recording but not the agent if it is present at startup', async () => {
    const { node, recorder } = await recordScenario({ seconds: 1 })
    await recorder.close()
    Object.assign(node, { more: new Unknown() })
    const say = jest.fn<Log['say']>()
    const self = { node, hostId: 'a', name: 'n1' }
    await (await openRecorder(self, createStartup(path, { ...silentLog, say })))?.close()
    expect(say.mock.calls).toEqual([
      ['error', expect.stringMatching(/^Stopped recording .*Unknown/)],
    ])
    // Only the recording of the previous run is left.
    expect(readdirSync(folder)).toEqual(['n1.rec.1'])
  })
})

test.each([new TypeError('of no assertion'), new Bug('long '.repeat(300))])(
  'a step that threw an error replays identically: %#',
  async (error) => {
    const fail = (): never => {
      throw error
    }
    const pair = await recordScenario({ seconds: 1 })
    jest.spyOn(pair.node, 'stored').mockImplementation(fail)
    expect(() => pair.recorder.stored(9999, true, pair.now)).toThrow(error)
    await pair.recorder.close()
    const recording = new Recording(readFileSync(path), path, getVersion())
    const stored = recording.node.stored.bind(recording.node)
    recording.node.stored = (writeId, ...rest) =>
      writeId === 9999 ? fail() : stored(writeId, ...rest)
    expect(new Replayer(recording).run(UNTIL_END).stop).toMatchObject({ end: { kind: 'complete' } })
  },
)

test('a file with a date suffix is not treated as a segment', async () => {
  const copy = `${path}.20261223`
  writeFileSync(copy, 'of an incident')
  for (const number of [5, 6, 7, 8]) writeFileSync(`${path}.${number}`, '')
  const files = await RecordingFiles.open(path, 4, () => undefined)
  await files.close()
  expect([files.firstSegmentNumber, readFileSync(copy, 'utf8')]).toEqual([9, 'of an incident'])
  expect(await listSegmentNumbers(path)).toEqual([6, 7, 8])
})

test('unrelated files that are named like segments are left untouched', async () => {
  for (const number of [1, 2, 3])
    writeFileSync(`${path}.${number}`, 'unrelated content', { mode: 0o400 })
  const files = await RecordingFiles.open(path, 1, () => undefined)
  await files.close()
  expect([files.firstSegmentNumber, await listSegmentNumbers(path)]).toEqual([4, [1, 2, 3]])
  expect(statSync(`${path}.3`).mode & 0o777).toBe(0o400)
})

test('a file of only zeros, as left by a power failure, does not prevent startup', async () => {
  writeFileSync(path, Buffer.alloc(8192))
  await (await RecordingFiles.open(path, 4, () => undefined)).close()
  writeFileSync(path, Buffer.concat([Buffer.alloc(1024 * 1024), Buffer.from('a disk')]))
  await expect(RecordingFiles.open(path, 4, () => undefined)).rejects.toMatchObject({
    code: 'record.taken',
  })
})

test('a symlink is kept, and segments are created next to its target', async () => {
  const link = join(folder, 'link')
  symlinkSync(path, link)
  for (let runs = 0; runs < 2; runs++) {
    await (await RecordingFiles.open(link, 4, () => undefined)).close()
    writeFileSync(link, 'murmur recording\n')
  }
  expect([await listSegmentNumbers(link), await listSegmentNumbers(path)]).toEqual([[], [1]])
})

test('a pipe or device as recording path is left untouched, with a warning', async () => {
  execFileSync('mkfifo', ['-m', '666', path])
  const warnings: string[] = []
  const log: Log = { ...silentLog, say: (_, text) => void warnings.push(text) }
  const files = await RecordingFiles.open(join(folder, 'other'), 1, () => undefined)
  const { node, recorder } = new RecordedPair(files, Infinity)
  await recorder.close()
  const self = { node, hostId: 'a', name: 'n1' }
  expect(await openRecorder(self, createStartup(path, log))).toBeUndefined()
  expect(warnings).toEqual([expect.stringContaining('not a regular file')])
  expect(statSync(path).mode & 0o777).toBe(0o666)
})

test('an exit during rotation keeps the previous segment', async () => {
  const files = await RecordingFiles.open(path, 4, () => undefined)
  const head = { ...{ release: '1', hostId: 'a', name: 'n1', steps: 0, wall: 0, now: 0 } }
  const hash = new Uint8Array(32)
  files.startSegment({ ...head, number: 1, hash }, new Uint8Array(9))
  files.append(Buffer.from('steps of the first'))
  files.startSegment({ ...head, number: 2, hash }, new Uint8Array(9))
  const isRotated = (): boolean => existsSync(`${path}.1`) && existsSync(path)
  for (let ticks = 0; ticks < 10_000 && !isRotated(); ticks++) {
    await new Promise(setImmediate)
    // Busy-waits, so that the file operations progress while their callbacks cannot run.
    for (let polls = 0; polls < 2000 && existsSync(`${path}.1`) && !isRotated(); polls++);
  }
  files.closeSync()
  expect(readFileSync(`${path}.1`, 'latin1')).toContain('steps of the first')
  expect(readFileSync(path).length).toBeGreaterThan(50)
  await files.close()
})

test('a rename that runs only after the flush at exit loses no segment', async () => {
  const files = await RecordingFiles.open(path, 4, () => undefined)
  const submitted = deferred<undefined>()
  const resumed = deferred<undefined>()
  const { rename } = fsPromises
  const delayedRename = jest.spyOn(fsPromises, 'rename').mockImplementation(async (from, to) => {
    submitted.resolve(undefined)
    await resumed.promise
    await rename(from, to)
  })
  syncBuiltinESMExports()
  try {
    const head = { release: '1', hostId: 'a', name: 'n1', steps: 0, wall: 0, now: 0 }
    for (const number of [1, 2, 3]) {
      files.startSegment({ ...head, number, hash: new Uint8Array(32) }, new Uint8Array(9))
      files.append(Buffer.from(`steps of segment ${number}`))
    }
    await submitted.promise
    files.closeSync()
    resumed.resolve(undefined)
    await files.close()
  } finally {
    delayedRename.mockRestore()
    syncBuiltinESMExports()
  }
  for (const number of [1, 2, 3])
    expect(readFileSync(`${path}.${number}`, 'latin1')).toContain(`steps of segment ${number}`)
})

test.each(['closed', 'renamed'])(
  'an exit while a segment is being %s loses no step',
  async (stage) => {
    const files = await RecordingFiles.open(path, 4, () => undefined)
    const head = { release: '1', hostId: 'a', name: 'n1', steps: 0, wall: 0, now: 0 }
    const hash = new Uint8Array(32)
    files.startSegment({ ...head, number: 1, hash }, new Uint8Array(9))
    for (let ticks = 0; ticks < 1_000_000 && statSync(path).size === 0; ticks++)
      await new Promise(setImmediate)
    // The write has reached the disk. Awaiting a later file operation lets its callback run.
    await listSegmentNumbers(path)
    files.startSegment({ ...head, number: 2, hash }, new Uint8Array(9))
    files.append(Buffer.from('the last steps'))
    // Simulates a rename that has completed but whose callback has not run yet.
    if (stage === 'renamed') renameSync(path, `${path}.1`)
    files.closeSync()
    const hasPreviousSegment = existsSync(`${path}.1`)
    const last = readFileSync(path, 'latin1')
    await files.close()
    expect(hasPreviousSegment).toBe(true)
    expect(last).toContain('the last steps')
  },
)
