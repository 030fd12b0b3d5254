/** Follows the doctor's advice after mistakes of a cluster's first day, on real agents. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { runCli } from '../../../../src/cli/run.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { nth } from '../../../gossip/simulated/cluster-helpers.ts'
import { freeAddress } from '../../../harness/ports.ts'
import { until } from '../../../harness/until.ts'
import {
  listFindings,
  RealAgents,
  runAt,
  waitForFinding,
  waitForMembers,
  waitForRow,
  writeRow,
} from './real-agents.ts'

let agents: RealAgents
beforeEach(() => void (agents = new RealAgents()))
afterEach(() => agents.close())

test('a host whose join token names its own address is led to --advertise, not to a bootstrap', async () => {
  // Both advertise the second address, which leads only to db2.
  const first = await freeAddress()
  const second = await freeAddress()
  let db1 = await agents.start('db1', ['--new', '--advertise', second], { bind: first })
  await waitForMembers(db1, 1)
  const db2 = await agents.start('db2', ['--join', await db1.joinToken()], { bind: second })
  const finding = await waitForFinding(db2, ({ code }) => code === 'ring.none')
  expect(finding.evidence).toEqual({ selfAddressedToken: second })
  expect(finding.steps?.filter((step) => step.do === 'run')).toEqual([])
  expect(finding.next).toContain('--advertise')
  await until(() => agents.log.some((line) => line.includes(finding.what)))

  await db1.stop('drain')
  db1 = await agents.start('db1', ['--new', '--advertise', first], { bind: first })
  await db2.stop('drain')
  const joined = await agents.start('db2', ['--join', await db1.joinToken()], { bind: second })
  await waitForMembers(joined, 2)
  expect((await listFindings(joined)).map(({ code }) => code)).not.toContain('ring.none')
})

test('the only host of a cluster starts over with --new after it lost its disk and kept its token', async () => {
  const bind = await freeAddress()
  const old = await agents.start('old', ['--new'], { bind })
  await waitForMembers(old, 1)
  const token = await old.joinToken()
  await old.stop('now')
  const agent = await agents.start('new', ['--join', token], { bind })
  // The ring may have grown since the token was issued.
  await expect(runAt(agent, 'cluster', 'bootstrap')).rejects.toThrow('--new')
  await agent.stop('now')
  await waitForMembers(await agents.start('new', ['--new'], { bind }), 1)
})

test('a member without a majority is not told to take the key of a ring that was bootstrapped alone', async () => {
  const binds = [await freeAddress(), await freeAddress(), await freeAddress()]
  const start = (number: number, args: readonly string[], overrides = {}) =>
    agents.start(`db${number}`, args, { bind: binds[number - 1], ...overrides })
  const db1 = await start(1, ['--new', '--kv'])
  await waitForMembers(db1, 1)
  const joinFlags = ['--join', await db1.joinToken()]
  const members = [db1, await start(2, joinFlags), await start(3, joinFlags)]
  for (const member of members) await waitForMembers(member, 3)
  await writeRow(db1, 3)
  await Promise.all(members.map((member) => member.stop('drain')))

  const dataDir = join(agents.folder, 'elsewhere', 'db1')
  const stray = await start(1, ['--new', '--kv'], { dataDir })
  await waitForMembers(stray, 1)
  const db2 = await start(2, joinFlags)
  const { steps } = await waitForFinding(db2, (each) => each.steps?.[0]?.do === 'copy keyring')
  expect(steps?.[0]).toMatchObject({
    from: 'db1',
    to: ['db2'],
    why: expect.stringContaining('db1'),
  })

  // The caveat applies, and the doctor of that host says to go back to the original directory.
  const alone = await waitForFinding(stray, ({ evidence }) => 'soleFounder' in (evidence ?? {}))
  expect(alone.steps).toContainEqual(expect.objectContaining({ do: 'stop', node: 'db1' }))
  await stray.stop('drain')
  await start(1, ['--kv'])
  await waitForRow(db2)
})

/** Returns a function that starts one of three agents, which have each other as seeds. */
async function prepareThreeHosts(): Promise<(i: number, ...args: string[]) => Promise<Agent>> {
  const binds = [await freeAddress(), await freeAddress(), await freeAddress()]
  return (i, ...args) =>
    agents.start(`db${i + 1}`, ['--seeds', binds.join(), ...args], { bind: binds[i] })
}

