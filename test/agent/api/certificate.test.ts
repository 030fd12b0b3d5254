/** Tests the API over HTTPS: certificate reload, expiry warnings and use from the CLI. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect, type TLSSocket } from 'node:tls'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { openCertificate } from '../../../src/agent/api/certificate.js'
import { runAgent } from '../../../src/agent/agent.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { silentLog } from '../../../src/agent/events/log.js'
import { metricsText } from '../../../src/agent/api/metrics.js'
import { doctorOf } from '../../../src/agent/api/ring-reports.js'
import { RunningAgent, type Agent } from '../../../src/agent/running.js'
import type { Finding } from '../../../src/cluster/reports/finding.js'
import { newGrant } from '../../../src/agent/api/grants.js'
import { buildCommand } from '../../cli/live-cluster.js'
import { until } from '../../until.js'
import { ended, first, renewed, type Pem } from './certificates.js'

const root = new URL('../../../', import.meta.url).pathname

let base = ''
let agent: Agent | undefined
let words: string[] = []

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-https-'))
  words = []
  await keep(first)
})

afterEach(async () => {
  await agent?.stop('now')
  agent = undefined
  await rm(base, { recursive: true, force: true })
})

async function keep({ cert, key }: Pem): Promise<void> {
  await writeFile(join(base, 'key.pem'), key)
  await writeFile(join(base, 'cert.pem'), cert)
}

async function start(given: Readonly<Record<string, unknown>> = {}): Promise<Agent> {
  const own = { name: 'a', bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, 'data') }
  const files = { apiCert: join(base, 'cert.pem'), apiKey: join(base, 'key.pem') }
  const log = { ...silentLog, say: (_: unknown, text: string) => void words.push(text) }
  agent = await runAgent(configurationOf({ ...own, ...files, expect: 1, ...given }), { log })
  await agent.ready
  return agent
}

/** Returns the common name of the certificate that the agent presents. */
async function shownBy({ api }: Agent): Promise<string> {
  const { port } = new URL(`http://${api}`)
  const ca = [first.cert, renewed.cert]
  const socket: TLSSocket = connect({ host: '127.0.0.1', port: Number(port), ca })
  await once(socket, 'secureConnect')
  const { CN } = socket.getPeerCertificate().subject
  socket.destroy()
  return String(CN)
}

test('a renewed certificate is served without a restart, once its key is also in place', async () => {
  const started = await start()
  expect(await shownBy(started)).toBe('murmur.test')
  await writeFile(join(base, 'cert.pem'), renewed.cert)
  await until(() => words.some((each) => each.includes('keeps its previous certificate')))
  expect(await shownBy(started)).toBe('murmur.test')
  await keep(renewed)
  await until(() => words.some((each) => each.startsWith('Reloaded')))
  expect(await shownBy(started)).toBe('murmur.renewed')
})

test('the doctor, a metric and the log report an expired certificate until it is renewed', async () => {
  await keep(ended)
  const started = await start()
  if (!(started instanceof RunningAgent)) throw new TypeError('not run here')
  const { sources } = started
  const found = (): Finding<string>[] =>
    doctorOf(sources).findings.filter(({ code }) => code.startsWith('certificate.'))
  await until(() => found().length === 1)
  expect(found()).toMatchObject([
    {
      code: 'certificate.ends',
      node: 'a',
      grave: true,
      what: expect.stringContaining('2025-01-01'),
    },
  ])
  const end = 'murmur_api_certificate_end_timestamp_seconds'
  expect(await metricsText(sources)).toContain(`\n${end} ${Date.UTC(2025, 0, 1) / 1000}\n`)
  expect(words.filter((each) => each.includes('2025-01-01'))).toHaveLength(1)
  await writeFile(join(base, 'key.pem'), 'no key')
  await until(() => found().some(({ code }) => code === 'certificate.refused'))
  await keep(renewed)
  await until(() => found().length === 0)
})

