/**
 * Types the commands of the chapter on deployment, in a copy of the course with the book's solution.
 * The tests are the steps of one session. Skipped if Supervisor or curl is missing.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fences } from '../../book/workshop/book.ts'
import { isOneInclude } from '../../book/workshop/includes.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { freeAddress } from '../harness/ports.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'
import { Checkout } from './checkout.ts'
import { isInstalled } from './reader.ts'

const NODES = ['n1', 'n2', 'n3']

/** The chapter's blocks of commands in order, except the one that installs Supervisor. */
function readCommandBlocks(): string[] {
  return fences(readFileSync('book/src/30.1-deployment.md', 'utf8'))
    .filter(({ kind, body }) => kind === 'sh' && !isOneInclude(body))
    .map(({ body }) => body)
    .filter((body) => !body.includes('pip install'))
}

const hasTools = isInstalled('supervisord --version', 0) && isInstalled('curl --version', 0)
const describeIfInstalled = hasTools ? describe : describe.skip

describeIfInstalled('the deployment of chapter 30.1', () => {
  const blocks = readCommandBlocks()
  let checkout: Checkout
  let deployment = ''

  /** Runs a script until its first error. `npm run mine` runs the copy of the course. */
  function run(script: string, cwd = deployment): { status: number | null; output: string } {
    const npm = `npm() { shift 3; (cd '${checkout.folder}'; node book/course/mine.ts "$@"); }`
    const { status, stdout, stderr } = spawnSync('sh', ['-ec', `${npm}\n${script}`], {
      cwd,
      encoding: 'utf8',
      timeout: TEST_TIMEOUT_MS,
    })
    return { status, output: stdout + stderr }
  }

  /** Runs the chapter's next block, and returns the JSON responses that it prints. */
  function typeNextBlock({ status = 0, cwd = deployment } = {}): unknown[] {
    const result = run(assertDefined(blocks.shift(), 'another block of commands'), cwd)
    expect(result).toEqual({ status, output: result.output })
    return (result.output.match(/^\{.*\}$/gm) ?? []).map((line) => JSON.parse(line) as unknown)
  }

  /** Polls once a second, because each attempt starts processes. */
  const awaitHealth = (): Promise<void> =>
    until(async () => {
      await sleep(1000)
      return NODES.every((node) => run(`./request.sh ${node} /health`).status === 0)
    }, 'three healthy nodes')

  const getPids = (): string[] => run('supervisorctl pid n1 n2 n3').output.trim().split('\n')
  const getReleases = (): string[] =>
    NODES.map((node) => readlinkSync(join(deployment, node, 'release')).replace('../releases/', ''))

  beforeAll(async () => {
    checkout = await Checkout.create()
    deployment = checkout.path('deploy')
    expect(checkout.runMine('take', '30').status).toBe(0)
  })

  afterAll(async () => {
    const pidFile = join(deployment, 'supervisord.pid')
    if (existsSync(pidFile)) run('supervisorctl shutdown')
    await until(() => !existsSync(pidFile), 'the end of Supervisor')
    checkout.remove()
  })

  test('three services of a release become healthy, and replicate a row', async () => {
    typeNextBlock({ cwd: checkout.folder })
    // Other tests run at the same time, so the nodes get free ports.
    const addresses = await Promise.all(NODES.map(() => freeAddress()))
    for (const node of NODES) {
      const path = join(deployment, node, 'settings.json')
      const replace = (_: string, digit: string): string => addresses[Number(digit) - 1] ?? ''
      writeFileSync(path, readFileSync(path, 'utf8').replace(/127\.0\.0\.1:797(\d)/g, replace))
    }
    typeNextBlock()
    typeNextBlock()
    await awaitHealth()

    expect(typeNextBlock()).toEqual([{ written: true }, { value: 'tea' }])
    expect(typeNextBlock()).toEqual([{ version: '1', unreachable: [] }])
  })

  test('a node that crashes and one that hangs are restarted, and the third is not', async () => {
    const before = getPids()
    typeNextBlock()
    await awaitHealth()
    expect(getPids().map((pid, i) => pid !== before[i])).toEqual([false, true, true])
  })

  test('a rolling restart installs a new release and keeps the row', () => {
    expect(typeNextBlock()).toEqual([{ version: '2', unreachable: [] }, { value: 'tea' }])
    expect(getReleases()).toEqual(['2', '2', '2'])
  })

  test('a rolling restart halts at a node that runs but cannot communicate', () => {
    typeNextBlock({ status: 1 })
    expect(getReleases()).toEqual(['1', '2', '2'])
    expect(run('./request.sh n2 /rows/breakfast').output).toBe('{"value":"tea"}\n')
  })

  test('the repaired node becomes healthy, and the services stop', async () => {
    typeNextBlock()
    await awaitHealth()
    typeNextBlock()
    await until(() => !existsSync(join(deployment, 'supervisord.pid')), 'the end of Supervisor')
    expect(NODES.filter((node) => existsSync(join(deployment, node, 'api.sock')))).toEqual([])
    expect(blocks).toEqual([])
  })

  test('a release is never overwritten', () => {
    expect(run('npm run mine -- package 1').status).toBe(2)
  })

  test.each([
    {
      fault: 'a misspelled setting',
      plant: `sed s/peers/pears/ ../n1/settings.json >settings.json`,
    },
    {
      fault: 'a host name',
      plant: `sed s/127.0.0.1/localhost/ ../n1/settings.json >settings.json`,
    },
    { fault: 'a short key', plant: 'echo secret >key' },
  ])('a node with $fault exits with code 2, and writes no data', ({ plant }) => {
    const folder = mkdtempSync(join(deployment, 'faulty-'))
    const script = `cp ../n1/key ../n1/settings.json .; ${plant}; node ../releases/1/node.mjs`
    expect(run(script, folder).status).toBe(2)
    expect(existsSync(join(folder, 'data'))).toBe(false)
  })
})
