/**
 * Runs deploy/compose.yaml without containers. Each volume is a directory, each service uses the
 * commands and settings from the file, and service names map to local ports.
 */
import { afterAll, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { parse } from 'yaml'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { loadConfiguration } from '../../src/agent/configuration/configuration.ts'
import { findEncryptionState } from '../../src/reports/metadata/encryption-metadata.ts'
import { until } from '../harness/until.ts'
import { ensureBuilt, freeBasePort } from '../harness/live-cluster.ts'

const StringOrNumber = v.pipe(v.union([v.string(), v.number()]), v.transform(String))
const service = {
  volumes: v.array(v.pipe(v.string(), v.regex(/^\w+:[/][\w/]+(:ro)?$/))),
  image: v.literal('murmur'),
  pull_policy: v.literal('never'),
  read_only: v.literal(true),
}
const CompletedCondition = v.strictObject({
  condition: v.literal('service_completed_successfully'),
})
const Compose = v.object({
  services: v.objectWithRest(
    {
      key: v.object({
        ...service,
        build: v.object({}),
        entrypoint: v.tuple([v.string(), v.string(), v.string()]),
      }),
    },
    v.object({
      ...service,
      build: v.optional(v.never()),
      environment: v.record(v.string(), StringOrNumber),
      depends_on: v.strictObject({ key: CompletedCondition }),
    }),
  ),
  volumes: v.record(v.string(), v.object({})),
})

const base = mkdtempSync(join(tmpdir(), 'murmur-compose-'))
const agents: Agent[] = []

afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  rmSync(base, { recursive: true })
})

/** Returns the arguments of the last Dockerfile instruction with this name. */
function readDockerfileInstruction(name: string): string {
  const lines = readFileSync('deploy/Dockerfile', 'utf8').split('\n')
  return lines.findLast((line) => line.startsWith(`${name} `))?.slice(name.length + 1) ?? ''
}

test('the compose file starts five agents in two racks that form an encrypted ring', async () => {
  await ensureBuilt()
  const file: unknown = parse(readFileSync('deploy/compose.yaml', 'utf8'), { merge: true })
  const { services, volumes } = v.parse(Compose, file)
  const { key, ...nodes } = services
  for (const name of Object.keys(volumes)) mkdirSync(join(base, name))
  /** Maps a path in a container to a path on this machine. */
  const toHostPath = (path: string, mounts: readonly string[]): string => {
    const [volume = '', mountPoint = ''] =
      mounts.map((each) => each.split(':')).find(([, to = '']) => path.startsWith(to)) ?? []
    expect(Object.keys(volumes)).toContain(volume)
    return join(base, volume, path.slice(mountPoint.length))
  }

  const murmur = `#!/bin/sh\nexec "${process.execPath}" "${process.cwd()}/dist/murmur.js" "$@"\n`
  writeFileSync(join(base, 'murmur'), murmur, { mode: 0o755 })
  const [shell, ...args] = key.entrypoint
  const cwd = toHostPath(readDockerfileInstruction('WORKDIR'), key.volumes)
  const env = { ...process.env, PATH: `${base}:${process.env['PATH'] ?? ''}` }
  const runKeyService = (): string => {
    const { status, stderr } = spawnSync(shell, args, { cwd, env, encoding: 'utf8' })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    return readFileSync(join(cwd, 'keyring'), 'utf8')
  }
  // Every `docker compose up` reruns the key service, so it must not change an existing keyring.
  expect(runKeyService()).toBe(runKeyService())

  const port = await freeBasePort()
  const names = Object.keys(nodes)
  const getAddress = (host: string): string => `127.0.0.1:${port + names.indexOf(host)}`
  for (const [name, { environment, volumes: mounts }] of Object.entries(nodes)) {
    const { MURMUR_BIND, MURMUR_SEEDS = '', MURMUR_DATA_DIR = '', ...otherEnv } = environment
    expect([MURMUR_BIND, otherEnv['MURMUR_NAME']]).toEqual(['0.0.0.0:7946', name])
    // The image's user can write only to the working directory.
    expect(MURMUR_DATA_DIR).toBe(readDockerfileInstruction('WORKDIR'))
    const loaded = await loadConfiguration({
      flags: {},
      env: {
        ...otherEnv,
        MURMUR_BIND: getAddress(name),
        MURMUR_SEEDS: MURMUR_SEEDS.replace(/(\w+):7946/g, (_, host: string) => getAddress(host)),
        MURMUR_DATA_DIR: toHostPath(MURMUR_DATA_DIR, mounts),
        MURMUR_KEYRING: toHostPath(otherEnv['MURMUR_KEYRING'] ?? '', mounts),
        MURMUR_AGENT_API: 'off',
      },
      readFile: () => Promise.reject(new Error('no file is named')),
    })
    expect(loaded).toMatchObject({ kind: 'settled', warnings: [] })
    if (loaded.kind === 'settled') agents.push(await runAgent(loaded.configuration))
  }
  expect(agents).toHaveLength(5)
  await until(() => agents.every((agent) => agent.ring().members.length === 5))
  const encryptionModes = (): string[] =>
    agents.flatMap((agent) =>
      agent.node.view(agent.now()).members.map(({ facts }) => findEncryptionState(facts).mode),
    )
  await until(() => encryptionModes().join() === Array(25).fill('require').join())
  const racks = Object.values(nodes).map(({ environment }) => environment['MURMUR_RACK'])
  expect(new Set(racks).size).toBe(2)
  expect(readDockerfileInstruction('EXPOSE')).toBe('7946/tcp 7946/udp')
  expect(Number(readDockerfileInstruction('USER'))).toBeGreaterThan(0)
})
