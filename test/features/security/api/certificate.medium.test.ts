/** Tests the API over HTTPS: certificate reload, expiry warnings and use from the CLI. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect, type TLSSocket } from 'node:tls'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { openCertificate } from '../../../../src/features/security/api/certificate.ts'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../../src/agent/events/log.ts'
import { renderMetrics } from '../../../../src/features/monitoring/agent/metrics.ts'
import { createDoctorReport } from '../../../../src/features/doctor/agent/doctor-report.ts'
import { RunningAgent } from '../../../../src/agent/running-agent.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { ensureBuilt } from '../../../harness/live-cluster.ts'
import { until } from '../../../harness/until.ts'
import { expiredPem, initialPem, renewedPem, type Pem } from './certificates.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

const root = fileURLToPath(new URL('../../../../', import.meta.url))

let base = ''
let agent: Agent | undefined
let logLines: string[] = []

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-https-'))
  logLines = []
  await writePemFiles(initialPem)
})

afterEach(async () => {
  await agent?.stop('now')
  agent = undefined
  await rm(base, { recursive: true, force: true })
})

async function writePemFiles({ cert, key }: Pem): Promise<void> {
  await writeFile(join(base, 'key.pem'), key)
  await writeFile(join(base, 'cert.pem'), cert)
}

async function startAgent(settings: Readonly<Record<string, unknown>> = {}): Promise<Agent> {
  const defaults = {
    name: 'a',
    bind: '127.0.0.1:0',
    api: '127.0.0.1:0',
    dataDir: join(base, 'data'),
  }
  const files = { apiCert: join(base, 'cert.pem'), apiKey: join(base, 'key.pem') }
  const log = { ...silentLog, say: (_: unknown, text: string) => void logLines.push(text) }
  agent = await runAgent(configurationOf({ ...defaults, ...files, expect: 1, ...settings }), {
    log,
  })
  await agent.ready
  return agent
}

/** Returns the common name of the certificate that the agent presents. */
async function fetchCommonName({ api }: Agent): Promise<string> {
  const { port } = new URL(`http://${api}`)
  const ca = [initialPem.cert, renewedPem.cert]
  const socket: TLSSocket = connect({ host: '127.0.0.1', port: Number(port), ca })
  await once(socket, 'secureConnect')
  const { CN } = socket.getPeerCertificate().subject
  socket.destroy()
  return String(CN)
}

test('a renewed certificate is served without a restart, once its key is also in place', async () => {
  const started = await startAgent()
  expect(await fetchCommonName(started)).toBe('murmur.test')
  await writeFile(join(base, 'cert.pem'), renewedPem.cert)
  await until(() => logLines.some((each) => each.includes('keeps its previous certificate')))
  expect(await fetchCommonName(started)).toBe('murmur.test')
  await writePemFiles(renewedPem)
  await until(() => logLines.some((each) => each.startsWith('Reloaded')))
  expect(await fetchCommonName(started)).toBe('murmur.renewed')
})

test('the doctor, a metric and the log report an expired certificate until it is renewed', async () => {
  await writePemFiles(expiredPem)
  const started = await startAgent()
  if (!(started instanceof RunningAgent)) throw new TypeError('not run here')
  const { sources } = started
  const listFindings = (): Finding<string>[] =>
    createDoctorReport(sources).findings.filter(({ code }) => code.startsWith('certificate.'))
  await until(() => listFindings().length === 1)
  expect(listFindings()).toMatchObject([
    {
      code: 'certificate.ends',
      node: 'a',
      grave: true,
      what: expect.stringContaining('2025-01-01'),
    },
  ])
  const metric = 'murmur_api_certificate_end_timestamp_seconds'
  expect(await renderMetrics(sources)).toContain(`\n${metric} ${Date.UTC(2025, 0, 1) / 1000}\n`)
  expect(logLines.filter((each) => each.includes('2025-01-01'))).toHaveLength(1)
  await writeFile(join(base, 'key.pem'), 'no key')
  await until(() => listFindings().some(({ code }) => code === 'certificate.refused'))
  await writePemFiles(renewedPem)
  await until(() => listFindings().length === 0)
})

