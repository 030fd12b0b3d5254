/** Tests what the doctor's report takes from the agent's own configuration and state. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { RunningAgent } from '../../../src/agent/running-agent.ts'
import { createAdvice } from '../../../src/base/text/advice.ts'
import { createFinding } from '../../../src/reports/finding.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { createDoctorReport } from '../../../src/features/doctor/agent/doctor-report.ts'
import { createGrant } from '../../../src/features/security/api/grants.ts'

let base = ''
let agent: Agent | undefined

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-doctor-report-'))
})

afterEach(async () => {
  await agent?.stop('now')
  await rm(base, { recursive: true, force: true })
})

/** Returns the flags that an agent with this setting advises for a replacement and for a join. */
async function listAdvisedFlags(tokensFile: string): Promise<unknown[]> {
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  agent = await runAgent(configurationOf({ ...addresses, dataDir: join(base, 'data'), tokensFile }))
  if (!(agent instanceof RunningAgent)) throw new TypeError('expected an agent in this process')
  const finding = {
    ...createFinding('keyring.refused', { error: 'unreadable' }),
    ...createAdvice({ do: 'replace', node: 'n9', more: ['--kv'] }, { do: 'join' }),
  }
  const { sources } = agent
  const features = { ...sources.features, enabled: [{ findings: () => [finding] }] }
  const { findings } = createDoctorReport({ ...sources, features })
  return findings.flatMap(({ steps }) => steps.map((step) => ('more' in step ? step.more : [])))
}

test('an agent with a tokens file advises it for every new agent', async () => {
  const path = join(base, 'tokens')
  await writeFile(path, `${createGrant('reader', 'read').line}\n`)
  expect(await listAdvisedFlags(path)).toEqual([
    ['--kv', '--tokens-file', path],
    ['--tokens-file', path],
  ])
})

test('an agent that is still looking for its ring has no finding, and is not well', async () => {
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  agent = await runAgent(configurationOf({ ...addresses, name: 'n1', dataDir: join(base, 'data') }))
  if (!(agent instanceof RunningAgent)) throw new TypeError('expected an agent in this process')
  const { sources } = agent
  const view = { ...sources.view(), search: { lost: [] }, isUnjoined: true } as const
  const report = createDoctorReport({ ...sources, view: () => view })
  expect(report).toMatchObject({ well: false, unknown: ['n1'], findings: [] })
})

test('an agent without a tokens file advises none', async () => {
  expect(await listAdvisedFlags('')).toEqual([['--kv'], []])
})
