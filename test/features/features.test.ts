/** Tests how the agent loads its features, and when it calls them. */
import { expect, test } from '@jest/globals'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { RouteTable } from '../../src/agent/api/route-table.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../src/agent/events/log.ts'
import type { Feature, FeatureEntry } from '../../src/agent/feature.ts'
import { LoadedFeatures } from '../../src/agent/loaded-features.ts'
import { startAgent } from '../../src/agent/start.ts'
import { routes, type Route } from '../../src/client/api/routes.ts'
import { FEATURES } from '../../src/features/list.ts'
import { collectImports } from '../repository/import-layers.ts'
import { until } from '../harness/until.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { withFeatures } from '../agent/fake-sources.ts'
import { createLargeRingSources } from '../agent/large-ring.ts'

const { base } = setUpAgentFixture({})

function configure(settings: Readonly<Record<string, unknown>> = {}) {
  const defaults = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, 'data') }
  // A key needs the feature `security`.
  return configurationOf({ ...defaults, encryption: 'off', ...settings })
}

function createEntry(name: string, feature: Feature): FeatureEntry {
  return { name, load: () => Promise.resolve({ feature }) }
}

/** Returns the feature list, and the names of the features that have been imported through it. */
function spyOnImports(): { entries: FeatureEntry[]; imported: Set<string> } {
  const imported = new Set<string>()
  const entries = FEATURES.map((entry) => {
    const { name, load } = entry
    return load ? { ...entry, load: () => load().finally(() => imported.add(name)) } : entry
  })
  return { entries, imported }
}

test('every feature with an agent side is listed, and declares the features that it imports', () => {
  const folders = readdirSync('src/features').filter((name) =>
    existsSync(`src/features/${name}/index.ts`),
  )
  const getFeatureName = (path: string): string | undefined =>
    /^src[/]features[/](?!common[/])([^/]+)[/](?!cli[/]|page[/])/.exec(path)?.[1]
  const imported = new Map(folders.map((name) => [name, new Set<string>()]))
  for (const { from, to } of collectImports('.')) {
    const importer = getFeatureName(from)
    const target = getFeatureName(to)
    if (importer && target && importer !== target) imported.get(importer)?.add(target)
  }
  const listed = FEATURES.filter(({ load }) => load !== undefined)
  expect(new Map(listed.map(({ name, requires }) => [name, new Set(requires)]))).toEqual(imported)
})

test('exactly the features with a cli/index.ts are listed as having commands', () => {
  const folders = readdirSync('src/features').filter((name) =>
    existsSync(`src/features/${name}/cli/index.ts`),
  )
  const listed = FEATURES.filter(({ hasCommands }) => hasCommands).map(({ name }) => name)
  expect(new Set(listed)).toEqual(new Set(folders))
})

test('every declared route has a handler', async () => {
  const table = new RouteTable(withFeatures(createLargeRingSources(3, [])))
  const unhandled: string[] = []
  for (const route of Object.keys(routes) as Route[])
    if ((await table.load(route)) === undefined) unhandled.push(route)
  table.close()
  expect(unhandled).toEqual([])
})

const ALWAYS_ON = ['locks', 'services', 'channels', 'sharding', 'doctor', 'monitoring', 'history']

test.each([
  { settings: {}, expected: [] },
  { settings: { encryption: 'auto' }, expected: ['security'] },
  { settings: { api: '127.0.0.1:0' }, expected: ['dashboard'] },
  { settings: { externalData: true }, expected: ['kv'] },
  { settings: { consul: '127.0.0.1:0', dns: '127.0.0.1:0' }, expected: ['consul', 'dns'] },
  { settings: { tokensFile: 'off', record: 'off' }, expected: ['security', 'recording'] },
])('the settings $settings add the features $expected', async ({ settings, expected }) => {
  const { entries, imported } = spyOnImports()
  await LoadedFeatures.load(entries, configure({ api: 'off', ...settings }))
  expect(imported).toEqual(new Set([...ALWAYS_ON, ...expected]))
})

test('a feature that is off is imported only when a request needs one of its routes', async () => {
  const { entries, imported } = spyOnImports()
  const agent = await startAgent(entries, configure(), {})
  try {
    for (const path of ['/v1/status', '/v1/doctor', '/v1/services', '/metrics'])
      expect((await fetch(`http://${agent.api}${path}`)).status).toBe(200)
    expect(imported).toEqual(new Set([...ALWAYS_ON, 'dashboard']))
    const response = await fetch(`http://${agent.api}/v1/kv/shop/key`)
    expect(await response.json()).toMatchObject({ error: { code: 'kv.off' } })
  } finally {
    await agent.stop('now')
  }
})

test('an agent without any feature bootstraps a ring and reports its status', async () => {
  const agent = await startAgent([], configure({ name: 'bare', expect: 1 }), {})
  try {
    await until(() => agent.node.status(agent.now()).epoch !== null)
    const status = await fetch(`http://${agent.api}/v1/status`)
    expect(await status.json()).toMatchObject({ nodes: [{ name: 'bare' }] })
    const missing = await fetch(`http://${agent.api}/v1/services`)
    expect(await missing.json()).toMatchObject({ error: { code: 'route.unknown' } })
  } finally {
    await agent.stop('now')
  }
})

test.each([
  { tokensFile: 'tokens' },
  { new: true },
  { encryption: 'auto' },
  { kv: true },
  { dns: '127.0.0.1:0' },
])('a build that lacks the feature for %j refuses to start', async (settings) => {
  const starting = startAgent([], configure(settings), {})
  await expect(starting).rejects.toMatchObject({ code: 'feature.missing' })
})

test('a feature must be listed after those that it requires', async () => {
  const entries = [{ ...createEntry('second', {}), requires: ['first'] }, createEntry('first', {})]
  await expect(LoadedFeatures.load(entries, configure())).rejects.toThrow('first')
})

test('features open and start in the order of the list, and drain and close in reverse', async () => {
  const calls: string[] = []
  const createTracer = (name: string): FeatureEntry =>
    createEntry(name, {
      open({ scope, storageScope }) {
        const trace = (step: string) => (): Promise<void> => {
          calls.push(`${step} ${name}`)
          return Promise.resolve()
        }
        calls.push(`open ${name}`)
        storageScope.defer(trace('flush'))
        scope.defer(trace('close'))
        const start = (): void => void calls.push(`start ${name}`)
        return { start, withdraw: trace('withdraw'), drain: trace('drain') }
      },
    })
  const agent = await startAgent([createTracer('a'), createTracer('b')], configure(), {})
  await agent.ready
  await agent.stop('drain')
  expect(calls).toEqual([
    ...['open a', 'open b', 'start a', 'start b', 'withdraw a', 'withdraw b'],
    ...['drain b', 'drain a', 'close b', 'close a', 'flush b', 'flush a'],
  ])
})

test("an exception in a feature's timer is logged, and the agent keeps running", async () => {
  const errors: string[] = []
  const say = (level: string, text: string): void => {
    if (level === 'error') errors.push(text)
  }
  const faulty = createEntry('faulty', {
    open({ scope }) {
      scope.after(0, () => {
        throw new Error('planted fault')
      })
      return {}
    },
  })
  const agent = await startAgent([faulty], configure(), { log: { ...silentLog, say } })
  try {
    await until(() => errors.some((text) => text.includes('planted fault')))
    expect((await fetch(`http://${agent.api}/livez`)).status).toBe(200)
  } finally {
    await agent.stop('now')
  }
})
