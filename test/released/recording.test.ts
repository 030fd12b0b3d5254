/** `murmur replay` lists a released build's recording, although it cannot re-execute it. */
import { describe, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { listInputs } from '../../simulations/replay/input-list.ts'
import { RecordedSegment } from '../../src/features/recording/agent/recording.ts'
import { parseNodeCommand } from '../../src/features/recording/agent/node-command.ts'
import { getVersion } from '../../src/agent/system/release.ts'
import { runCli } from '../../src/cli/run.ts'
import { FakeContext } from '../cli/fake-context.ts'

/** What each build itself reports when it replays its file. */
const LEVEL_4_RECORDING = {
  file: 'test/released/recording-c9db32be.rec',
  release: '0.1.0',
  hostId: 'f9f323a0-e319-4f10-968a-f95c7e393c07',
  began: '2026-12-26T10:58:08.716Z',
  steps: 109,
  receivedMessages: 34,
  bootstrapStep: 29,
  traceHash: '28003548d2102009',
}
const LEVEL_5_RECORDING = {
  file: 'test/released/recording-b1117093.rec',
  release: '0.2.0',
  hostId: '20c35647-912c-4f50-83f7-b4c69b03a159',
  began: '2026-12-27T12:23:38.667Z',
  steps: 63,
  receivedMessages: 27,
  bootstrapStep: 36,
  traceHash: 'c3669528ed4f9615',
}
const LEVEL_6_RECORDING = {
  file: 'test/released/recording-ec7a2f0c.rec',
  release: '0.3.0',
  hostId: 'c28b21e9-7ac0-41e2-adb6-4d214bfbf1db',
  began: '2026-12-29T05:24:36.193Z',
  steps: 55,
  receivedMessages: 12,
  bootstrapStep: 34,
  traceHash: '5b9e7175092d85b7',
}
const LEVEL_7_RECORDING = {
  file: 'test/released/recording-ed50286d.rec',
  release: '0.4.0',
  hostId: '8a6cb300-1127-445c-b4fa-f842ba7a91e7',
  began: '2026-12-29T23:52:39.084Z',
  steps: 48,
  receivedMessages: 17,
  bootstrapStep: 34,
  traceHash: '1b87571c0f869490',
}
const LEVEL_8_RECORDING = {
  file: 'test/released/recording-691f3849.rec',
  release: '0.5.0',
  hostId: '74eb58f2-1e5a-4a17-9503-d48dfe0f3f90',
  began: '2026-12-30T12:49:24.571Z',
  steps: 55,
  receivedMessages: 23,
  bootstrapStep: 34,
  traceHash: '718a7c832e1f71e4',
}
const LEVEL_9_RECORDING = {
  file: 'test/released/recording-a37075624.rec',
  release: '0.6.0',
  hostId: '4682d4c5-5c38-420a-882b-d313544626a1',
  began: '2026-12-31T12:15:10.744Z',
  steps: 49,
  receivedMessages: 18,
  bootstrapStep: 34,
  traceHash: '6fa9766214a215f2',
}
const VERSION_0_7_RECORDING = {
  file: 'test/released/recording-d02c54564.rec',
  release: '0.7.0',
  hostId: '28d9c063-e7db-4c50-9768-fbb32b8434ee',
  began: '2027-01-01T16:23:20.460Z',
  steps: 60,
  receivedMessages: 20,
  bootstrapStep: 34,
  traceHash: '6eda7550d469b3c2',
}
const LEVEL_10_RECORDING = {
  file: 'test/released/recording-23a532577.rec',
  release: '0.8.0',
  hostId: '893e98af-8c94-4f18-96d3-f04205f7877d',
  began: '2027-01-02T14:13:39.249Z',
  steps: 66,
  receivedMessages: 26,
  bootstrapStep: 41,
  traceHash: 'd933d3eb3c0520f3',
}
const LEVEL_11_RECORDING = {
  file: 'test/released/recording-e2ec3faa9.rec',
  release: '0.9.0',
  hostId: '299c743a-f55e-45e5-90d1-9d0e6d793f97',
  began: '2027-01-03T16:06:05.540Z',
  steps: 95,
  receivedMessages: 39,
  bootstrapStep: 38,
  traceHash: 'e22bc3017c3c934d',
}
const LEVEL_12_RECORDING = {
  file: 'test/released/recording-c387a2ddc.rec',
  release: '0.10.0',
  hostId: '391a05f1-8503-4c89-b425-ca295ed4dbcf',
  began: '2027-01-04T13:25:50.268Z',
  steps: 79,
  receivedMessages: 30,
  bootstrapStep: 36,
  traceHash: 'ea29feb4d2d3dd1a',
}
const LEVEL_13_RECORDING = {
  file: 'test/released/recording-635e3acf7.rec',
  release: '0.11.0',
  hostId: '9821d3df-f85f-4b6d-86e4-004c4f576d64',
  began: '2027-01-04T22:20:43.480Z',
  steps: 159,
  receivedMessages: 64,
  bootstrapStep: 34,
  traceHash: 'a871d3446b396aa8',
}
const LEVEL_14_RECORDING = {
  file: 'test/released/recording-81d04116d.rec',
  release: '0.12.0',
  hostId: 'aa7aadd4-ae1e-4c14-9547-c0ebc8c714a3',
  began: '2027-01-05T22:12:14.316Z',
  steps: 81,
  receivedMessages: 31,
  bootstrapStep: 35,
  traceHash: '378797be326e2575',
}
const LEVEL_15_RECORDING = {
  file: 'test/released/recording-fdc04e6d8.rec',
  release: '0.13.0',
  hostId: '5ec8f994-ca8c-4600-94bf-e35d2d5827a1',
  began: '2027-01-09T11:10:58.405Z',
  steps: 51,
  receivedMessages: 20,
  bootstrapStep: 38,
  traceHash: '65e6d6b9c774cc8c',
}
const LEVEL_16_RECORDING = {
  file: 'test/released/recording-a9143df81.rec',
  release: '0.14.0',
  hostId: '2606413b-a51b-47be-af6c-ec7424c15c32',
  began: '2027-01-10T07:57:36.067Z',
  steps: 67,
  receivedMessages: 22,
  bootstrapStep: 39,
  traceHash: '92f9afff45dea9aa',
}
const RECORDINGS = [
  LEVEL_4_RECORDING,
  LEVEL_5_RECORDING,
  LEVEL_6_RECORDING,
  LEVEL_7_RECORDING,
  LEVEL_8_RECORDING,
  LEVEL_9_RECORDING,
  VERSION_0_7_RECORDING,
  LEVEL_10_RECORDING,
  LEVEL_11_RECORDING,
  LEVEL_12_RECORDING,
  LEVEL_13_RECORDING,
  LEVEL_14_RECORDING,
  LEVEL_15_RECORDING,
  LEVEL_16_RECORDING,
]

async function replay(
  file: string,
  ...flags: string[]
): Promise<{ code: number; out: string; err: string }> {
  const context = new FakeContext()
  context.cwd = process.cwd()
  const code = await runCli(['replay', file, ...flags], context)
  return { code, out: context.out.text, err: context.err.text }
}

function findSteps(text: string): string[] {
  return text.split('\n').filter((line) => /^ *\d+ {2}\+/.test(line))
}

describe.each(RECORDINGS)('a recording of $release', (expected) => {
  const { file } = expected

  test('is listed with its header and all its inputs', async () => {
    const { out } = await replay(file)
    for (const value of [expected.release, expected.hostId, expected.began, expected.traceHash])
      expect(out).toContain(value)
    const steps = findSteps(out)
    expect(steps).toHaveLength(expected.steps)
    expect(steps.filter((line) => line.includes(' from 127.0.0.1:'))).toHaveLength(
      expected.receivedMessages,
    )
  })

  test('fails to replay, and the error names the version that can run it', async () => {
    const { code, err } = await replay(file)
    expect(code).toBe(1)
    expect(err).toContain(expected.release)
  })

  test('is listed up to the event that --until-event names', async () => {
    const { out } = await replay(file, '--until-event', 'ring.founded')
    expect(findSteps(out)).toHaveLength(expected.bootstrapStep)
  })

  test('is listed on standard error with --json', async () => {
    const { out, err } = await replay(file, '--json')
    expect(findSteps(out)).toEqual([])
    expect(findSteps(err)).toHaveLength(expected.steps)
  })

  test('is listed up to its last complete step if it is truncated', () => {
    // The end frame takes 37 bytes, so this also cuts into the last step.
    const segment = new RecordedSegment(readFileSync(file).subarray(0, -38), file, getVersion())
    const text = [...listInputs(segment, { kind: 'end' })].join('\n')
    expect(findSteps(text)).toHaveLength(expected.steps - 1)
    expect(text).not.toContain(expected.traceHash)
  })
})

test('replay --until lists the decoded inputs of a 0.1.0 recording up to that time', async () => {
  const { file, bootstrapStep } = LEVEL_4_RECORDING
  const steps = findSteps((await replay(file, '--until', '+1.783')).out)
  expect(steps).toHaveLength(bootstrapStep - 1)
  expect(steps.at(-1)).toContain('bootstrapVote')
})

test.each([
  {
    recorded: { kind: 'intend', wish: { kind: 'drop', name: 'shop' } },
    change: { kind: 'drop', name: 'shop' },
  },
  {
    recorded: { kind: 'omitDatacenters', datacenters: ['dc2'] },
    change: { kind: 'remove', hostIds: [], loseData: true, datacenters: ['dc2'] },
  },
])('the former command $recorded.kind is read as its successor', ({ recorded, change }) => {
  expect(parseNodeCommand(recorded)).toEqual({ kind: 'intend', change })
})
