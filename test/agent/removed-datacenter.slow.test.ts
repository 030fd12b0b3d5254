/** A datacenter that held the ring quorum is removed, and its agents then start again. */
import { expect, test } from '@jest/globals'
import type { Agent } from '../../src/compose/agent.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import { setUpAgentFixture } from './agent-fixture.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', kv: true, tokens: 1, expect: 3 })

async function post({ api }: Agent, path: string, body: object): Promise<boolean> {
  const request = { method: 'POST', body: JSON.stringify(body) }
  const response = await fetch(`http://${api}/v1/${path}`, request)
  await response.text()
  return response.ok
}

function hasRing(agent: Agent): boolean {
  return agent.node.status(agent.now()).epoch !== null
}

test('the agents of a removed datacenter exit when they start again with a working link', async () => {
  const survivor = await start('n1', { dc: 'dc1' })
  const lostSettings = { dc: 'dc2', seeds: [survivor.address] }
  const lost = new Map([
    ['n2', await start('n2', lostSettings)],
    ['n3', await start('n3', lostSettings)],
  ])
  await until(() => [survivor, ...lost.values()].every(hasRing))
  await Promise.all([...lost.values()].map((agent) => agent.stop('now')))
  // The removal is rejected until the agents are marked down.
  const removal = { datacenters: ['dc2'], acceptDataLoss: true }
  await until(() => post(survivor, 'datacenters/remove', removal))
  await until(() => survivor.ring().members.length === 1)

  const exits = [...lost].map(async ([name, { address }]) => {
    const agent = await start(name, { ...lostSettings, bind: address })
    await agent.ended
  })
  const rejection = { status: 'rejected', reason: { code: 'self.banned' } }
  expect(await awaitWithTimeout(Promise.allSettled(exits), 'the exit of dc2')).toMatchObject([
    rejection,
    rejection,
  ])
})
