/** Tests the agent process: signals, exit codes, log output, --program and systemd notification. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { createSocket } from 'node:dgram'
import { EventEmitter, once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { createGrant } from '../../../src/features/security/api/grants.ts'
import { runAgentProcess } from '../../../src/compose/agent-process.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { freeAddress } from '../../harness/ports.ts'
import { PROCESS_PAUSE_EVENTS, until } from '../../harness/until.ts'

let base = ''

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-process-'))
})

afterEach(() => rm(base, { recursive: true, force: true }))

/** A stand-in for `process` that captures output and the exit code. Tests emit signals on it. */
class FakeProcess extends EventEmitter {
  readonly env: Record<string, string> = {}
  readonly stdout = new PassThrough()
  readonly stderr = new PassThrough()
  exitCode: number | undefined
  out = ''
  err = ''

  constructor() {
    super()
    this.stdout.on('data', (chunk: Buffer) => (this.out += chunk.toString()))
    this.stderr.on('data', (chunk: Buffer) => (this.err += chunk.toString()))
  }

  exit(code: number): void {
    this.exitCode = code
  }

  events(): readonly string[] {
    const events = [...this.out.matchAll(/"event":"([^"]+)"/g)].map((match) => match[1] ?? '')
    return events.filter((event) => !PROCESS_PAUSE_EVENTS.includes(event))
  }
}

function startProcess(
  settings: Readonly<Record<string, unknown>>,
  host = new FakeProcess(),
): { readonly host: FakeProcess; readonly code: Promise<number> } {
  const defaults = { name: 'n1', bind: '127.0.0.1:0', api: 'off', dataDir: join(base, 'data') }
  return { host, code: runAgentProcess(configurationOf({ ...defaults, ...settings }), host) }
}

test.each([
  ['SIGTERM', '"drained":true'],
  ['SIGINT', '"drained":false'],
])(
  '%s stops the agent cleanly, and each event is logged as a JSON line',
  async (signal, expectedField) => {
    const { host, code } = startProcess({ logFormat: 'json' })
    await until(() => host.events().includes('agent.ready'))
    host.emit(signal)
    expect(await code).toBe(0)
    expect(host.out).toContain(expectedField)
    expect(host.events()).toEqual([
      'gossip.started',
      'member.up',
      'agent.ready',
      'agent.stopping',
      'self.left',
      'agent.stopped',
    ])
    for (const line of host.out.trim().split('\n')) {
      const level = PROCESS_PAUSE_EVENTS.some((event) => line.includes(event))
        ? expect.anything()
        : 'info'
      expect(JSON.parse(line)).toMatchObject({ node: 'n1', agent: 'n1', level })
    }
    // On a busy machine, the log ends with the count of the pauses.
    expect(host.err.replace(/.*node\.stalled.*\n/, '')).toBe('')
    expect(host.listenerCount('SIGTERM')).toBe(0)
  },
)

test.each([true, false])(
  '--new shows the address that other hosts need (terminal: %s)',
  async (isTTY) => {
    const host = new FakeProcess()
    Object.assign(host.stdout, { isTTY })
    const bind = await freeAddress()
    const { code } = startProcess({ new: true, bind }, host)
    const getInstructions = (): string =>
      /(murmur1-|join-token)[^]*/.exec(host.out + host.err)?.[0] ?? ''
    await until(() => getInstructions() !== '')
    expect(getInstructions()).toContain(bind)
    host.emit('SIGTERM')
    expect(await code).toBe(0)
  },
)

test('SIGHUP reloads files, and stops the agent only if it runs in a terminal', async () => {
  const tokensFile = join(base, 'tokens')
  await writeFile(tokensFile, `${createGrant('ann', 'read').line}\n`)
  const { host, code } = startProcess({ api: '127.0.0.1:0', tokensFile })
  await until(() => host.out.includes('agent.ready'))
  host.emit('SIGHUP')
  await until(() => host.err.includes('SIGHUP'))
  expect(host.out).not.toContain('agent.stopping')
  Object.assign(host.stdout, { isTTY: true })
  host.emit('SIGHUP')
  expect(await code).toBe(0)
})

