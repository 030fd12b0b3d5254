/**
 * Checks that the files under deploy/ match the product's settings, ports, directories and exit
 * codes.
 */
import { afterAll, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { parse } from 'yaml'
import { routes as declared } from '../../src/client/routes.js'
import { getExitCode } from '../../src/agent/process/exit-codes.js'
import { runAgent } from '../../src/compose/agent.js'
import { SIGNAL_EXIT_CODES } from '../../src/compose/agent-process.js'
import { configurationOf, loadConfiguration } from '../../src/agent/configuration/configuration.js'
import type { Configuration } from '../../src/agent/configuration/configuration.js'
import { TOKEN_VARIABLE } from '../../src/client/user-token.js'
import { agentSettings } from '../../src/agent/configuration/settings.js'
import { environmentName } from '../../src/base/settings.js'
import { buildProgram } from '../../src/cli/program.js'
import { FakeContext } from '../cli/fake-context.js'
import { until } from '../harness/until.js'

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
  expect(loaded).toMatchObject({ kind: 'settled', warnings: [], misread: {} })
  if (loaded.kind !== 'settled') throw new Error('refused')
  return loaded.configuration
}

/** Returns the first capture group of every match in a Helm template. */
function findInTemplate(template: string, pattern: RegExp): string[] {
  const text = read(`deploy/helm/templates/${template}`)
  return [...text.matchAll(pattern)].map(([, group = '']) => group)
}

test('the Helm chart uses only existing settings, variables, routes and commands', () => {
  const names = Object.keys(agentSettings)
  const settings = findInTemplate('_helpers.tpl', /(?<=^  |dict |crt" )"([a-z]\w+)" [("]/gm)
  const variables = findInTemplate('racks.yaml', /name: (MURMUR_\w+)/g)
  const routes = findInTemplate('racks.yaml', /path: (\/\w+)/g)
  const commands = findInTemplate('racks.yaml', /murmur ([a-z]+) /g)
  const flags = findInTemplate('racks.yaml', / (--\w[\w-]+)/g)
  expect([settings, variables, routes, commands, flags].map(({ length }) => length)).toEqual([
    7, 3, 3, 2, 4,
  ])
  expect(names).toEqual(expect.arrayContaining(settings))
  expect(names.map(environmentName)).toEqual(expect.arrayContaining(variables))
  expect(read('deploy/helm/templates/_helpers.tpl')).toContain(`name: ${TOKEN_VARIABLE},`)
  expect(Object.keys(declared)).toEqual(expect.arrayContaining(routes.map((path) => `GET ${path}`)))
  const usedCommands = buildProgram(new FakeContext()).commands.filter((each) =>
    ['lock', 'drain', 'agent'].includes(each.name()),
  )
  expect(usedCommands.map((each) => each.name())).toEqual(expect.arrayContaining(commands))
  const options = usedCommands.flatMap((each) => each.options.map(({ long }) => long))
  expect(options).toEqual(expect.arrayContaining(flags))
})

