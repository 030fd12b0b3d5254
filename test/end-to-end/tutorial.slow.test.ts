/**
 * Runs the commands of docs/tour.md against real agents, and compares their output with the page.
 * `npm run regenerate -- tutorial` replaces each output that no longer matches; shorten it with
 * `...` afterwards.
 */
import { afterAll, expect, test } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'
import {
  ensureBuilt,
  freeBasePort,
  LiveCluster,
  type CommandResult,
} from '../harness/live-cluster.ts'
import { FakeContext } from '../cli/fake-context.ts'
import { runCli } from '../../src/cli/run.ts'
import { getInvocationName } from '../../src/features/local-cluster/cli/invocation.ts'

const PAGE = 'docs/tour.md'
const REWRITE = process.env['TUTORIAL'] === 'rewrite'
const DEFAULT_BASE_PORT = 7946
/** The gossip and API ports of six local agents, as offsets from the base port. */
const PORT_OFFSETS = [0, 1, 2, 3, 4, 5, 34, 35, 36, 37, 38, 39]
/** Queries whose output depends on gossip. They are repeated until they match. */
const EVENTUAL = /^murmur (status|doctor|moves|history)\b/
const RETRY_INTERVAL_MS = 1000
const RETRY_TIMEOUT_MS = REWRITE ? 15_000 : TEST_TIMEOUT_MS
/** A command with its prompt, and the lines up to the next command or the end of the block. */
const STEP = /^\$ (.+)\n((?:(?!\$ |```).*\n)*)/gm
/** What differs between runs. Host IDs are random, and decide which node gets which tokens. */
const VOLATILE = new RegExp(
  [
    /\b[\da-f]{8}(?= +rack)/, // A host ID
    /(?<=% +)(?:-|[\d.]+ [KM]iB to n6)$/, // What a node has streamed
    /[\d.]+ (?:bytes|[KM]iB)|[\d.]+%/,
    /(?<=[Ee]poch |process )\d+/,
    /\b[1-6]{4,}\b/, // The nodes' marks in the drawing of the ring
    /^\S+(?= +UN)|(?<=UN +)n\d(?= +dc1)/, // A replica of a key
    /(?<=(?:Proposed|computed|Accepted) by +)n\d(?:, n\d)*|[3-6](?= of \d voters)/,
    /^.+(?=n3 was down)|(?<=n3 was down: it stalled).+/, // When and for how long
    /(?<=n3 was down)[^:]*(?=: it stalled)/, // How often, because a busy host stalls it too
    /\d+ token moves?, imbalance 1\.[1-3]\d+ to 1\.0\d+/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
)
/** Lines of `local add` whose number depends on the speed of the machine. */
const PROGRESS = /^ +\[[#.]+\] .* ranges, |^Waiting for /

function normalize(line: string): string {
  return line.replace(VOLATILE, '*').replace(/\s+/g, ' ').trim()
}

/** Whether `output` has the lines of `shown`, in which a line `...` stands for any lines. */
function matches(shown: string, output: string): boolean {
  const splitLines = (text: string): string[] =>
    text
      .trimEnd()
      .split('\n')
      .filter((line) => !PROGRESS.test(line))
      .map(normalize)
  const pattern = splitLines(shown).map((line) =>
    line === '...' ? '(?:.*\\n)*' : `${line.replace(/[^\w ]/g, '\\$&')}\\n`,
  )
  return new RegExp(`^${pattern.join('')}$`).test(`${splitLines(output).join('\n')}\n`)
}

/** Replaces the ports of a cluster at base port `from` with those of one at `to`. */
function shiftPorts(text: string, from: number, to: number): string {
  return text.replace(/(?<=:)\d{4,5}\b/g, (port) =>
    PORT_OFFSETS.includes(Number(port) - from) ? String(Number(port) - from + to) : port,
  )
}

const cluster = new LiveCluster()
afterAll(() => cluster.close())

/** Runs a command that starts no process or thread, as in a terminal of 80 columns without colours. */
async function runInTerminal(args: readonly string[]): Promise<CommandResult> {
  const context = new FakeContext()
  context.cwd = cluster.folder
  context.time = Date.now()
  context.env = { NO_COLOR: '1' }
  context.out.terminal = true
  const code = await runCli(args, context)
  return { code, out: context.out.text, err: context.err.text }
}

/** Runs a command of the page on free ports, and returns its output as a reader would see it. */
async function runCommand(command: string, basePort: number): Promise<string> {
  const [, ...args] = shiftPorts(command, DEFAULT_BASE_PORT, basePort)
    .replace('local up', `local up --base-port ${basePort}`)
    .split(' ')
  const { code, out, err } =
    command.startsWith('murmur local') || command.startsWith('murmur simulate')
      ? await cluster.murmur(...args)
      : await runInTerminal(args)
  if (code !== 0) throw new Error(`${command} exited with ${code}: ${err}`)
  return shiftPorts(out, basePort, DEFAULT_BASE_PORT).replaceAll(
    getInvocationName(cluster.program, cluster.folder),
    'murmur',
  )
}

test('shown output matches with other host IDs and omitted lines, but not with other values', () => {
  const shown = '...\nDN  n3  25.0%  246bb000  rack1\n3 up\n'
  const output = 'UN n1\nDN n3 19.4% 3b0efff5 rack1\n3 up\n'
  expect(matches(shown, output)).toBe(true)
  expect(matches(shown, output.replace('DN', 'UN'))).toBe(false)
  expect(matches(shown, output.replace('n3', 'n2'))).toBe(false)
  expect(matches(shown, output.replace('3 up', '4 up'))).toBe(false)
  expect(matches(shown, `${output}another line\n`)).toBe(false)
})

test(
  'every command of the tutorial succeeds and prints what the page shows',
  async () => {
    await ensureBuilt()
    const basePort = await freeBasePort()
    const page = readFileSync(PAGE, 'utf8')
    const steps = [...page.matchAll(STEP)]
    expect(steps.length).toBeGreaterThan(15)

    const updated: string[] = []
    for (const [step, command = '', shown = ''] of steps) {
      const deadline = Date.now() + (EVENTUAL.test(command) ? RETRY_TIMEOUT_MS : 0)
      let output = await runCommand(command, basePort)
      while (!matches(shown, output) && Date.now() < deadline) {
        await sleep(RETRY_INTERVAL_MS)
        output = await runCommand(command, basePort)
      }
      updated.push(matches(shown, output) ? step : `$ ${command}\n${output}`)
    }

    const actual = page.replace(STEP, () => updated.shift() ?? '')
    if (REWRITE) writeFileSync(PAGE, actual)
    else expect(actual).toBe(page)
  },
  4 * TEST_TIMEOUT_MS,
)
