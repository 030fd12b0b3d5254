/**
 * Makes each main setting wrong or missing on one real agent. The doctor must name that node and that
 * setting, and no other cause. A mistake that keeps the agent from starting is named in the error.
 */
import { expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { OperatorError } from '../../../src/agent/failure.ts'
import { flagName } from '../../../src/base/settings/settings.ts'
import { runCli } from '../../../src/cli/run.ts'
import { MAIN_KEYS } from '../../../src/agent/configuration/settings.ts'
import type { FindingCode } from '../../../src/reports/finding.ts'
import type { Agent } from '../../../src/compose/agent.ts'
import { setUpAgentFixture } from '../../agent/agent-fixture.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { until } from '../../harness/until.ts'
import { expectSuccess, listCommandLines, runCheck } from './advice/runbook-commands.ts'

type Settings = Readonly<Record<string, unknown>>

const { base, start } = setUpAgentFixture({ api: '127.0.0.1:0' })

async function runCommand({ api }: Agent, line: string): Promise<string> {
  const context = new FakeContext()
  expect([await runCli([...line.split(' '), '--api', api], context), line]).toEqual([0, line])
  return context.out.text
}

const Report = v.object({
  findings: v.array(v.object({ code: v.string(), what: v.string(), next: v.string() })),
})

/** A busy machine can cause these in any test. */
const LOAD_CODES = ['node.stalled', 'member.suspected', 'node.unstable', 'cluster.overloaded']

async function listFindings(agent: Agent) {
  const { findings } = v.parse(Report, JSON.parse(await runCommand(agent, 'doctor --json')))
  return findings.filter(({ code }) => !LOAD_CODES.includes(code))
}

function waitForMembers(agent: Agent, count: number): Promise<void> {
  return until(() => {
    const { settled, epoch, nodes } = agent.node.status(agent.now())
    return (
      settled && epoch !== null && nodes.filter(({ state }) => state === 'normal').length === count
    )
  })
}

/** Starts a ring of correctly configured agents, and returns the first. */
async function startRing(settings: Settings = {}, count = 2): Promise<Agent> {
  const first = await start('n1', { expect: count, ...settings })
  for (let i = 2; i <= count; i++)
    await start(`n${i}`, { expect: count, seeds: first.address, ...settings })
  await waitForMembers(first, count)
  return first
}

/** Starts a ring with the `usual` settings, and adds the node `odd` with others. */
async function addOddNode(usual: Settings, settings: Settings) {
  const member = await startRing(usual)
  return { member, odd: await start('odd', { seeds: member.address, ...settings }) }
}

/** Adds `odd` to three nodes that have a keyspace. */
async function addToKeyspace(usual: Settings): Promise<Agent> {
  const member = await startRing(usual, 3)
  await runCommand(member, 'keyspace create shop --replication 3 --wait')
  await start('odd', { seeds: member.address })
  await waitForMembers(member, 4)
  return member
}

function writeKeyring(digit: string): string {
  const path = join(base, `keys-${digit}`)
  writeFileSync(path, `1 ${digit.repeat(64)}`, { mode: 0o600 })
  return path
}

interface Mistake {
  readonly setting: string
  readonly is: string
  readonly code: FindingCode
  /** Returns a healthy member or, if the mistake keeps `odd` from meeting any, `odd` itself. */
  readonly make: () => Promise<Agent>
}

const MISTAKES: readonly Mistake[] = [
  {
    setting: 'name',
    is: "another node's",
    code: 'name.shared',
    make: async () => (await addOddNode({ name: 'odd' }, {})).member,
  },
  { setting: 'join', is: 'missing', code: 'ring.none', make: () => start('odd') },
  { setting: 'new', is: 'missing', code: 'ring.none', make: () => start('odd') },
  {
    setting: 'dc',
    is: 'missing',
    code: 'datacenter.unused',
    make: () => addToKeyspace({ dc: 'eu' }),
  },
  {
    setting: 'dc',
    is: 'misspelled',
    code: 'node.outside',
    make: async () => (await addOddNode({ dc: 'eu' }, { dc: 'EU' })).member,
  },
  { setting: 'rack', is: 'missing', code: 'rack.small', make: () => addToKeyspace({ rack: 'a' }) },
  {
    setting: 'kv',
    is: 'missing',
    code: 'node.outside',
    make: async () => (await addOddNode({ kv: true }, {})).member,
  },
  {
    setting: 'seeds',
    is: "an API's address",
    code: 'seed.http',
    make: async () => start('odd', { seeds: (await startRing()).api }),
  },
  {
    setting: 'seeds',
    is: "an API's address in an encrypted cluster",
    code: 'seed.http',
    make: async () => {
      const keyring = writeKeyring('1')
      return start('odd', { keyring, seeds: (await startRing({ keyring })).api })
    },
  },
  {
    setting: 'cluster',
    is: 'missing',
    code: 'seed.foreign',
    make: async () => (await addOddNode({ cluster: 'shop' }, {})).odd,
  },
  {
    setting: 'keyring',
    is: 'missing',
    code: 'udp.blocked',
    make: async () => (await addOddNode({ keyring: writeKeyring('1') }, { encryption: 'off' })).odd,
  },
  {
    setting: 'keyring',
    is: "another cluster's",
    code: 'key.unknown',
    make: async () =>
      (await addOddNode({ keyring: writeKeyring('1') }, { keyring: writeKeyring('2') })).odd,
  },
  {
    setting: 'profile',
    is: 'missing',
    code: 'settings.uneven',
    make: async () => (await addOddNode({ profile: 'calm' }, {})).member,
  },
]

test.each(MISTAKES)('if $setting is $is, the doctor reports only $code', async (mistake) => {
  const asked = await mistake.make()
  let findings = await listFindings(asked)
  // Other findings may come first, while a join or a diagnosis is under way.
  await until(async () => {
    findings = await listFindings(asked)
    return findings.length > 0 && findings.every(({ code }) => code === mistake.code)
  })
  const [finding] = findings.filter(({ what }) => asked.name === 'odd' || /\bodd\b/.test(what))
  expect(`${finding?.what} ${finding?.next}`).toContain(flagName(mistake.setting))
  await runCheck(asked.api, { code: mistake.code, node: 'odd' })
})

interface RejectedStart {
  readonly setting: string
  readonly is: string
  readonly getSettings: (member: Agent) => Settings | Promise<Settings>
}

const REJECTED_STARTS: readonly RejectedStart[] = [
  { setting: 'bind', is: "another agent's", getSettings: ({ address }) => ({ bind: address }) },
  { setting: 'api', is: "another agent's", getSettings: ({ api }) => ({ api }) },
  { setting: 'dataDir', is: 'in use', getSettings: () => ({ dataDir: join(base, 'n1') }) },
  { setting: 'join', is: 'no file', getSettings: () => ({ join: join(base, 'absent') }) },
  {
    setting: 'tokensFile',
    is: 'no file',
    getSettings: () => ({ tokensFile: join(base, 'absent') }),
  },
  {
    setting: 'new',
    is: 'set on a joining node',
    getSettings: async (member) => ({ new: true, join: await member.joinToken() }),
  },
]

/** An application is told the name of the option, where the command shows the flag. */
async function expectRejectedStart(settings: Settings, setting: string): Promise<void> {
  const error: unknown = await start('odd', settings).catch((reason: unknown) => reason)
  const text = error instanceof OperatorError ? `${error.message} ${error.next}` : error
  expect(text).toMatch(new RegExp(`\`${setting}[:\`]`))
}

test.each(REJECTED_STARTS)('if $setting is $is, the start fails and names it', async (mistake) => {
  const member = await start('n1', { new: true })
  await waitForMembers(member, 1)
  await expectRejectedStart(await mistake.getSettings(member), mistake.setting)
  expect(await listFindings(member)).toEqual([])
})

test('if a member restarts with another dc, rack or tokens, the start fails and names it', async () => {
  const odd = await start('odd', { expect: 1 })
  await waitForMembers(odd, 1)
  await odd.stop()
  for (const [setting, value] of Object.entries({ dc: 'eu', rack: 'b', tokens: 8 }))
    await expectRejectedStart({ [setting]: value }, setting)
})

test('every main setting has a mistake', () => {
  const covered = [...MISTAKES, ...REJECTED_STARTS].map(({ setting }) => setting)
  expect(covered).toEqual(expect.arrayContaining([...MAIN_KEYS]))
})

test('`info` shows the values in effect, and the advised restart clears settings.uneven', async () => {
  // Without the fixture's short periods, `odd` has changed nothing, and gossips an empty value.
  const defaults = { probePeriod: undefined, gossipPeriod: undefined }
  const patient = { ...defaults, phiAcceptablePause: 25_000 }
  const { member, odd } = await addOddNode(patient, defaults)
  await waitForMembers(member, 3)
  await until(async () =>
    (await listFindings(member)).some(({ code }) => code === 'settings.uneven'),
  )
  expect(await runCommand(member, 'info')).toContain('phiAcceptablePause=25000')
  expect(JSON.parse(await runCommand(odd, 'info --json'))).toMatchObject({
    settings: { profile: 'lan', phiAcceptablePause: 500, probePeriod: 1000, stableRounds: 2 },
    changedSettings: [],
  })
  const uneven = (await listFindings(member)).find(({ code }) => code === 'settings.uneven')
  const [stop = ''] = listCommandLines(uneven?.next ?? '')
  expect(stop.split(' ')).toContain('--if-safe')
  await expectSuccess(odd.api, stop)
  await odd.ended
  const restarted = await start('odd', { seeds: member.address, bind: odd.address, ...patient })
  await waitForMembers(restarted, 3)
  await until(async () => (await listFindings(member)).length === 0)
})