test('the expiry warning starts 14 days ahead and becomes critical after expiry', async () => {
  const files = { apiCert: join(base, 'cert.pem'), apiKey: join(base, 'key.pem') }
  const DAY = 86_400_000
  const findingAt = async (end: number, daysLeft: number): Promise<unknown> => {
    let finding: Finding | undefined
    const certificate = await openCertificate(
      createTestScope(),
      files,
      () => undefined,
      () => end - daysLeft * DAY,
    )
    certificate.startReporting({
      report: (reported) => (finding = reported),
      clear: () => (finding = undefined),
    })
    certificate.close()
    return finding && [finding.grave, finding.evidence]
  }
  const end = Date.parse('2126-11-26T02:13:33Z')
  expect(await findingAt(end, 14.1)).toBeUndefined()
  expect(await findingAt(end, 13.9)).toEqual([false, expect.objectContaining({ daysLeft: 13 })])
  expect(await findingAt(end, 0.1)).toEqual([false, expect.objectContaining({ daysLeft: 0 })])
  expect(await findingAt(end, -0.1)).toEqual([true, expect.objectContaining({ daysLeft: -1 })])
})

test('startup fails if the key is missing or does not match the certificate', async () => {
  await writeFile(join(base, 'cert.pem'), renewedPem.cert)
  await expect(startAgent()).rejects.toMatchObject({ code: 'certificate.refused' })
  await expect(startAgent({ apiKey: '' })).rejects.toMatchObject({
    code: 'certificate.refused',
    message: expect.stringContaining('no private key'),
  })
})

test('a key of the wrong algorithm is logged and does not replace a working pair', async () => {
  const { privateKey } = generateKeyPairSync('ed25519')
  const mismatched = {
    ...initialPem,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
  }
  const wasLogged = (text: string) => () => logLines.some((each) => each.includes(text))
  await writePemFiles(mismatched)
  // Released versions start with such a pair, so startup must not fail.
  const started = await startAgent()
  await until(wasLogged('cannot accept connections'))
  await writePemFiles(initialPem)
  await until(wasLogged('Reloaded'))
  await writePemFiles(mismatched)
  await until(wasLogged('keeps its previous certificate'))
  expect(await fetchCommonName(started)).toBe('murmur.test')
})

test('an agent gossips its HTTPS scheme unless the API is on a Unix socket', async () => {
  const metadataKeys = (target: Agent): string[] =>
    target.node.view(target.now()).members.flatMap(({ facts }) => facts.map(({ key }) => key))
  const secure = await startAgent()
  expect(metadataKeys(secure)).toContain('apiScheme')
  await secure.stop('now')
  const local = await startAgent({ api: `unix:${join(base, 'api.sock')}` })
  expect(metadataKeys(local)).not.toContain('apiScheme')
})

test('the CLI reads status and holds locks over HTTPS with an API token', async () => {
  await ensureBuilt()
  const { token, line } = createGrant('alice', 'rows')
  await writeFile(join(base, 'tokens'), line)
  await writeFile(join(base, 'token'), token)
  const started = await startAgent({ tokensFile: join(base, 'tokens') })
  await until(() => started.node.status(started.now()).epoch !== null)
  const runCommand = async (...args: readonly string[]): Promise<string> => {
    const env = {
      ...process.env,
      MURMUR_API: `https://${started.api}`,
      MURMUR_TOKEN_FILE: join(base, 'token'),
      NODE_EXTRA_CA_CERTS: join(base, 'cert.pem'),
    }
    const nodeArgs = ['dist/murmur.js', ...args]
    const { stdout } = await promisify(execFile)(process.execPath, nodeArgs, { cwd: root, env })
    return stdout
  }
  expect(JSON.parse(await runCommand('status', '--json'))).toMatchObject({ nodes: [{ name: 'a' }] })
  // The child process inherits the connection. The lock must still be granted and released.
  expect(await runCommand('lock', 'nightly', '--', 'sh', '-c', 'echo held $MURMUR_LOCK')).toBe(
    'held nightly\n',
  )
  expect(JSON.parse(await runCommand('locks', '--json'))).toMatchObject({ locks: [] })
})
