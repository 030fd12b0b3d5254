/** Runs the README's leader election under the launchers that applications use. */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../harness/built.ts'
import { until } from '../harness/until.ts'

const [, EXAMPLE = ''] =
  /```ts\n(import \{ runAgent \}.*?)```/s.exec(readFileSync('README.md', 'utf8')) ?? []
const NAME_SETTING = "cluster: 'shop', "
/** In pieces, because the bundler of the tests would replace it by this file's URL. */
const MODULE_URL = ['import', 'meta', 'url'].join('.')
/** Each process appends its events to one journal, so their order is that of real time. */
const NOTE = `
  import { appendFileSync } from 'node:fs'
  const note = (event, fields) => appendFileSync(process.env.HOME + '/journal',
    JSON.stringify({ event, pid: process.pid, file: ${MODULE_URL}, ...fields }) + '\\n')
`
const OBSERVE_RING = `
  const countVoters = () => {
    const locks = agent.node.ringView().current?.record.locks
    return locks?.before?.length > 0 ? undefined : locks?.voters.length
  }
  const report = (event) =>
    note('ring', { ...event?.details, size: agent.ring().members.length, voters: countVoters() })
  agent.on('ring.changed', report)
  report()
`
const OBSERVE_TERM = "note('leads'); signal.addEventListener('abort', () => note('ends'))"

interface Entry {
  readonly event: 'ring' | 'leads' | 'ends'
  readonly pid: number
  readonly file: string
  readonly size?: number
  /** The number of lock voters. Absent while they change. */
  readonly voters?: number
  readonly epoch?: number
  readonly digest?: string
}

const hasPm2 = spawnSync('sh', ['-c', 'command -v pm2']).status === 0
const testWithPm2 = hasPm2 ? test : test.skip

let home = ''
let children: ChildProcess[] = []
let hasDaemon = false
/** The standard error of all `children`. */
let warnings = ''

beforeAll(ensureBuilt)

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'launch-'))
  children = []
  hasDaemon = false
  warnings = ''
  write('journal', '')
  mkdirSync(join(home, 'node_modules'))
  symlinkSync(resolve('.'), join(home, 'node_modules/murmuration-cluster'))
})

afterEach(async () => {
  if (hasDaemon) await pm2('kill')
  await Promise.all(children.map((child) => stop(child, 'SIGKILL')))
  rmSync(home, { recursive: true, force: true, maxRetries: 5 })
})

function write(name: string, text: string): string {
  const path = join(home, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
  return path
}

/** Writes a package with the README's example, which reports its ring and its terms. */
function writeApplication(folder: string, name: string, isNamed: boolean): string {
  expect(EXAMPLE).toContain(NAME_SETTING)
  const code = EXAMPLE.replace(NAME_SETTING, isNamed ? NAME_SETTING : '')
    .replace('await agent.lead', `${OBSERVE_RING}$&`)
    .replace(/console\.log\(.*\)/, OBSERVE_TERM)
  write(`${folder}/package.json`, JSON.stringify({ name }))
  return write(`${folder}/leader.mjs`, NOTE + code)
}

/** Writes a release, points the link `current` at it, and returns its script's path by that link. */
function deploy(release: string, isNamed: boolean): string {
  writeApplication(`releases/${release}`, 'shop', isNamed)
  rmSync(join(home, 'current'), { force: true })
  symlinkSync(join(home, 'releases', release), join(home, 'current'))
  return join(home, 'current/leader.mjs')
}

/** PM2 gets a home of its own, and neither looks for updates nor contacts its vendor. */
async function pm2(...args: string[]): Promise<void> {
  hasDaemon = true
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    PM2_HOME: join(home, 'pm2'),
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_DISCRETE_MODE: 'true',
    PM2_NO_INTERACTION: 'true',
  }
  await promisify(execFile)('pm2', args, { cwd: home, env })
}

function startNode(script: string, cwd = home): ChildProcess {
  const env = { ...process.env, HOME: home }
  const child = spawn(process.execPath, [script], { cwd, env, stdio: ['ignore', 'ignore', 'pipe'] })
  child.stderr.on('data', (chunk) => (warnings += String(chunk)))
  children.push(child)
  return child
}

async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.kill(signal)) await once(child, 'exit')
}

/** Waits until each of these programs has failed, because it would have bootstrapped a second ring. */
async function expectRefusals(programs: readonly ChildProcess[]): Promise<void> {
  await until(() => programs.every(({ exitCode }) => exitCode === 1))
  await until(() => warnings.split("code: 'application.unclear'").length > programs.length)
  const pids = new Set(readJournal().map(({ pid }) => pid))
  expect(programs.filter(({ pid = 0 }) => pids.has(pid))).toEqual([])
}

