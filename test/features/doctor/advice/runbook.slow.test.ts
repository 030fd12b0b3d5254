/**
 * Runs the commands of every finding's runbook section against real agents. A new command is run on
 * a healthy cluster, unless one of the tables below lists it.
 */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { callAgent, parseApiUrl } from '../../../../src/cli/client/api.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { FINDINGS, type FindingCode } from '../../../../src/reports/finding.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { until } from '../../../harness/until.ts'
import { expectSuccess, RUNBOOK_COMMANDS, runCheck } from './runbook-commands.ts'

// With the default periods, a busy machine makes no node unstable, which would delay a safe stop.
const { base, start } = setUpAgentFixture({
  api: '127.0.0.1:0',
  kv: true,
  probePeriod: undefined,
  gossipPeriod: undefined,
})

const SAFE_STOP = 'drain --if-safe --wait 600'
const REMOVAL_PREVIEW = 'remove NODE --dry-run'

/** Commands that need a state which another file builds. It runs them with its own arguments. */
const RUN_ELSEWHERE: Readonly<Record<string, readonly string[]>> = {
  'test/features/doctor/advised-steps.slow.test.ts': [
    'cancel 5f1c09a7b2e4d863',
    'cancel ID',
    'cluster bootstrap',
    'config set autoReplace false',
    'config upgrade',
    'decommission',
    'forget n9',
    'keyspace alter',
    'rebalance',
    'remove NODE',
    'remove n3',
    'remove n3 n4 --accept-data-loss',
  ],
  'test/cli/datacenter-removal.test.ts': [
    'datacenter remove',
    'datacenter remove DC --accept-data-loss',
  ],
  'test/features/doctor/advice/runbook.slow.test.ts': ['cluster join-token --exchange'],
  'test/examples/engines.slow.test.ts': ['contract', 'contract ENGINE'],
  'test/deploy/postgresql.sh': ['explain database shop'],
}

/** These start an agent, and do not end. The simulated operator starts one with the same settings. */
const NOT_RUN = [
  'agent --join FILE --data-dir EMPTY-DIR',
  'agent --replace n3 --join FILE --data-dir EMPTY-DIR',
]

/** Their sections name no command of ours: the work is on the host, or in another program. */
const FINDINGS_WITHOUT_COMMANDS: readonly FindingCode[] = [
  'address.lost',
  'certificate.ends',
  'certificate.refused',
  'clock.differs',
  'clock.refused',
  'data.mixed',
  'databases.full',
  'disk.low',
  'locks.resting',
  'log.unwritable',
  'ring.too-large',
  'rows.damaged',
  'rows.lost',
  'rows.refused',
  'state.lost',
  'store.ahead',
  'store.behind',
  'store.changed',
  'store.down',
  'store.silent',
  'store.stale',
  'tcp.blocked',
  'voter.mute',
]

const ALL_LINES = [...new Set(RUNBOOK_COMMANDS.map(({ line }) => line))]
const LISTED_LINES = [
  SAFE_STOP,
  REMOVAL_PREVIEW,
  ...Object.values(RUN_ELSEWHERE).flat(),
  ...NOT_RUN,
]

/** Matches the command of a line, with its subcommand if it has one. */
const COMMAND_NAME = /^(?:(?:cluster|config|datacenter|explain|keyspace) )?\S+/

function countNormalMembers(agent: Agent): number {
  return agent.node.status(agent.now()).nodes.filter(({ state }) => state === 'normal').length
}

async function startCluster(): Promise<[Agent, Agent, Agent]> {
  const first = await start('n1', { new: true })
  await expectSuccess(first.api, 'health --wait 120')
  const settings = { join: await first.joinToken() }
  const others = await Promise.all([start('n2', settings), start('n3', settings)])
  for (const { api } of others) await expectSuccess(api, 'health --wait 120')
  // A durable node is healthy before it has joined the ring.
  await until(() => [first, ...others].every((agent) => countNormalMembers(agent) === 3))
  await expectSuccess(first.api, 'keyspace create shop --replication 3 --wait')
  // Each node can be spared only once all three are replicas, ring voters and lock voters.
  for (const { api } of [first, ...others]) await expectSuccess(api, 'drain --check --wait 120')
  return [first, ...others]
}

async function fetchFinding({ api }: Agent, code: FindingCode) {
  const { findings } = await callAgent(parseApiUrl(api), 'GET /v1/doctor', {})
  return findings.find((each) => each.code === code)
}

async function checkOnceReported(agent: Agent, code: FindingCode): Promise<void> {
  await until(async () => (await fetchFinding(agent, code)) !== undefined, code)
  await runCheck(agent.api, { code })
}

test('every finding names a command, or is listed as having none', () => {
  const codes = new Set(RUNBOOK_COMMANDS.map(({ code }) => code))
  const others = Object.keys(FINDINGS).filter((code) => !codes.has(code))
  expect(others.sort()).toEqual(FINDINGS_WITHOUT_COMMANDS.toSorted())
})

test('the tables list only commands of the runbook, and files that have them', () => {
  expect(LISTED_LINES.filter((line) => !ALL_LINES.includes(line))).toEqual([])
  for (const [path, lines] of Object.entries(RUN_ELSEWHERE))
    for (const line of lines)
      expect(readFileSync(path, 'utf8')).toContain(COMMAND_NAME.exec(line)?.[0] ?? line)
})

test('every command that no table lists succeeds on a healthy cluster', async () => {
  const [{ api }, second] = await startCluster()
  const substitutions = {
    KEYSPACE: 'shop',
    MILLISECONDS: '7000',
    PHI: '12',
    ID: `web:${new URL(parseApiUrl(api)).port}`,
    FILE: join(base, 'n1', 'keyring'),
    'HOST:PORT...': second.address,
    '/etc/murmur/tokens': join(base, 'tokens'),
  }
  await expectSuccess(api, 'access new /etc/murmur/tokens reader', substitutions)
  await expectSuccess(api, 'service add ID', substitutions)
  for (const line of ALL_LINES.filter((each) => !LISTED_LINES.includes(each))) {
    await expectSuccess(api, line, substitutions)
    await until(async () => {
      const { intents } = await callAgent(parseApiUrl(api), 'GET /v1/moves', {})
      return intents.length === 0
    })
  }
})

test('a node stops safely, and the checks work without it, and without a quorum', async () => {
  const [first, second, third] = await startCluster()
  await expectSuccess(third.api, SAFE_STOP)
  await third.ended
  await checkOnceReported(first, 'node.down')
  await expectSuccess(first.api, REMOVAL_PREVIEW, { NODE: 'n3' })
  await second.stop('now')
  await checkOnceReported(first, 'locks.frozen')
})

test('while the agents rotate their key, the advice is to wait, and that is enough', async () => {
  const agents = await startCluster()
  const [first] = agents
  const readKeyring = ({ name }: Agent): string => readFileSync(join(base, name, 'keyring'), 'utf8')
  const [oldKey = ''] = /[0-9a-f]{64}/.exec(readKeyring(first)) ?? []
  await expectSuccess(first.api, 'cluster join-token --exchange')
  const actions = new Set<unknown>()
  await until(async () => {
    for (const agent of agents)
      for (const step of (await fetchFinding(agent, 'key.rotation'))?.steps ?? [])
        actions.add(step.do)
    return agents.every((agent) => !readKeyring(agent).includes(oldKey))
  })
  expect(actions).toContain('wait')
  expect(actions).not.toContain('mend')
})