test('a corrupt row store exits with code 5, so supervisors do not restart', async () => {
  const rows = join(base, 'data', 'rows')
  await mkdir(rows, { recursive: true })
  await writeFile(join(rows, '000005.ldb'), '')
  const { host, code } = startProcess({ kv: true })
  expect(await code).toBe(5)
  expect(host.err).toContain('(rows.damaged)')
})

test('a second signal exits at once', async () => {
  const { host, code } = startProcess({ leaveTimeout: 800 })
  await until(() => host.out.includes('agent.ready'))
  host.emit('SIGINT')
  host.emit('SIGINT')
  expect(host.exitCode).toBe(130)
  host.emit('SIGTERM')
  expect(host.exitCode).toBe(143)
  await code
})

test('the text log format has one readable line per event', async () => {
  const { host, code } = startProcess({})
  await until(() => host.out.includes('agent.ready'))
  host.emit('SIGTERM')
  await code
  expect(host.out.split('\n')[1]).toMatch(/^\d{4}-.*Z info {2}member\.up address=127\.0\.0\.1:\d+ /)
})

test('nothing below the log level is written', async () => {
  const { host, code } = startProcess({ logLevel: 'error' })
  // The node manifest is written at the first event, so the agent has started by then.
  await until(() => existsSync(join(base, 'data/witness.json')))
  host.emit('SIGTERM')
  await code
  expect(host.out).toBe('')
})

test.each(['text', 'json'])(
  'a startup failure is one line on stderr in %s format',
  async (logFormat) => {
    await writeFile(join(base, 'file'), '')
    const { host, code } = startProcess({ dataDir: join(base, 'file'), logFormat })
    expect(await code).toBe(1)
    expect(host.out).toBe('')
    expect(host.err.trim().split('\n')).toHaveLength(1)
    expect(host.err).toMatch(/The data directory .* cannot be used .*\(data\.unwritable\)/)
  },
)

test('startup warnings carry the node name, and the host ID once there is one', async () => {
  const runForFirstWarning = async (): Promise<Record<string, unknown>> => {
    const host = new FakeProcess()
    const dataDir = join(base, 'data')
    const settings = { name: 'n1', bind: '127.0.0.1:0', api: 'off', dataDir, logFormat: 'json' }
    const code = runAgentProcess(configurationOf(settings), host, { warnings: ['mind this'] })
    await until(() => host.out.includes('agent.ready'))
    host.emit('SIGTERM')
    await code
    return JSON.parse(host.err.split('\n')[0] ?? '') as Record<string, unknown>
  }
  expect(await runForFirstWarning()).toMatchObject({
    message: 'mind this',
    node: 'n1',
    hostId: null,
  })
  const hostId = expect.stringMatching(/^[\da-f-]{36}$/)
  expect(await runForFirstWarning()).toMatchObject({
    message: 'mind this',
    node: 'n1',
    agent: 'n1',
    hostId,
  })
})

test('a data directory of another cluster exits with code 5', async () => {
  const first = startProcess({})
  await until(() => first.host.out.includes('agent.ready'))
  first.host.emit('SIGTERM')
  expect(await first.code).toBe(0)
  const { host, code } = startProcess({ cluster: 'other' })
  expect(await code).toBe(5)
  expect(host.err).toContain('belongs to cluster murmuration')
})

test('a --program that throws stops the agent with exit code 1', async () => {
  const program = join(base, 'inside.mjs')
  await writeFile(program, 'export default ({ name }) => { throw new Error(`${name} is full`) }')
  const { host, code } = startProcess({ program, logFormat: 'json' })
  expect(await code).toBe(1)
  expect(host.err).toContain('failed: n1 is full.')
  expect(host.events()).toContain('self.left')
})

test('stopping the agent while its --program waits to join is not a failure', async () => {
  const program = join(base, 'waiting.mjs')
  await writeFile(program, 'export default async (agent) => { await agent.joined }')
  // A seed that never responds.
  const silent = createSocket('udp4').bind(0, '127.0.0.1')
  await once(silent, 'listening')
  const seeds = [`127.0.0.1:${silent.address().port}`]
  const { host, code } = startProcess({ program, seeds, logFormat: 'json' })
  await until(() => host.events().includes('agent.ready'))
  host.emit('SIGTERM')
  const exit = await code
  silent.close()
  expect(host.err).not.toContain('program.failed')
  expect(exit).toBe(0)
})