function readJournal(event?: Entry['event']): Entry[] {
  const lines = readFileSync(join(home, 'journal'), 'utf8').split('\n').slice(0, -1)
  return lines
    .map((line) => JSON.parse(line) as Entry)
    .filter((entry) => event === undefined || entry.event === event)
}

const hasLed = (folder: string): boolean =>
  readJournal('leads').some(({ file }) => file.includes(`/${folder}/`))

const listRingSizes = (folder: string): number[] =>
  readJournal('ring').flatMap(({ file, size = 0 }) => (file.includes(`/${folder}/`) ? [size] : []))

function expectOneLeaderAtATime(): void {
  const events = readJournal().flatMap(({ event }) => (event === 'ring' ? [] : [event]))
  expect(events).toEqual(events.map((_, index) => (index % 2 === 0 ? 'leads' : 'ends')))
}

testWithPm2(
  'under PM2, a reload behind a moved link passes the leadership to the new release',
  async () => {
    await pm2('start', deploy('old', true), '--instances', '3', '--kill-timeout', '20000')
    await until(() => hasLed('old') && readJournal('ring').some(({ voters }) => voters === 3))
    deploy('new', true)
    await pm2('reload', 'leader', '--parallel', '1')
    await until(() => hasLed('new'))
    expectOneLeaderAtATime()
    const firstRecords = readJournal('ring').filter(({ epoch }) => epoch === 1)
    expect(new Set(firstRecords.map(({ digest }) => digest)).size).toBe(1)
  },
)

testWithPm2('under PM2, two applications without names each elect their own leader', async () => {
  for (const name of ['shop', 'blog']) {
    await pm2(
      'start',
      writeApplication(name, name, false),
      '--name',
      name,
      '--cwd',
      join(home, name),
    )
    await until(() => hasLed(name) || listRingSizes(name).includes(2))
    expect(hasLed(name)).toBe(true)
  }
})

test.each([
  { isNamed: true, cwd: 'current', how: 'by its name, from another working directory' },
  { isNamed: false, cwd: '.', how: 'without a name' },
])('a new release behind a link joins the ring of the old one $how', async ({ isNamed, cwd }) => {
  const start = (release: string): ChildProcess => {
    const script = deploy(release, isNamed)
    return startNode(isNamed ? 'leader.mjs' : script, join(home, cwd))
  }
  start('old')
  await until(() => hasLed('old'))
  start('new')
  await until(() => listRingSizes('new').includes(2) || hasLed('new'))
  expect(listRingSizes('new')).toContain(2)
  expectOneLeaderAtATime()
})

/** Writes an ephemeral application without a name, and returns a function that starts an instance. */
function prepareUnnamed(name: string): () => ChildProcess {
  const script = writeApplication(name, name, false)
  writeFileSync(script, readFileSync(script, 'utf8').replace('expect: 1', '$&, ephemeral: true'))
  return () => startNode(script, dirname(script))
}

const listRingsOf = ({ pid }: ChildProcess): Entry[] =>
  readJournal('ring').filter((entry) => entry.pid === pid)

const waitForSize = (child: ChildProcess, size: number): Promise<void> =>
  until(() => listRingsOf(child).at(-1)?.size === size)

test.each<[string, (first: ChildProcess, start: () => ChildProcess) => Promise<void>]>([
  [
    'has stopped',
    async (first, start) => {
      await waitForSize(start(), 2)
      await stop(first, 'SIGTERM')
    },
  ],
  [
    'hung while another started',
    async (first, start) => {
      first.kill('SIGSTOP')
      await waitForSize(start(), 1)
      await stop(first, 'SIGKILL')
    },
  ],
  [
    'stopped after another had rejoined',
    async (first, start) => {
      const others = [start(), start()] as const
      await until(() => others.every((other) => listRingsOf(other).at(-1)?.voters === 3))
      const [paused] = others
      paused.kill('SIGSTOP')
      await waitForSize(first, 2)
      const seen = listRingsOf(paused).length
      paused.kill('SIGCONT')
      await waitForSize(first, 3)
      await until(() => listRingsOf(paused).length > seen)
      await waitForSize(paused, 3)
      await stop(first, 'SIGTERM')
    },
  ],
])('an application stays apart from one whose instance at its port %s', async (_, vacatePort) => {
  const startShop = prepareUnnamed('shop')
  const first = startShop()
  await until(() => hasLed('shop'))
  await vacatePort(first, startShop)

  prepareUnnamed('blog')()
  await until(() => hasLed('blog') || listRingSizes('blog').some((size) => size > 1))
  expect(Math.max(...listRingSizes('blog'))).toBe(1)
})

