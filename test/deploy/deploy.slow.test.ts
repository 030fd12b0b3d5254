/**
 * Checks that the files under deploy/ match the product's settings, ports, directories and exit
 * codes.
 */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { parse } from 'yaml'
import { Results } from '../../bench/publish/results.ts'
import { getExitCode } from '../../src/agent/process/exit-codes.ts'
import { runAgent } from '../../src/compose/agent.ts'
import { SIGNAL_EXIT_CODES } from '../../src/compose/agent-process.ts'
import { configurationOf, loadConfiguration } from '../../src/agent/configuration/configuration.ts'
import type { Configuration } from '../../src/agent/configuration/configuration.ts'
import { until } from '../harness/until.ts'

const read = (path: string): string => readFileSync(path, 'utf8')

/**
 * Loads an agent configuration from environment variables and a file.
 * @throws on any error or warning
 */
async function loadAgentConfiguration(
  env: Record<string, string>,
  config = '',
): Promise<Configuration> {
  const flags = config === '' ? {} : { config }
  const loaded = await loadConfiguration({
    flags,
    env,
    readFile: (path) => Promise.resolve(read(path)),
  })
  expect(loaded).toMatchObject({ kind: 'settled', warnings: [] })
  if (loaded.kind !== 'settled') throw new Error('refused')
  return loaded.configuration
}

/** Returns the first capture group of every match in a Helm template. */
function findInTemplate(template: string, pattern: RegExp): string[] {
  const text = read(`deploy/helm/templates/${template}`)
  return [...text.matchAll(pattern)].map(([, group = '']) => group)
}

const Memory = v.object({ memory: v.string() })
const Values = v.object({
  storage: v.object({ retention: v.record(v.string(), v.string()) }),
  resources: v.object({ requests: Memory, limits: Memory }),
})
const values = v.parse(Values, parse(read('deploy/helm/values.yaml')))

test('volumes are retained by default when pods are scaled down', () => {
  expect(values.storage.retention).toEqual({ whenScaled: 'Retain', whenDeleted: 'Retain' })
  expect(
    findInTemplate('racks.yaml', /VolumeClaimRetentionPolicy: \{\{- toYaml \$\.Values\.(.*?) /g),
  ).toEqual(['storage.retention'])
})

test('a recreated pod wipes its volume only if its node had left the ring', () => {
  const volume = mkdtempSync(join(tmpdir(), 'murmur-volume-'))
  const [initScript = ''] = findInTemplate('racks.yaml', /- (cd \/var\/lib\/murmur; .*)/g)
  const runInitScript = (): readonly string[] => {
    const command = initScript.replace('/var/lib/murmur', `"${volume}"`)
    expect(spawnSync('sh', ['-ec', command]).status).toBe(0)
    return readdirSync(volume, { recursive: true, encoding: 'utf8' }).sort()
  }
  mkdirSync(join(volume, 'node'))
  writeFileSync(join(volume, 'node/witness.json'), '')
  expect(runInitScript()).toEqual(['node', 'node/witness.json'])
  writeFileSync(join(volume, 'node/left'), '')
  expect(runInitScript()).toEqual([])
  expect(runInitScript()).toEqual([])
  rmSync(volume, { recursive: true })
})

test('a pod that fails its startup or liveness probe is killed within 10 seconds', () => {
  const probes = findInTemplate(
    'racks.yaml',
    /(startup|liveness)Probe:(?=[^]*?terminationGracePeriodSeconds: 10)/g,
  )
  expect(probes).toEqual(['startup', 'liveness'])
})

test('the memory request equals the limit, and limits exceed the measured peak of anonymous memory by at least 50%', () => {
  const peaks = new Results().list('memory', 'peak-memory')
  expect(peaks.map(({ load }) => load)).toContain('overload')
  const measured = peaks.map(({ anonymousMib }) => anonymousMib)
  expect(values.resources.requests.memory).toBe(values.resources.limits.memory)
  const gibibytes = [values.resources.limits.memory, readSystemdUnit().get('MemoryMax') ?? '']
  for (const limit of gibibytes)
    expect(parseInt(limit) * 1024).toBeGreaterThan(Math.max(...measured) * 1.5)
  expect(gibibytes).toEqual(['1Gi', '1G'])
})

test("the image's health check works with the API disabled", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-image-'))
  const healthFile = join(folder, 'health')
  const text = read('deploy/Dockerfile').replaceAll('\\\n', '')
  const [, flags = '', check = ''] = /^HEALTHCHECK (.*?) *CMD (.*)$/m.exec(text) ?? []
  // Docker and Podman in Debian 12 support no newer flags.
  expect(flags.match(/--[a-z-]+/g)).toEqual(['--interval', '--start-period'])
  expect(text).toContain('ENV MURMUR_HEALTH_FILE=')
  const env = { ...process.env, MURMUR_HEALTH_FILE: healthFile }
  const isHealthy = (): boolean => spawnSync('sh', ['-c', check], { env }).status === 0
  expect(isHealthy()).toBe(false)
  const settings = { bind: '127.0.0.1:0', api: 'off', dataDir: join(folder, 'data'), healthFile }
  const agent = await runAgent(configurationOf(settings))
  await until(isHealthy)
  const past = Date.now() / 1000 - 60
  utimesSync(healthFile, past, past)
  expect(isHealthy()).toBe(false)
  await until(isHealthy)
  await agent.stop('now')
  // The health file must be gone once `stop` resolves, because the process may exit immediately.
  expect(isHealthy()).toBe(false)
  rmSync(folder, { recursive: true })
})

/** Parses the key-value settings of the systemd unit. */
function readSystemdUnit(): ReadonlyMap<string, string> {
  const lines = read('deploy/murmur.service').matchAll(/^(\w+)=(.*)$/gm)
  return new Map([...lines].map(([, key = '', value = '']) => [key, value]))
}

test('Compose and systemd use the same stop timeout', () => {
  const [, seconds] = /^ {2}stop_grace_period: (\d+)s$/m.exec(read('deploy/compose.yaml')) ?? []
  expect(seconds).toBe(readSystemdUnit().get('TimeoutStopSec'))
})

test('the systemd unit does not restart an agent after a permanent error or a requested exit', async () => {
  const permanentCodes = ['api.open', 'self.banned', 'identity.conflict', 'data.foreign'].map(
    getExitCode,
  )
  expect(readSystemdUnit().get('RestartPreventExitStatus')).toBe(permanentCodes.join(' '))
  expect(readSystemdUnit().get('SuccessExitStatus')).toBe(
    Object.values(SIGNAL_EXIT_CODES).sort().join(' '),
  )
  const { dataDir } = await loadAgentConfiguration({}, 'examples/agent.yaml')
  expect(dataDir).toBe(`/var/lib/${readSystemdUnit().get('StateDirectory') ?? ''}`)
})
