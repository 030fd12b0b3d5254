/** Tests that contradicting settings are reported, and never stop an agent. */
import { expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadConfiguration } from '../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { callAgent, parseApiUrl } from '../../../src/cli/client/api.ts'
import { collectSelfReportedFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { runAgent } from '../../../src/compose/agent.ts'
import { until } from '../../harness/until.ts'

const load = (flags: Record<string, unknown>) =>
  loadConfiguration({ flags, env: {}, readFile: () => Promise.resolve('') })

test.each([
  [{ maxProbeTimeout: 100 }, ['minProbeTimeout (150)', 'initialProbeTimeout (200)']],
  [
    {
      externalData: true,
      streamThroughput: 1,
      streamPeerThroughput: 1,
      streamInterDcThroughput: 1,
      streamConcurrency: 4,
      minFreeDisk: 1,
    },
    ['streamPeerThroughput', 'streamInterDcThroughput', 'streamConcurrency', 'minFreeDisk'],
  ],
])('an agent with %j starts, with warnings and a finding', async (settings, names) => {
  const dataDir = await mkdtemp(join(tmpdir(), 'murmur-conflict-'))
  const loaded = await load({ dataDir, bind: '127.0.0.1:0', api: '127.0.0.1:0', ...settings })
  if (loaded.kind !== 'settled') throw new Error('the settings were rejected')
  expect(loaded.warnings).toEqual(names.map((name) => expect.stringContaining(name)))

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

test('a cluster-wide value that contradicts an own one is reported until it is reset', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'murmur-conflict-'))
  const addresses = { dataDir, bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  const loaded = await load({ ...addresses, expect: 1, suspicionFactor: 0.1 })
  if (loaded.kind !== 'settled') throw new Error('the settings were rejected')
  const agent = await runAgent(loaded.configuration, { log: silentLog })
  const hasConflict = (): boolean =>
    collectSelfReportedFindings(agent.node.view(agent.now())).some(
      ({ code }) => code === 'settings.conflict',
    )
  const setPause = (value: string) =>
    callAgent(parseApiUrl(agent.api), 'POST /v1/changes', {
      body: { kind: 'configure', name: 'phiAcceptablePause', value },
    })
  try {
    await until(() => agent.node.status(agent.now()).epoch !== null, 'a ring')
    expect(hasConflict()).toBe(false)
    await setPause('0')
    await until(hasConflict, 'the conflict')
    await setPause('')
    await until(() => !hasConflict(), 'its end')
  } finally {
    await agent.stop('now')
    await rm(dataDir, { recursive: true, force: true })
  }
})

test('the settings of the built-in store give no warning with kv', async () => {
  expect(await load({ kv: true, streamConcurrency: 2 })).toMatchObject({ warnings: [] })
})
