/** `murmur replay` lists a released build's recording, although it cannot re-execute it. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { listInputs } from '../../simulations/replay/input-list.js'
import { RecordedSegment } from '../../src/features/recording/agent/recording.js'
import { getVersion } from '../../src/agent/system/release.js'
import { runCli } from '../../src/cli/run.js'
import { FakeContext } from '../cli/fake-context.js'

const FILE = 'test/released/recording-c9db32be.rec'

/** What c9db32be itself reports when it replays the file. */
const EXPECTED = {
  release: '0.1.0',
  hostId: 'f9f323a0-e319-4f10-968a-f95c7e393c07',
  began: '2026-12-26T10:58:08.716Z',
  steps: 109,
  receivedMessages: 34,
  bootstrapStep: 29,
  traceHash: '28003548d2102009',
}

async function replay(...flags: string[]): Promise<{ code: number; out: string; err: string }> {
  const context = new FakeContext()
  context.cwd = process.cwd()
  const code = await runCli(['replay', FILE, ...flags], context)
  return { code, out: context.out.text, err: context.err.text }
}

function findSteps(text: string): string[] {
  return text.split('\n').filter((line) => /^ *\d+ {2}\+/.test(line))
}

test('replay shows the header and all inputs of a c9db32be recording', async () => {
  const { out } = await replay()
  for (const value of [EXPECTED.release, EXPECTED.hostId, EXPECTED.began, EXPECTED.traceHash])
    expect(out).toContain(value)
  const steps = findSteps(out)
  expect(steps).toHaveLength(EXPECTED.steps)
  expect(steps.filter((line) => line.includes(' from 127.0.0.1:'))).toHaveLength(
    EXPECTED.receivedMessages,
  )
  expect(steps[EXPECTED.bootstrapStep - 2]).toContain('pledged')
})

test('replay fails on a c9db32be recording, and names the version that can run it', async () => {
  const { code, err } = await replay()
  expect(code).toBe(1)
  expect(err).toContain(EXPECTED.release)
})

test.each([
  ['--until-event', 'ring.founded', EXPECTED.bootstrapStep],
  ['--until', '+1.783', EXPECTED.bootstrapStep - 1],
])('%s %s limits the listed inputs of a c9db32be recording', async (flag, value, steps) => {
  expect(findSteps((await replay(flag, value)).out)).toHaveLength(steps)
})

test('replay --json lists the inputs of a c9db32be recording on standard error', async () => {
  const { out, err } = await replay('--json')
  expect(findSteps(out)).toEqual([])
  expect(findSteps(err)).toHaveLength(EXPECTED.steps)
})

test('a truncated c9db32be recording is listed up to its last complete step', () => {
  // The end frame takes 37 bytes, so this also cuts into the last step.
  const segment = new RecordedSegment(readFileSync(FILE).subarray(0, -38), FILE, getVersion())
  const text = [...listInputs(segment, { kind: 'end' })].join('\n')
  expect(findSteps(text)).toHaveLength(EXPECTED.steps - 1)
  expect(text).not.toContain(EXPECTED.traceHash)
})