test('a new instance without a key is refused beside one that has the loopback key', async () => {
  const script = writeApplication('shop', 'shop', true)
  startNode(script)
  await until(() => hasLed('shop'))
  const code = readFileSync(script, 'utf8').replace(NAME_SETTING, "$&encryption: 'off', ")
  const keyless = startNode(write('shop/leader.mjs', code))
  const isRefused = (): boolean => warnings.includes("code: 'keyring.rejected'")
  await until(() => isRefused() || readJournal().some(({ pid }) => pid === keyless.pid))
  expect(isRefused()).toBe(true)
})

test('a new release joins a hung instance of the former one once that has restarted', async () => {
  const former = writeApplication('releases/old', 'shop', true)
  const hung = startNode(former)
  await until(() => hasLed('old'))
  hung.kill('SIGSTOP')
  startNode(writeApplication('releases/new', 'shop', true))
  await until(() => listRingSizes('new').length > 0)
  await stop(hung, 'SIGKILL')
  startNode(former)
  await until(() => listRingSizes('new').includes(2))
  expect(listRingSizes('new').at(-1)).toBe(2)
})

test('a side script and a staging copy are refused, and leave a server its ring and its data directories', async () => {
  const server = writeApplication('shop', 'shop', true)
  const shop = dirname(server)
  const first = startNode(server, shop)
  const leads = ({ pid }: ChildProcess): boolean =>
    readJournal('leads').some((entry) => entry.pid === pid)
  const hasPeer = (): boolean =>
    readJournal('ring').some(({ pid, size }) => pid === first.pid && size === 2)
  await until(() => leads(first))

  const others = [
    startNode(write('shop/cron.mjs', `import '${server}'`), shop),
    startNode(writeApplication('staging', 'shop', true), join(home, 'staging')),
  ]
  await expectRefusals(others)
  expect(hasPeer()).toBe(false)

  const second = startNode(server, shop)
  await until(() => hasPeer() || leads(second))
  expect(leads(second)).toBe(false)
})

test('a server returns to its data directory after a side script has held it', async () => {
  const server = writeApplication('shop', 'shop', true)
  const start = async (script: string): Promise<ChildProcess> => {
    const child = startNode(script, dirname(server))
    await until(() => readJournal('ring').some(({ pid }) => pid === child.pid))
    return child
  }
  await stop(await start(server), 'SIGTERM')
  const cron = await start(write('shop/cron.mjs', `import '${server}'`))
  await expectRefusals([startNode(server, dirname(server))])
  await stop(cron, 'SIGTERM')
  const { pid } = await start(server)
  expect(readFileSync(join(home, 'shop/murmur-data/agent.pid'), 'utf8')).toBe(`${pid}\n`)
})

test('an instance without a leader names its later directory, and leads after starting over', async () => {
  const script = writeApplication('shop', 'shop', true)
  const first = startNode(script)
  await until(() => hasLed('shop'))
  const second = startNode(script)
  await until(() => readJournal('ring').some(({ pid, size }) => pid === second.pid && size === 2))
  await Promise.all([first, second].map((child) => stop(child, 'SIGTERM')))

  rmSync(join(home, 'murmur-data'), { recursive: true })
  warnings = ''
  const stuck = startNode(script)
  await until(() => warnings.includes('murmur-data-2'))
  await stop(stuck, 'SIGTERM')

  rmSync(join(home, 'murmur-data-2'), { recursive: true })
  const fresh = startNode(script)
  await until(() => readJournal('leads').some(({ pid }) => pid === fresh.pid))
})

test('a reloaded module replaces its agent, and the new code leads', async () => {
  const script = writeApplication('shop', 'shop', true)
  const server = `
    let edit = 0
    const load = () => void import('${script}?edit=' + edit++)
    process.on('SIGUSR2', load)
    load()`
  const child = startNode(write('server.mjs', server))
  for (const edit of [0, 1, 2]) {
    if (edit > 0) child.kill('SIGUSR2')
    await until(() => readJournal('leads').length > edit || listRingSizes('shop').includes(2))
    expect(readJournal('leads').at(-1)?.file).toContain(`?edit=${edit}`)
  }
  expectOneLeaderAtATime()
  expect(readdirSync(home).filter((name) => name.startsWith('murmur-data'))).toHaveLength(1)
})
