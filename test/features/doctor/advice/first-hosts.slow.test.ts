/** Follows the doctor's advice after two mistakes with `--new` and `--join`, on real agents. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { join } from 'node:path'
import { freeAddress } from '../../../harness/ports.js'
import { until } from '../../../harness/until.js'
import {
  listFindings,
  RealAgents,
  runAt,
  waitForFinding,
  waitForMembers,
  waitForRow,
  writeRow,
} from './real-agents.js'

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

test('the only host of a cluster can still bootstrap after it lost its disk and kept its token', async () => {
  const bind = await freeAddress()
  const old = await agents.start('old', ['--new'], { bind })
  await waitForMembers(old, 1)
  const token = await old.joinToken()
  await old.stop('now')
  const agent = await agents.start('new', ['--join', token], { bind })
  await runAt(agent, 'cluster', 'bootstrap')
  await waitForMembers(agent, 1)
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
