/** Runs the two examples of docs/services.md for application hosts, on free loopback ports. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeKeyring } from '../../../src/agent/disk/keyring-file.js'
import { generateKey } from '../../../src/agent/keys/keyring.js'
import { assertDefined } from '../../../src/base/assert.js'
import { callAgent } from '../../../src/cli/client/api.js'
import type { Agent } from '../../../src/compose/agent.js'
import { freeAddress } from '../../harness/ports.js'
import { until } from '../../harness/until.js'
import {
  listFindings,
  RealAgents,
  runAt,
  waitForFinding,
  waitForMembers,
  waitForRow,
  writeRow,
} from '../doctor/advice/real-agents.js'

let agents: RealAgents
beforeEach(() => void (agents = new RealAgents()))
afterEach(() => agents.close())

/** Returns the arguments of the page's `murmur agent` command that has this flag. */
function readExample(flag: string): string[] {
  const commands = readFileSync('docs/services.md', 'utf8').match(/^murmur agent .*/gm) ?? []
  return assertDefined(
    commands.find((line) => line.includes(flag)),
    flag,
  )
    .split(' ')
    .slice(2)
}

async function startWebHost(name: string, args: readonly string[], overrides: object) {
  const dns = await freeAddress()
  const service = `web:${await freeAddress()}`
  return agents.start(name, args, { dns, service, ...overrides })
}

function waitForInstances(agent: Agent, count: number): Promise<void> {
  return until(
    async () =>
      (await callAgent(`http://${agent.api}`, 'GET /v1/services', {})).services.length === count,
  )
}

test('standby web hosts offer services and take locks, and the ring survives their loss', async () => {
  const db = await agents.start('db', ['--new', '--kv'])
  await waitForMembers(db, 1)
  await writeRow(db, 1)
  const overrides = { join: await db.joinToken() }
  const web1 = await startWebHost('web1', readExample('--standby'), overrides)
  const web2 = await startWebHost('web2', readExample('--standby'), overrides)
  await waitForInstances(db, 2)
  await (await web1.lock('deploy')).release()

  await Promise.all([web1.stop('drain'), web2.stop('now')])
  for (const name of ['web1', 'web2']) {
    await waitForFinding(db, ({ steps = [] }) =>
      steps.some((step) => step.argv?.join(' ') === `murmur forget ${name}`),
    )
    await waitForRow(db)
    await runAt(db, 'forget', name)
  }
  await waitForInstances(db, 0)
  await until(async () => (await listFindings(db)).every(({ code }) => code !== 'node.outside'))
  expect(db.members().map(({ name }) => name)).toEqual(['db'])
})

test('an ephemeral cluster of web hosts removes those that an autoscaler ends', async () => {
  const seeds = [await freeAddress(), await freeAddress(), await freeAddress()]
  const keyring = join(agents.folder, 'keyring')
  await writeKeyring(keyring, { keys: [generateKey([])], mode: undefined })
  const start = (name: string, bind = '127.0.0.1:0') =>
    startWebHost(name, readExample('--ephemeral'), { bind, keyring, seeds: seeds.join() })
  const stays = await start('web1', seeds[0])
  await start('web2', seeds[1])
  await start('web3', seeds[2])
  await waitForMembers(stays, 3)
  const terminated = await start('web4')
  const killed = await start('web5')
  await waitForMembers(stays, 5)
  await waitForInstances(stays, 5)

  await Promise.all([terminated.stop('drain'), killed.stop('now')])
  await waitForMembers(stays, 3)
  await waitForInstances(stays, 3)
  expect((await listFindings(stays)).filter(({ grave }) => grave)).toEqual([])
})
