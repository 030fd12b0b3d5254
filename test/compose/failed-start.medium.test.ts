/**
 * Makes the start of an agent with all features fail at each step, and checks that it leaves no
 * timer, socket, file or file watcher open, whether or not the handle would keep the process alive.
 */
import { afterAll, expect, test } from '@jest/globals'
import { createHook } from 'node:async_hooks'
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import type { Feature, FeatureEntry } from '../../src/agent/feature.ts'
import { startAgent } from '../../src/agent/start.ts'
import { FEATURES } from '../../src/features/list.ts'
import { until } from '../harness/until.ts'

const HANDLE_TYPE =
  /^(Timeout|UDPWRAP|TCPSERVERWRAP|TCPWRAP|PIPESERVERWRAP|FSEVENTWRAP|STATWATCHER)$/

const folder = mkdtempSync(join(tmpdir(), 'murmur-failed-start-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const INJECTED_ERROR = new Error('injected')
const fail = (): never => {
  throw INJECTED_ERROR
}

const FAILING_FEATURES: Record<string, Feature> = {
  listen: { listen: fail },
  wrapNode: { wrapNode: fail },
  open: { open: fail },
  start: { open: () => ({ start: fail }) },
}

/** Runs `action`, and returns the types of the handles that it opened, until each is closed. */
async function trackHandles(action: () => Promise<unknown>) {
  const open = new Map<number, string>()
  const opening = createHook({
    init(id, type) {
      if (HANDLE_TYPE.test(type)) open.set(id, type)
    },
  }).enable()
  const closing = createHook({ destroy: (id) => void open.delete(id) }).enable()
  await action().finally(() => opening.disable())
  return { open, [Symbol.dispose]: () => void closing.disable() }
}

/** Returns the paths of this process's open files. Only Linux shows them. */
function listOpenFiles(): string[] {
  const descriptors = existsSync('/proc/self/fd') ? readdirSync('/proc/self/fd') : []
  return descriptors.flatMap((descriptor) => {
    const link = `/proc/self/fd/${descriptor}`
    return existsSync(link) ? readlinkSync(link) : []
  })
}

test.each(
  Object.entries(FAILING_FEATURES).flatMap(([step, feature]) =>
    [0, FEATURES.length / 2, FEATURES.length].map((position) => ({ step, feature, position })),
  ),
)(
  'a start that fails in $step after $position features leaves no handle open',
  async ({ step, feature, position }) => {
    const failing: FeatureEntry = { name: 'failing', load: () => Promise.resolve({ feature }) }
    const entries = [...FEATURES.slice(0, position), failing, ...FEATURES.slice(position)]
    const directory = join(folder, `${step}-${position}`)
    const configuration = configurationOf({
      ...{ bind: '127.0.0.1:0', api: '127.0.0.1:0', consul: '127.0.0.1:0', dns: '127.0.0.1:0' },
      ...{
        dataDir: join(directory, 'data'),
        record: `${directory}.recording`,
        new: true,
        kv: true,
      },
    })
    using handles = await trackHandles(() =>
      expect(startAgent(entries, configuration, {})).rejects.toBe(INJECTED_ERROR),
    )
    await until(() => handles.open.size === 0, 'all handles to close')
    expect(handles.open).toEqual(new Map())
    expect(listOpenFiles().filter((path) => path.startsWith(directory))).toEqual([])
  },
)

test('the handle tracker notices a leaked timer that does not keep the process alive', async () => {
  let timer: NodeJS.Timeout | undefined
  using handles = await trackHandles(() =>
    Promise.resolve((timer = setInterval(fail, 1e9).unref())),
  )
  expect([...handles.open.values()]).toEqual(['Timeout'])
  clearInterval(timer)
})

test.each([{ bind: '127.0.0.1:0' }, { seeds: ['127.0.0.1:1'] }, { new: true }])(
  'an agent with %j rejects the setting application, which would have no effect',
  async (settings) => {
    const configuration = configurationOf({ ...settings, application: 'shop', dataDir: folder })
    await expect(startAgent(FEATURES, configuration, {})).rejects.toMatchObject({
      code: 'application.unused',
    })
  },
)
