/** Early releases parsed names such as `007` as numbers. A node that has stored such a name must be given it. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import {
  configurationOf,
  loadConfiguration,
} from '../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { until } from '../../harness/until.ts'

let dataDir = ''
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'murmur-held-'))
})
afterEach(() => rm(dataDir, { recursive: true }))

const BASE_SETTINGS = { bind: '127.0.0.1:0', api: 'off' }

async function startWithConfigFile(file: string): Promise<{ agent: Agent; logLines: string[] }> {
  const loaded = await loadConfiguration({
    flags: { ...BASE_SETTINGS, dataDir, config: 'agent.yaml' },
    env: {},
    readFile: () => Promise.resolve(file),
  })
  if (loaded.kind === 'refused') throw new Error(loaded.problems.join())
  const logLines: string[] = []
  const log = { ...silentLog, say: (_: string, text: string) => void logLines.push(text) }
  const agent = await runAgent(loaded.configuration, { log })
  await agent.ready
  return { agent, logLines }
}

test('a node with a misread name starts only with the value that its error gives', async () => {
  // These are the names that da68b56 derived from the file below, and from a quoted variable.
  const names = { cluster: '7', name: '1.5', dc: '1000', rack: '"r1"', expect: 1 }
  const first = await runAgent(configurationOf({ ...BASE_SETTINGS, ...names, dataDir }))
  await until(() => first.node.status(first.now()).epoch !== null)
  await first.stop('drain')

  const stored = 'cluster: "7"\nname: "1.5"\ndc: "1000"\nrack: "\\"r1\\""\n'
  for (const [right, wrong, code] of [
    ['cluster: "7"', 'cluster: 007', 'data.foreign'],
    ['name: "1.5"', 'name: 1.50', 'place.changed'],
    ['dc: "1000"', 'dc: 1e3', 'place.changed'],
    ['rack: "\\"r1\\""', 'rack: r1', 'place.changed'],
  ] as const)
    await expect(startWithConfigFile(stored.replace(right, wrong))).rejects.toMatchObject({
      code,
      next: expect.stringContaining(right),
    })
  for (const file of [stored, stored.replace('"1.5"', 'renamed')])
    await (await startWithConfigFile(file)).agent.stop('now')
})

test('a new node uses the names exactly as written', async () => {
  const { agent, logLines } = await startWithConfigFile('cluster: 007\nname: n1\nrack: 1.10\n')
  expect(agent.node.view(agent.now())).toMatchObject({
    cluster: '007',
    members: [{ rack: '1.10' }],
  })
  await agent.stop('now')
  expect(logLines).toEqual([])
})