test('the expiry warning starts 14 days ahead and becomes critical after expiry', async () => {
  const files = { apiCert: join(base, 'cert.pem'), apiKey: join(base, 'key.pem') }
  const DAY = 86_400_000
  const saidAt = async (end: number, days: number): Promise<unknown> => {
    let finding: Finding | undefined
    const certificate = await openCertificate(
      files,
      () => undefined,
      () => end - days * DAY,
    )
    certificate.begin({ tell: (found) => (finding = found), over: () => (finding = undefined) })
    certificate.close()
    return finding && [finding.grave, finding.evidence]
  }
  const end = Date.parse('2126-11-26T02:13:33Z')
  expect(await saidAt(end, 14.1)).toBeUndefined()
  expect(await saidAt(end, 13.9)).toEqual([false, expect.objectContaining({ daysLeft: 13 })])
  expect(await saidAt(end, 0.1)).toEqual([false, expect.objectContaining({ daysLeft: 0 })])
  expect(await saidAt(end, -0.1)).toEqual([true, expect.objectContaining({ daysLeft: -1 })])
})

test('startup fails if the key is missing or does not match the certificate', async () => {
  await writeFile(join(base, 'cert.pem'), renewed.cert)
  await expect(start()).rejects.toMatchObject({ code: 'certificate.refused' })
  await expect(start({ apiKey: '' })).rejects.toMatchObject({
    code: 'certificate.refused',
    message: expect.stringContaining('no private key'),
  })
})

test('a key of the wrong algorithm is logged and does not replace a working pair', async () => {
  const { privateKey } = generateKeyPairSync('ed25519')
  const half = { ...first, key: String(privateKey.export({ type: 'pkcs8', format: 'pem' })) }
  const isSaid = (text: string) => () => words.some((each) => each.includes(text))
  await keep(half)
  // Released versions start with such a pair, so startup must not fail.
  const started = await start()
  await until(isSaid('cannot accept connections'))
  await keep(first)
  await until(isSaid('Reloaded'))
  await keep(half)
  await until(isSaid('keeps its previous certificate'))
  expect(await shownBy(started)).toBe('murmur.test')
})

test('an agent gossips its HTTPS scheme unless the API is on a Unix socket', async () => {
  const told = (of: Agent): string[] =>
    of.node.view(of.now()).members.flatMap(({ facts }) => facts.map(({ key }) => key))
  const secure = await start()
  expect(told(secure)).toContain('apiScheme')
  await secure.stop('now')
  const local = await start({ api: `unix:${join(base, 'api.sock')}` })
  expect(told(local)).not.toContain('apiScheme')
})

test('the CLI reads status and holds locks over HTTPS with an API token', async () => {
  await buildCommand()
  const { token, line } = newGrant('alice', 'rows')
  await writeFile(join(base, 'tokens'), line)
  await writeFile(join(base, 'token'), token)
  const started = await start({ tokensFile: join(base, 'tokens') })
  await until(() => started.node.status(started.now()).epoch !== null)
  const call = async (...args: readonly string[]): Promise<string> => {
    const env = {
      ...process.env,
      MURMUR_API: `https://${started.api}`,
      MURMUR_TOKEN_FILE: join(base, 'token'),
      NODE_EXTRA_CA_CERTS: join(base, 'cert.pem'),
    }
    const all = ['dist/murmur.js', ...args]
    const { stdout } = await promisify(execFile)(process.execPath, all, { cwd: root, env })
    return stdout
  }
  expect(JSON.parse(await call('status', '--json'))).toMatchObject({ nodes: [{ name: 'a' }] })
  // The child process inherits the connection. The lock must still be granted and released.
  expect(await call('lock', 'nightly', '--', 'sh', '-c', 'echo held $MURMUR_LOCK')).toBe(
    'held nightly\n',
  )
  expect(JSON.parse(await call('locks', '--json'))).toMatchObject({ locks: [] })
})