test('a --program that fails after the agent has stopped is reported', async () => {
  const program = join(base, 'saving.mjs')
  const work = 'await agent.stop("now"); await new Promise(setImmediate); throw Error("not saved")'
  await writeFile(program, `export default async (agent) => { ${work} }`)
  const { host, code } = startProcess({ program })
  expect(await code).toBe(0)
  await until(() => host.err.includes('had stopped: not saved.'))
})

test('a --program that cannot be loaded prevents startup', async () => {
  const missing = startProcess({ program: join(base, 'none.mjs') })
  expect(await missing.code).toBe(1)
  expect(missing.host.err).toMatch(/none\.mjs: .* --program\. \(program\.missing\)/)
  await writeFile(join(base, 'empty.mjs'), '')
  const empty = startProcess({ program: join(base, 'empty.mjs') })
  expect(await empty.code).toBe(1)
  expect(empty.host.err).toContain('default export')
  expect(existsSync(join(base, 'data'))).toBe(false)
})

test('systemd gets the ready notification and watchdog pings', async () => {
  const host = new FakeProcess()
  const notifyLog = join(base, 'heard')
  const notifyScript = `#!/bin/sh\necho "$@" "$NOTIFY_SOCKET" >>'${notifyLog}'\n`
  await writeFile(join(base, 'systemd-notify'), notifyScript, { mode: 0o755 })
  Object.assign(host.env, { NOTIFY_SOCKET: '/run/it', WATCHDOG_USEC: '100000', PATH: base })
  const { code } = startProcess({}, host)
  const readNotifications = (): readonly string[] =>
    existsSync(notifyLog) ? readFileSync(notifyLog, 'utf8').trim().split('\n') : []
  const watchdogLine = 'WATCHDOG=1 /run/it'
  await until(() => readNotifications().filter((line) => line === watchdogLine).length > 1)
  await until(() => readNotifications().includes('--ready /run/it'))
  host.emit('SIGTERM')
  expect([await code, host.err]).toEqual([0, ''])
})

test('systemd notifications continue after one fails', async () => {
  const host = new FakeProcess()
  const notifyLog = join(base, 'heard')
  const notifyScript = `#!/bin/sh\necho "$@" >>'${notifyLog}'\nread n <'${notifyLog}.n'\necho $((n + 1)) >'${notifyLog}.n'
    case $n in 0 | 3) echo 'no answer' >&2; exit 1 ;; esac\n`
  await writeFile(`${notifyLog}.n`, '0\n')
  await writeFile(join(base, 'systemd-notify'), notifyScript, { mode: 0o755 })
  Object.assign(host.env, { NOTIFY_SOCKET: '/run/it', WATCHDOG_USEC: '100000', PATH: base })
  const { code } = startProcess({}, host)
  const readNotifications = (): readonly string[] =>
    existsSync(notifyLog) ? readFileSync(notifyLog, 'utf8').trim().split('\n') : []
  await until(() => readNotifications().length > 5)
  host.emit('SIGTERM')
  expect(await code).toBe(0)
  const watchdogLine = 'WATCHDOG=1'
  expect(readNotifications().slice(0, 6)).toEqual([
    '--ready',
    '--ready',
    watchdogLine,
    watchdogLine,
    watchdogLine,
    watchdogLine,
  ])
  const errorLines = host.err.trim().split('\n')
  expect(errorLines).toHaveLength(2)
  expect(errorLines).toEqual(errorLines.map(() => expect.stringContaining('no answer')))
})

test('without systemd-notify the agent runs and warns once', async () => {
  const host = new FakeProcess()
  Object.assign(host.env, { NOTIFY_SOCKET: '/run/it', WATCHDOG_USEC: '10000', PATH: base })
  const { code } = startProcess({}, host)
  await until(() => host.err.includes('systemd'))
  host.emit('SIGTERM')
  expect(await code).toBe(0)
  expect(host.err.trim().split('\n')).toEqual([expect.stringContaining('systemd')])
})
