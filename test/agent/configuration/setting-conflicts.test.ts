/** Tests that contradicting gossip settings are reported, and never stop an agent. */
import { expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadConfiguration } from '../../../src/agent/configuration/configuration.js'
import { silentLog } from '../../../src/agent/events/log.js'
import { collectSelfReportedFindings } from '../../../src/cluster/reports/findings-metadata.js'
import { runAgent } from '../../../src/compose/agent.js'
import { until } from '../../harness/until.js'

test('an agent with contradicting settings starts, with a warning and a finding', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'murmur-conflict-'))
  const flags = { dataDir, bind: '127.0.0.1:0', api: '127.0.0.1:0', maxProbeTimeout: 100 }
  const loaded = await loadConfiguration({ flags, env: {}, readFile: () => Promise.resolve('') })
  if (loaded.kind !== 'settled') throw new Error('the settings were rejected')
  expect(loaded.warnings).toEqual([
    expect.stringContaining('minProbeTimeout (150)'),
    expect.stringContaining('initialProbeTimeout (200)'),
  ])

  const agent = await runAgent(loaded.configuration, { log: silentLog })
  try {
    const listFindings = () => collectSelfReportedFindings(agent.node.view(agent.now()))
    await until(() => listFindings().length > 0)
    expect(listFindings()).toMatchObject([{ code: 'settings.conflict', grave: false }])
  } finally {
    await agent.stop('now')
    await rm(dataDir, { recursive: true, force: true })
  }
})
