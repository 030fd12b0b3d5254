/**
 * The day of a disaster for an application that embeds its agents, with the commands of
 * docs/backup.md: three instances are saved, lost with their disks, and restored.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { assertDefined } from '../../src/base/assert.ts'
import { Client } from '../../src/client/client.ts'
import { ensureBuilt, waitForExit, type CommandResult } from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'

const MANUAL = readFileSync('docs/backup.md', 'utf8')
const SHARD_COUNT = 16

const quoteManual = (pattern: RegExp): string =>
  assertDefined(pattern.exec(MANUAL)?.[1], `${pattern.source} in docs/backup.md`)
const toUrl = (module: string): string => pathToFileURL(resolve('dist', module)).href

/** It loads each shard with a fenced read. With `HISTORY`, it also writes that into empty shards. */
const APPLICATION = `
  import { writeFileSync } from 'node:fs'
  import { runAgent } from '${toUrl('index.js')}'
  import { Client } from '${toUrl('client/index.js')}'
  const agent = await runAgent({ cluster: 'shop', expect: 1, kv: true, api: '127.0.0.1:0', minFreeDisk: 1 })
  ${quoteManual(/`(writeFileSync[^`]+)`/)}
  await agent.joined
  const client = new Client({ agents: agent.api })
  await client.ensureKeyspace('carts', { dc1: 3 })
  const shards = new Map()
  const report = () => process.send([...shards.values()])
  await agent.share('carts', {
    parts: ${SHARD_COUNT},
    answer: () => new Uint8Array(),
    async start(part, lease) {
      let { value } = await client.get('carts', lease.lock, { fence: lease })
      if (value === null && process.env.HISTORY)
        await client.put('carts', lease.lock, (value = process.env.HISTORY + part), { fence: lease })
      shards.set(part, { part, value, token: lease.token })
      report()
    },
    stop(part) {
      shards.delete(part)
      report()
    },
  })
  report()
  process.on('disconnect', () => process.exit(1))
  process.channel.unref()`

interface Shard {
  readonly part: number
  readonly value: string | null
  readonly token: number
}

interface Process {
  readonly child: ChildProcess
  readonly exited: Promise<CommandResult>
  /** What an instance serves. Absent until it has joined the ring. */
  shards?: readonly Shard[]
}

/** The working directory and the home directory of all processes. */
const folder = mkdtempSync(join(tmpdir(), 'murmur-embedded-'))
const env = {
  ...process.env,
  HOME: folder,
  PATH: `${folder}:${process.env['PATH']}`,
  MURMUR_API: '',
}
let running: Process[] = []

function launch(command: string, args: string[], more: object = {}): Process {
  const child = spawn(command, args, {
    cwd: folder,
    env: { ...env, ...more },
    stdio: ['ignore', 'pipe', 'pipe', command === 'sh' ? 'ignore' : 'ipc'],
  })
  return { child, exited: waitForExit(child) }
}

async function run(script: string): Promise<void> {
  const { code, err } = await launch('sh', ['-ec', script]).exited
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${err}`)
}

/** Fails at once if an agent or an instance exits. */
function untilWhileRunning(condition: () => boolean | Promise<boolean>): Promise<void> {
  return until(async () => {
    const ended = running.find(({ child }) => child.exitCode !== null)
    if (ended !== undefined) throw new Error(`a process has exited: ${(await ended.exited).err}`)
    return condition()
  }, String(condition))
}

async function startInstances(count: number, more: object = {}): Promise<void> {
  const instances = Array.from({ length: count }, () =>
    launch(process.execPath, ['shop.mjs'], more),
  )
  running.push(...instances)
  for (const each of instances)
    each.child.on('message', (shards: Shard[]) => (each.shards = shards))
  await untilWhileRunning(() => instances.every(({ shards }) => shards))
}

async function stopAll(signal: NodeJS.Signals): Promise<void> {
  for (const { child } of running) child.kill(signal)
  await Promise.all(running.map(({ exited }) => exited))
  running = []
}

/** Waits until every instance serves some of the shards, and returns all of them. */
async function awaitShards(): Promise<Shard[]> {
  const list = () => running.flatMap(({ shards = [] }) => shards).sort((a, b) => a.part - b.part)
  await untilWhileRunning(
    () => list().length === SHARD_COUNT && running.every(({ shards }) => shards?.length),
  )
  return list()
}

const listFolder = (prefix: string, path = folder): string[] =>
  readdirSync(path).filter((name) => name.startsWith(prefix))

beforeAll(async () => {
  await ensureBuilt()
  const murmur = `#!/bin/sh\nexec '${process.execPath}' '${resolve('dist/murmur.js')}' "$@"\n`
  writeFileSync(join(folder, 'murmur'), murmur, { mode: 0o755 })
  writeFileSync(join(folder, 'shop.mjs'), APPLICATION)
})

afterAll(async () => {
  await stopAll('SIGKILL')
  rmSync(folder, { recursive: true, force: true })
})

test("the manual's steps bring back every shard of three embedded agents, with higher fencing tokens", async () => {
  await startInstances(1, { HISTORY: 'history ' })
  await startInstances(2, { HISTORY: 'history ' })
  const saved = await awaitShards()
  const address = quoteManual(/`(MURMUR_API=[^`]+)`/).replace('/srv/shop', folder)
  await run(`${address} murmur snapshot save blue.snapshot`)
  await stopAll('SIGKILL')
  for (const name of listFolder('murmur-data')) rmSync(join(folder, name), { recursive: true })

  // A supervisor starts the application on the new disk, before anybody has thought of a restore.
  await startInstances(1)
  expect((await awaitShards()).map(({ value }) => value)).toEqual(saved.map(() => null))
  await stopAll('SIGTERM')

  await run(quoteManual(/^ +(mv murmur-data.+)$/m))
  const agent = `exec ${quoteManual(/^ +(murmur agent .+)$/m)} --min-free-disk 1`
  running.push(launch('sh', ['-c', agent]))
  const standalone = new Client({ agents: `unix:${join(folder, 'restore.sock')}` })
  const hasRing = () =>
    standalone.status().then(
      ({ epoch }) => epoch !== null,
      () => false,
    )
  await untilWhileRunning(hasRing)
  await run(quoteManual(/^ +(murmur snapshot restore .+restore\.sock)$/m))
  await stopAll('SIGINT')
  await startInstances(1)
  await startInstances(2)

  const restored = await awaitShards()
  expect(restored.map(({ value }) => value)).toEqual(saved.map(({ part }) => `history ${part}`))
  expect(Math.min(...restored.map(({ token }) => token))).toBeGreaterThan(
    Math.max(...saved.map(({ token }) => token)),
  )
  const client = new Client({ agents: readFileSync(join(folder, 'api-address'), 'utf8') })
  expect((await client.status()).nodes).toHaveLength(3)
  const movedAside = listFolder('before-restore').map((name) => listFolder('', join(folder, name)))
  expect(movedAside).toEqual([['murmur-data']])
})