test('the first agent with a keyring in a running ring returns with the line that the doctor names', async () => {
  const start = await prepareThreeHosts()
  const flags = ['--expect', '3', '--encryption', 'off']
  const db1 = await start(0, ...flags)
  const db2 = await start(1, ...flags)
  const db3 = await start(2, ...flags)
  for (const member of [db1, db2, db3]) await waitForMembers(member, 3)
  const keyring = join(agents.folder, 'keyring')
  const context = new FakeContext()
  expect(await runCli(['key', 'new', keyring], context)).toBe(0)
  await db3.stop('drain')
  await start(2, '--keyring', keyring)

  await waitForFinding(db1, ({ code }) => code === 'key.unknown')
  const findings = await listFindings(db1)
  expect(findings.flatMap(({ steps = [] }) => steps.map((step) => step.do))).not.toContain(
    'copy keyring',
  )
  const advice = findings.find(({ code }) => code === 'key.unknown')?.next ?? ''
  const [line = 'no line'] = /(?<=`)encryption \w+(?=`)/.exec(advice) ?? []
  expect(context.out.text).toContain(line)
  writeFileSync(keyring, `${line}\n${readFileSync(keyring, 'utf8')}`)
  await until(() => db1.node.status(db1.now()).nodes.every(({ liveness }) => liveness === 'up'))
})

test.each([
  { values: [3, 0, 0], asked: 0, restarted: ['db2', 'db3'] },
  { values: [2, 3, 3], asked: 0, restarted: ['db1'] },
  { values: [2, 3, 3], asked: 1, restarted: ['db1'] },
])(
  'with --expect $values, the doctor of agent $asked leads to one ring by raising it on $restarted',
  async ({ values, asked, restarted }) => {
    const start = await prepareThreeHosts()
    const running = await Promise.all(values.map((value, i) => start(i, '--expect', `${value}`)))
    const agent = nth(running, asked)
    const present = values.filter((value) => value === values[asked]).length
    const AllKnown = v.strictObject({
      bootstrap: v.object({ present: v.literal(present) }),
      otherExpect: v.pipe(v.array(v.unknown()), v.length(values.length - present)),
    })
    const { what, steps = [] } = await waitForFinding(agent, (each) =>
      v.is(AllKnown, each.evidence),
    )
    for (const value of values.filter(Boolean)) expect(what).toContain(`--expect ${value}`)
    const status = new FakeContext()
    expect(await runCli(['status', '--api', agent.api], status)).toBe(0)
    expect(status.err.text).toContain(what)
    expect(status.out.text).not.toContain(what)

    const advice = steps[0]?.says ?? ''
    expect(advice.match(/db\d/g)).toEqual(restarted)
    const flags = /--expect \d+/.exec(advice)?.[0].split(' ') ?? []
    for (const [i, old] of running.entries()) {
      if (!restarted.includes(`db${i + 1}`)) continue
      await old.stop('drain')
      running[i] = await start(i, ...flags)
    }
    for (const member of running) await waitForMembers(member, 3)
    const after = new FakeContext()
    await runCli(['status', '--api', nth(running, 0).api], after)
    expect(after.err.text).toBe('')
  },
)

test.each([0, 30])(
  'beside an agent with --expect %d, the doctor also offers to start the missing initial member',
  async (other) => {
    const start = await prepareThreeHosts()
    const agent = await start(0, '--expect', '2')
    await start(1, '--expect', `${other}`)
    const HasOther = v.object({ otherExpect: v.array(v.unknown()) })
    const { steps = [] } = await waitForFinding(agent, ({ evidence }) => v.is(HasOther, evidence))
    const offers = steps.flatMap(
      ({ says }) => /(\d+) more .* (--expect \d+)/.exec(says)?.slice(1).join(' ') ?? [],
    )
    expect(offers).toContain('1 --expect 2')
    // A mistyped value must not spread to the other agents.
    if (other > 0)
      expect(steps[0]?.says.match(/--expect \d+/g)?.sort()).toEqual(['--expect 2', '--expect 30'])
    await start(2, '--expect', '2')
    await waitForMembers(agent, 3)
  },
)

test('agents that never bootstrap a ring are not told to change --expect', async () => {
  const start = await prepareThreeHosts()
  const agent = await start(0, '--expect', '3')
  await start(1, '--standby')
  await start(2, '--tokens', '0')
  await until(() => agent.node.status(agent.now()).nodes.length === 3)
  const { evidence } = await waitForFinding(agent, ({ code }) => code === 'ring.none')
  expect(evidence).toEqual({ bootstrap: { expected: 3, present: 1 } })
})
