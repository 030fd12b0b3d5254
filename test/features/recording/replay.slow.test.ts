/**
 * Records real agents (three, or five in soak mode) and kills one. Each recording must replay to
 * the hash that it stored, and the killed agent's to its last complete step.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import type { ChildProcess } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { assertDefined } from '../../../src/base/assert.ts'
import { parseReplayTime } from '../../../src/features/recording/cli/index.ts'
import {
  ensureBuilt,
  waitForExit,
  freeBasePort,
  LiveCluster,
  type CommandResult,
} from '../../harness/live-cluster.ts'
import { sample } from '../../harness/soak.ts'
import { awaitWithTimeout, until } from '../../harness/until.ts'

const ALL_NODES = ['n1', 'n2', 'n3', ...sample(['n4', 'n5'], [])]
const SURVIVORS = ALL_NODES.filter((name) => name !== 'n3')

const reportSchema = v.looseObject({
  stopped: v.string(),
  steps: v.number(),
  traceHash: v.string(),
  recordedHash: v.nullable(v.string()),
  difference: v.null(),
  status: v.looseObject({
    nodes: v.array(v.looseObject({ name: v.string(), liveness: v.string() })),
  }),
  counters: v.record(v.string(), v.number()),
})

/** An agent process and its log output so far. */
class RecordedAgent {
  readonly name: string
  readonly process: ChildProcess
  readonly ended: Promise<CommandResult>
  private output = ''

  constructor(name: string, process: ChildProcess) {
    this.name = name
    this.process = process
    this.ended = waitForExit(process)
    process.stdout?.on('data', (chunk) => (this.output += String(chunk)))
  }

  /** Resolves when the agent has logged this event for each of the nodes. */
  waitForEvent(event: string, nodes: readonly string[]): Promise<void> {
    return until(
      () => {
        const eventLines = this.output
          .split('\n')
          .filter((line) => line.includes(`"event":"${event}"`))
        const isLoggedFor = (node: string): boolean =>
          eventLines.some((line) => line.includes(`"node":"${node}"`))
        return eventLines.length > 0 && nodes.every(isLoggedFor)
      },
      `${this.name} logs ${event} for ${nodes.join(', ')}`,
    )
  }
}

let cluster: LiveCluster
let survivorExitCodes: (number | null)[]
const agents: RecordedAgent[] = []

function start(name: string, port: number, seed: number): RecordedAgent {
  const addresses = ['--name', name, '--bind', `127.0.0.1:${port}`, '--seeds', `127.0.0.1:${seed}`]
  const files = ['--data-dir', name, '--record', `${name}.rec`]
  const rest = ['--api', 'off', '--log-format', 'json']
  return new RecordedAgent(name, cluster.start('agent', ...addresses, ...files, ...rest))
}

/** Kills n3 once the cluster has formed, then stops the others and returns their exit codes. */
async function killOneAndStopOthers(): Promise<(number | null)[]> {
  await Promise.all(agents.map((agent) => agent.waitForEvent('member.up', ALL_NODES)))
  const n3 = assertDefined(agents[2], 'n3')
  // This event fires once the view has been stable for a while, so steps have been recorded by
  // then.
  await n3.waitForEvent('view.changed', [])
  n3.process.kill('SIGKILL')
  const others = agents.filter(({ name }) => name !== 'n3')
  await Promise.all(others.map((agent) => agent.waitForEvent('member.down', ['n3'])))
  for (const { process } of others) process.kill('SIGTERM')
  const results = await awaitWithTimeout(
    Promise.all(others.map((agent) => agent.ended)),
    'the exit of all survivors',
  )
  return results.map(({ code }) => code)
}

beforeAll(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
  const port = await freeBasePort()
  agents.push(...ALL_NODES.map((name, i) => start(name, port + i, port)))
  survivorExitCodes = await killOneAndStopOthers()
})

afterAll(async () => {
  for (const { process } of agents) process.kill('SIGKILL')
  await cluster.close()
})

const replay = (...args: readonly string[]): Promise<CommandResult> =>
  cluster.runInProcess('replay', ...args)

test('a time without a zone is parsed as local time, even if it is only a date', () => {
  expect(parseReplayTime('2026-03-01')).toEqual({
    kind: 'at',
    wall: new Date(2026, 2, 1).getTime(),
  })
  expect(parseReplayTime('2026-03-01T01:00')).toEqual({
    kind: 'at',
    wall: new Date(2026, 2, 1, 1).getTime(),
  })
})

