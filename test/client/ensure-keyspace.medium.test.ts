/** Creates a keyspace on real agents, as an application does at its start. */
import { expect, test } from '@jest/globals'
import { Client } from '../../src/client/client.js'
import { setUpAgentFixture } from '../agent/agent-fixture.js'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0', proposerDelay: 100, expect: 2 })

test('instances create a keyspace at once, before their ring exists', async () => {
  const first = await start('n1')
  const client = new Client({ agents: first.api })
  const ensure = (name: string, wait?: number) => client.ensureKeyspace(name, { dc1: 3 }, { wait })
  await expect(ensure('rooms', 0)).rejects.toMatchObject({ code: 'ring.none' })

  const early = ensure('rooms', Infinity)
  const second = await start('n2', { seeds: [first.address] })
  const other = new Client({ agents: second.api })
  await Promise.all([early, other.ensureKeyspace('rooms', { dc1: 2 }, { wait: Infinity })])
  const { keyspaces } = await client.cluster()
  expect(keyspaces).toMatchObject([{ name: 'rooms' }])
  await client.ensureKeyspace('rooms', { dc1: 1 })
  expect((await client.cluster()).keyspaces).toEqual(keyspaces)

  const misspelled = client.ensureKeyspace('more', { dc9: 1 })
  await expect(misspelled).rejects.toMatchObject({ code: 'change.refused' })
  await second.stop('now')
  await expect(ensure('more', 0)).rejects.toMatchObject({ code: 'keyspace.late' })
})

test('the address of an agent without an API is rejected by naming the setting', () => {
  expect(() => new Client({ agents: '' })).toThrow("api: 'off'")
})
