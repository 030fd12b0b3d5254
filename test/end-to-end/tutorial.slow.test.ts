/**
 * Runs the commands of docs/tour.md against real agents, and compares their output with the page.
 * `npm run tutorial` replaces each output that no longer matches; shorten it with `...` afterwards.
 */
import { afterAll, expect, test } from '@jest/globals'
import { execSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { TEST_TIMEOUT_MS } from '../harness/until.js'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.js'
import { getInvocationName } from '../../src/features/local-cluster/cli/invocation.js'

const PAGE = 'docs/tour.md'
const REWRITE = process.env['TUTORIAL'] === 'rewrite'
const DEFAULT_BASE_PORT = 7946
/** The gossip and API ports of five local agents, as offsets from the base port. */
const PORT_OFFSETS = [0, 1, 2, 3, 4, 34, 35, 36, 37, 38]
/** Queries whose output depends on gossip. They are repeated until they match. */
const EVENTUAL = /^murmur (status|doctor|services)\b/
const RETRY_INTERVAL_MS = 1000
const RETRY_TIMEOUT_MS = REWRITE ? 15_000 : TEST_TIMEOUT_MS
/** A command with its prompt, and the lines up to the next command or the end of the block. */
const STEP = /^\$ (.+)\n((?:(?!\$ |```).*\n)*)/gm
/** Host IDs, loads, ownership, epochs, process IDs and range counts differ between runs. */
const VOLATILE =
  /[\da-f]{8}-[\da-f-]{27}|[\d.]+ (?:bytes|KiB)|[\d.]+%|(?<=epoch |process )\d+|\d+(?= of \d+ ranges)/g

function normalize(line: string): string {
  return line.replace(VOLATILE, '*').replace(/\s+/g, ' ').trim()
}

/** Whether `output` has the lines of `shown`, in which a line `...` stands for any lines. */
function matches(shown: string, output: string): boolean {
  const splitLines = (text: string): string[] => text.trimEnd().split('\n').map(normalize)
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

/** Runs a command of the page on free ports, and returns its output as a reader would see it. */
async function runCommand(command: string, basePort: number): Promise<string> {
  if (!command.startsWith('murmur '))
    return execSync(command, { cwd: cluster.folder, encoding: 'utf8' })
  const [, ...args] = shiftPorts(command, DEFAULT_BASE_PORT, basePort)
    .replace('local up', `local up --base-port ${basePort}`)
    .split(' ')
  const { code, out, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`${command} exited with ${code}: ${err}`)
  return shiftPorts(out, basePort, DEFAULT_BASE_PORT).replaceAll(
    getInvocationName(cluster.program, cluster.folder),
    'murmur',
  )
}

test('shown output matches with other host IDs and omitted lines, but not with other values', () => {
  const shown = '...\nDN  n3  25.0%  246bb000-5d5b-443b-8f41-f374e5f90f0d\n3 up\n'
  const output = 'UN n1\nDN n3 19.4% 3b0efff5-1eb8-483b-a2c0-4faa652d794e\n3 up\n'
  expect(matches(shown, output)).toBe(true)
  expect(matches(shown, output.replace('DN', 'UN'))).toBe(false)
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