describe('recorded agents', () => {
  test('exit cleanly after detecting a killed node', () => {
    expect(survivorExitCodes).toEqual(SURVIVORS.map(() => 0))
  })

  test.each(SURVIVORS)('%s replays to its recorded hash', async (name) => {
    const { code, out, err } = await replay(`${name}.rec`, '--json')
    expect({ code, err }).toEqual({ code: 0, err: '' })
    const result = v.parse(reportSchema, JSON.parse(out))
    expect(result.stopped).toBe('end')
    expect(result.traceHash).toBe(result.recordedHash)
    expect(result.steps).toBeGreaterThan(50)
    expect(result.status.nodes.find((node) => node.name === 'n3')?.liveness).toBe('down')
  })

  test('the killed agent replays to its last complete step', async () => {
    const { code, out } = await replay('n3.rec', '--json')
    expect(code).toBe(0)
    const result = v.parse(reportSchema, JSON.parse(out))
    expect(result).toMatchObject({ stopped: 'cut', recordedHash: null })
    expect(result.steps).toBeGreaterThan(0)
  })

  test('--until-event stops at member.down and shows the suspecting nodes', async () => {
    const stop = ['--until-event', 'member.down', '--trace']
    const { code, out } = await cluster.murmur('replay', 'n1.rec', ...stop)
    expect(code).toBe(0)
    expect(out).toContain('event member.down n3 suspected by')
    expect(out).toMatch(/from 127\.0\.0\.1:\d+: ping \d+ for n1/)
    expect(out).toContain('Identical up to here, trace hash ')
    expect(out).toMatch(/^DN {2}n3 /m)
    expect(out).toMatch(/^\d\d:\d\d:\d\d\.\d{3} {2}n3 +down /m)
    expect(out).toMatch(/^ {2}verdicts\.\w+ +\d+$/m)
  })

  test('--until stops the replay at the given time', async () => {
    const { out } = await replay('n1.rec', '--until', '+0.05', '--json')
    const result = v.parse(reportSchema, JSON.parse(out))
    expect(result.stopped).toBe('time')
    expect(result.status.nodes.some((node) => node.liveness === 'down')).toBe(false)
  })
})

describe('replay errors', () => {
  const writeInCluster = (name: string, bytes: Uint8Array | string): void =>
    writeFileSync(join(cluster.folder, name), bytes)

  test.each([
    {
      scenario: 'of a missing file',
      args: ['no.rec'],
      exitCode: 1,
      expectedText: 'cannot read no.rec: ',
    },
    {
      scenario: 'of an empty file',
      args: ['empty.rec'],
      exitCode: 1,
      expectedText: 'empty.rec is empty.',
    },
    {
      scenario: 'of a foreign file',
      args: ['letter.rec'],
      exitCode: 1,
      expectedText: 'letter.rec is not an agent recording.',
    },
    {
      scenario: 'without a file',
      args: [],
      exitCode: 2,
      expectedText: "missing required argument 'FILE'",
    },
    {
      scenario: 'until an invalid time',
      args: ['n1.rec', '--until', 'noon'],
      exitCode: 2,
      expectedText: '+SECONDS or a time',
    },
    {
      scenario: 'until a time before the recording',
      args: ['n1.rec', '--until', '2001-01-01'],
      exitCode: 1,
      expectedText: 'the file begins at ',
    },
    {
      scenario: 'with both --until and --until-event',
      args: ['n1.rec', '--until', '+1', '--until-event', 'x'],
      exitCode: 2,
      expectedText: '--until and --until-event',
    },
    {
      scenario: 'until an event that never occurred',
      args: ['n1.rec', '--until-event', 'x'],
      exitCode: 1,
      expectedText: 'no x event',
    },
  ])('a replay $scenario fails with a one-line error', async ({ args, exitCode, expectedText }) => {
    writeInCluster('empty.rec', '')
    writeInCluster('letter.rec', 'Dear Sir or Madam')
    const { code, err } = await replay(...args)
    expect({ code, err }).toEqual({ code: exitCode, err: expect.stringContaining(expectedText) })
    expect(err.trim().split('\n')).toHaveLength(1)
  })

  test('a corrupt recording is replayed up to its last intact step', async () => {
    const bytes = readFileSync(join(cluster.folder, 'n2.rec'))
    const offset = bytes.length - 2000
    bytes[offset] = (bytes[offset] ?? 0) ^ 0xff
    writeInCluster('damaged.rec', bytes)
    const { code, out, err } = await replay('damaged.rec')
    expect(code).toBe(1)
    expect(out).toContain('The file is corrupt after this step')
    expect(err).toMatch(/corrupt after step \d+/)
  })
})
