/**
 * Released builds parsed names such as `007` as numbers. Tests that existing nodes keep the names
 * that were stored that way.
 */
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
  const agent = await runAgent(loaded.configuration, { log, misread: loaded.misread })
  await agent.ready
  return { agent, logLines }
}

test('an existing node keeps its misparsed names and warns about each', async () => {
  // These are the names that da68b56 derived from `cluster: 007`, `rack: 1.10` and `dc: 1e3`.
  const names = { cluster: '7', name: 'n1', dc: '1000', rack: '1.1', expect: 1 }
  const first = await runAgent(configurationOf({ ...BASE_SETTINGS, ...names, dataDir }))
  await until(() => first.node.status(first.now()).epoch !== null)
  await first.stop('drain')

  const { agent, logLines } = await startWithConfigFile(
    'cluster: 007\nname: n1\nrack: 1.10\ndc: 1e3\n',
  )
  try {
    const { cluster, members } = agent.node.view(agent.now())
    const [self] = members
    expect([cluster, self?.rack, self?.dc]).toEqual(['7', '1.1', '1000'])
    expect(logLines).toEqual([
      expect.stringContaining('write cluster: "7"'),
      expect.stringContaining('write dc: "1000"'),
      expect.stringContaining('write rack: "1.1"'),
    ])
  } finally {
    await agent.stop('now')
  }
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