describe('the Helm hook that adapts the ring to the pods', () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-ring-'))
  afterAll(() => rmSync(folder, { recursive: true }))
  const createNode = (name: string, extra = {}) => ({
    name,
    hostId: `id-${name}`,
    liveness: 'up',
    state: 'normal',
    dc: 'dc1',
    rack: name.split('-')[1],
    ...extra,
  })
  /**
   * Runs the chart's ring.mjs hook against a fake `murmur` CLI.
   * @param api the only URL at which the fake agents respond
   */
  const runHook = (
    { epoch, nodes, api = 'http://it' }: { epoch: number | null; nodes: object[]; api?: string },
    args: readonly string[],
    running: Readonly<Record<string, string>> = {},
  ): { code: number | null; calls: string; stderr: string } => {
    const callLog = join(folder, 'calls.log')
    const status = JSON.stringify({ cluster: 'murmur', epoch, nodes })
    const keyspaces = [{ name: 'shop', replication: 'NetworkTopologyStrategy {dc0=1, dc1=2}' }]
    const fakeCli = `#!/bin/sh\n[ $MURMUR_API = ${api} ] || exit 1
      case "$*" in status*) cat <<'END'\n${status}\nEND\n;;
      describecluster*) echo '${JSON.stringify({ keyspaces })}';;
      *needed*--dry-run*) echo '{ "verdict": "refused", "why": "1 racks would be left" }';;
      *--dry-run*) echo '{ "verdict": "done" }';;
      agent*) ! grep -q wrong $4 && sed 's/.*"cluster":"\\([a-z]*\\)".*/  cluster \\1\\n  place dc1, r1/' $4;;
      *) echo "$@" >>${callLog};; esac\n`
    writeFileSync(join(folder, 'murmur'), fakeCli, { mode: 0o755 })
    writeFileSync(callLog, '')
    const path = { PATH: `${folder}:/usr/bin:/bin`, PAUSE_MS: '1', TMPDIR: folder }
    const env = { ...path, MURMUR_API: 'http://it', ...running }
    const ring = [process.execPath, 'deploy/helm/ring.mjs', ...args] as const
    const result = spawnSync(ring[0], ring.slice(1), { env, encoding: 'utf8' })
    return { code: result.status, calls: read(callLog), stderr: result.stderr }
  }
  const nodes = [
    createNode('it-r1-0'),
    createNode('it-r1-1'),
    createNode('it-r2-0', { state: 'left' }),
    createNode('other-0'),
  ]
  const pods = ['it-', 'it-r1-0']
  const shrink = ['shrink', ...pods]
  const twoPods = { RUNNING_PODS: 'it-r1-0 it-r1-1' }

  test('bootstraps the ring once all pods are up, unless it already exists', () => {
    const bootstrap = ['found', ...pods]
    expect(runHook({ epoch: null, nodes }, bootstrap)).toMatchObject({
      code: 0,
      calls: 'cluster found\n',
    })
    expect(runHook({ epoch: 3, nodes }, bootstrap)).toMatchObject({ code: 0, calls: '' })
  })

  test('decommissions departing pods first, using the API URL of the running release', () => {
    const calls = 'decommission id-it-r1-1 --wait\n'
    expect(runHook({ epoch: 3, nodes }, shrink)).toMatchObject({ code: 0, calls })
    const secure = { epoch: 3, nodes, api: 'https://it' }
    const running = { ...twoPods, RUNNING_API: 'https://it' }
    expect(runHook(secure, shrink, running)).toMatchObject({ code: 0, calls })
  })

  test('ignores nodes of another Helm release', () => {
    const others = [createNode('it-west-r1-0'), createNode('it-west-r1-1')]
    const status = { epoch: 3, nodes: [...nodes, ...others] }
    const calls = 'decommission id-it-r1-1 --wait\n'
    expect(runHook(status, shrink, twoPods)).toMatchObject({ code: 0, calls })
    // A pod that was added by manual scaling is decommissioned too.
    expect(runHook(status, shrink, { RUNNING_PODS: 'it-r1-0' })).toMatchObject({ code: 0, calls })
  })

  test.each<[string, object[], RegExp]>([
    [
      'the dry run rejects a departing node',
      [createNode('it-r1-1'), createNode('it-r2-0', { hostId: 'needed' })],
      /Cannot decommission it-r2-0:/,
    ],
    [
      'too few would remain for the replication factor',
      [createNode('it-r2-0'), createNode('it-r2-1')],
      /it-r2-0, it-r2-1: .* replication factor 2/,
    ],
    [
      'a departing node is down',
      [createNode('it-r1-1'), createNode('it-r2-0', { liveness: 'down' })],
      /murmur remove it-r2-0/,
    ],
  ])('decommissions no node if %s', (_, extra, expectedError) => {
    const status = { epoch: 3, nodes: [createNode('it-r1-0'), ...extra] }
    expect(runHook(status, shrink)).toEqual({
      code: 1,
      calls: '',
      stderr: expect.stringMatching(expectedError),
    })
  })

  test.each<[object, RegExp]>([
    [{ cluster: 'murmur', probePeriod: 'wrong' }, /^Nothing was changed. .*settings are invalid/],
    [{ cluster: 'other' }, /settings\.cluster .* cluster murmur/],
    [
      { cluster: 'murmur', keyring: '/etc/murmur/secret/none' },
      /\/etc\/murmur\/secret\/none .*Secret/,
    ],
  ])('decommissions no node with the invalid settings %j', (settings, expectedError) => {
    const result = runHook({ epoch: 3, nodes }, shrink, { SETTINGS: JSON.stringify(settings) })
    expect(result).toEqual({ code: 1, calls: '', stderr: expect.stringMatching(expectedError) })
  })

  test('allows an upgrade while the agents are down, unless it removes pods', () => {
    const unreachable = { epoch: 3, nodes, api: 'nowhere' }
    expect(runHook(unreachable, shrink, { RUNNING_PODS: 'it-r1-0' })).toMatchObject({
      code: 0,
      calls: '',
    })
    const failure = { code: 1, calls: '', stderr: expect.stringMatching(/it-r1-1: .* --no-hooks/) }
    expect(runHook(unreachable, shrink, twoPods)).toMatchObject(failure)
  })
})

const Values = v.object({
  storage: v.object({ retention: v.record(v.string(), v.string()) }),
  resources: v.object({ limits: v.object({ memory: v.string() }) }),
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

test('memory limits exceed the measured peak by at least 50%', () => {
  const [, section = ''] = /^## Memory under load\n([^]*?)(?=^## |(?![^]))/m.exec(
    read('docs/benchmarks.md'),
  ) ?? ['']
  const measured = [...section.matchAll(/ (\d+) MiB \|$/gm)].map(([, size]) => Number(size))
  expect(measured.length).toBeGreaterThan(3)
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
