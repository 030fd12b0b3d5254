/** An application cannot change the metadata that its agent publishes. */
import { expect, test } from '@jest/globals'
import { RESERVED_METADATA_KEYS } from '../../src/base/metadata-keys.ts'
import { freeAddress } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { setUpAgentFixture } from './agent-fixture.ts'

const { start } = setUpAgentFixture({ api: '127.0.0.1:0' })

test('every key that an agent publishes is reserved, and neither the library nor the API can overwrite one', async () => {
  const port = (await freeAddress()).split(':').at(-1)
  const agent = await start('n1', { kv: true, new: true, service: [`store:${port}`] })
  const listEntries = () => agent.node.view(agent.now()).members[0]?.facts ?? []
  const listKeys = (): string[] => listEntries().map(({ key }) => key)
  await until(() => ['load', 'services', 'current'].every((key) => listKeys().includes(key)))
  expect(listKeys().filter((key) => !RESERVED_METADATA_KEYS.has(key))).toEqual([])

  const value = Buffer.from('from the application')
  for (const key of RESERVED_METADATA_KEYS.keys()) {
    expect(agent.command({ kind: 'publish', key, value })).toContain(key)
    expect(agent.command({ kind: 'publish', key, value: null })).toContain(key)
    const response = await fetch(`http://${agent.api}/v1/facts/${key}`, {
      method: 'PUT',
      body: value,
    })
    expect(await response.json()).toMatchObject({ error: { code: 'fact.refused' } })
  }
  expect(agent.command({ kind: 'publish', key: 'role', value })).toBeUndefined()
  const fromApplication = listEntries().filter((entry) => value.equals(entry.value))
  expect(fromApplication.map(({ key }) => key)).toEqual(['role'])
})

test('an application cannot submit a command that passes no guard', async () => {
  const agent = await start('n1')
  const commands = [{ kind: 'ban', hostId: agent.hostId, as: 'removed' }, { kind: 'leave' }]
  const reasons = commands.map((command) => agent.command(command as never))
  expect(new Set(reasons)).toEqual(new Set([agent.command({ kind: 'unknown' } as never)]))
  expect(reasons).not.toContain(undefined)
  expect(agent.members().map(({ liveness }) => liveness)).toEqual(['up'])
})
