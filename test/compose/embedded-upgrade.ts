/**
 * `node embedded-upgrade.ts disk|ephemeral FOLDER`: upgrades an application with embedded agents under
 * PM2, as docs/upgrade.md says, and rolls it back in between. Each deployment has a new release directory.
 * It uses the default ports, so it needs a network namespace. The first failure ends the script.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { Client } from '../../src/client/index.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { waitForExit } from '../harness/live-cluster.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { until } from '../harness/until.ts'
import { UpgradeLoad } from '../released/upgrade-load.ts'
import { HAS_NEW_LEVEL } from '../cluster/feature-levels.ts'

const INSTANCES = 3
const [kind, home = ''] = process.argv.slice(2)
const hasDisk = kind === 'disk'
const libraries = { old: dirname(dirname(buildCommit(LAST_RELEASE))), new: resolve('.') }
/** Each instance appends its events to one journal, so their order is that of real time. */
const APPLICATION = `
  import { appendFileSync } from 'node:fs'
  import { runAgent } from 'murmuration-cluster'
  const note = (event, fields) =>
    appendFileSync('journal', JSON.stringify({ event, pid: process.pid, ...fields }) + '\\n')
  const agent = await runAgent({ cluster: 'shop', expect: 1, ${hasDisk ? 'kv' : 'ephemeral'}: true })
  await agent.joined
  note('joined', { api: agent.api })
  await agent.lead('reports', async ({ token, signal }) => {
    note('leads', { token })
    await new Promise((resolve) => signal.addEventListener('abort', () => resolve(note('ends'))))
  })`

interface Entry {
  readonly event: 'joined' | 'leads' | 'ends'
  readonly pid: number
  readonly api?: string
  readonly token?: number
}

let releaseCount = 0

function readJournal(...events: readonly Entry['event'][]): Entry[] {
  const lines = readFileSync(join(home, 'journal'), 'utf8').split('\n').slice(0, -1)
  return lines
    .map((line) => JSON.parse(line) as Entry)
    .filter(({ event }) => events.includes(event))
}

const listInstances = (): Entry[] => readJournal('joined').slice(-INSTANCES)
const listUrls = (): string[] => listInstances().map(({ api }) => `http://${api}`)
const connect = (): Client => new Client({ agents: listUrls() })

/** PM2 gets a home of its own, and neither looks for updates nor contacts its vendor. */
async function run(script: string): Promise<string> {
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_DISCRETE_MODE: 'true',
    PM2_NO_INTERACTION: 'true',
  }
  const { code, out, err } = await waitForExit(spawn('sh', ['-ec', script], { cwd: home, env }))
  assert.equal(code, 0, `${script}\n${out}${err}`)
  return out
}

/** Writes a release, and points the link `current` at it. */
function writeRelease(library: keyof typeof libraries): void {
  const release = join(home, 'releases', String(++releaseCount))
  mkdirSync(join(release, 'node_modules/.bin'), { recursive: true })
  symlinkSync(libraries[library], join(release, 'node_modules/murmuration-cluster'))
  symlinkSync('../murmuration-cluster/dist/murmur.js', join(release, 'node_modules/.bin/murmur'))
  writeFileSync(join(release, 'package.json'), '{ "name": "shop" }')
  writeFileSync(join(release, 'leader.mjs'), APPLICATION)
  rmSync(join(home, 'current'), { force: true })
  symlinkSync(release, join(home, 'current'))
}

/** Waits until all instances are new members, and one of them leads. */
async function deploy(library: keyof typeof libraries, command: string): Promise<void> {
  const start = Date.now()
  const before = readJournal('joined').length
  writeRelease(library)
  await run(command)
  await until(() => readJournal('joined').length >= before + INSTANCES, 'all instances to join')
  await until(() => {
    const last = readJournal('leads', 'ends').at(-1)
    return last?.event === 'leads' && listInstances().some(({ pid }) => pid === last.pid)
  }, 'a leader')
  assert.equal(readJournal('joined').length, before + INSTANCES)
  console.log(`ok      ${library}: ${command} (${Math.round((Date.now() - start) / 1000)} s)`)
}

async function waitForLevel(level: number): Promise<void> {
  await until(async () => (await connect().cluster()).features === level, `the level ${level}`)
}

async function raiseLevel(): Promise<void> {
  if (!HAS_NEW_LEVEL) return
  const isAdvised = async (): Promise<boolean> =>
    (await connect().doctor()).findings.some(({ code }) => code === 'features.unused')
  await until(isAdvised, "the doctor's advice")
  // After a reload, no instance may have the default port.
  await run(`current/node_modules/.bin/murmur config upgrade --api ${listUrls()[0]}`)
  await waitForLevel(MAX_FEATURE_LEVEL)
}

function assertOneLeaderAtATime(): void {
  const events = readJournal('leads', 'ends').map(({ event }) => event)
  assert.ok(events.every((event, index) => event === (index % 2 === 0 ? 'leads' : 'ends')))
  const tokens = readJournal('leads').map(({ token = 0 }) => token)
  assert.ok(tokens.every((token, index) => token > (tokens[index - 1] ?? 0)))
}

const START = `pm2 start ${home}/current/leader.mjs --cwd ${home} --instances ${INSTANCES} --kill-timeout 20000`
const RELOAD = 'pm2 reload leader --parallel 1'
const RESTART = 'pm2 restart leader'

async function upgradeWithRows(): Promise<void> {
  await connect().ensureKeyspace('shop', { dc1: INSTANCES })
  const load = new UpgradeLoad({ urls: listUrls })
  await load.start()
  for (const [library, command] of [
    ['new', RESTART],
    ['old', RELOAD],
    ['new', RELOAD],
  ] as const) {
    await deploy(library, command)
    await waitForLevel(BASE_FEATURE_LEVEL)
    await load.waitForProgress()
  }
  // The last reload has left a member down that ran the old release.
  await deploy('new', RELOAD)
  await raiseLevel()
  await deploy('new', RESTART)
  // The ring has one member more than there are instances.
  assert.deepEqual(await load.finish('QUORUM'), [])
  console.log(JSON.stringify(load.summarize()))
}

async function upgradeEphemeral(): Promise<void> {
  const { clusterId } = await connect().cluster()
  for (const library of ['new', 'old', 'new'] as const) await deploy(library, RELOAD)
  await raiseLevel()
  assert.equal((await connect().cluster()).clusterId, clusterId)
  await deploy('old', RESTART)
  await waitForLevel(BASE_FEATURE_LEVEL)
}

try {
  writeFileSync(join(home, 'journal'), '')
  await deploy('old', START)
  await (hasDisk ? upgradeWithRows() : upgradeEphemeral())
  assertOneLeaderAtATime()
} catch (error) {
  process.exitCode = 1
  console.error('FAILED', error, await run('tail -n 30 journal .pm2/logs/*'))
}
// All other processes end with the PID namespace.
process.exit()
