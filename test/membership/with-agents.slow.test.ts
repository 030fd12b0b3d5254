/** Tests gossip-only members in one cluster with full agents. */
import { expect, test } from '@jest/globals'
import { join } from 'node:path'
import { openKeyring, writeKeyring } from '../../src/agent/disk/keyring-file.ts'
import { generateKey } from '../../src/agent/keys/keyring.ts'
import { reloadWatchedFiles } from '../../src/agent/system/file-watch.ts'
import { Client } from '../../src/client/index.ts'
import type { Agent } from '../../src/index.ts'
import { until } from '../harness/until.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'
import { findMetadata, listNames, setUpMembershipFixture } from './fixture.ts'

const { base, start: startAgent } = setUpAgentFixture({ api: '127.0.0.1:0' })
const startMember = setUpMembershipFixture()

/** Findings that a busy test machine can cause. */
const LOAD_FINDINGS = /^(node\.stalled|cluster\.overloaded|member\.(suspected|unreached))$/

function findLiveness(agent: Agent, name: string): string | undefined {
  return agent.node.view(agent.now()).members.find((member) => member.name === name)?.liveness
}

async function expectHealthyRing(agent: Agent, names: readonly string[]): Promise<void> {
  const client = new Client({ agents: agent.api })
  await until(async () => {
    const { settled, epoch } = await client.status()
    return settled && epoch !== null
  })
  expect((await client.status()).nodes.map(({ name }) => name)).toEqual(names)
  const { findings } = await client.doctor()
  expect(findings.filter(({ code }) => !LOAD_FINDINGS.test(code))).toEqual([])
}

test('a forced bootstrap leaves out gossip-only members, and the ring settles', async () => {
  const agent = await startAgent('agent')
  const member = await startMember('member', { seeds: [agent.address] })
  await until(() => findLiveness(agent, 'member') === 'up')
  const { waitingFor } = await new Client({ agents: agent.api }).ring()
  expect(waitingFor).toEqual([])

  expect(agent.command({ kind: 'found' })).toBeUndefined()
  await expectHealthyRing(agent, ['agent'])

  agent.command({ kind: 'publish', key: 'tag.role', value: Buffer.from('db') })
  await until(() => JSON.stringify(findMetadata(member, 'agent')) === '{"role":"db"}')

  // The agent ignores what one member says about another, so this one must introduce itself.
  await startMember('indirect', { seeds: [member.address] })
  await until(() => findLiveness(agent, 'indirect') === 'up')
  await expectHealthyRing(agent, ['agent'])
})

test('members of an encrypted ring follow a key rotation, which a failed one does not block', async () => {
  const agent = await startAgent('agent', { new: true })
  await agent.ready
  const token = await agent.joinToken()
  const member = await startMember('member', { join: token })
  const failed = await startMember('failed', { join: token })
  await until(() => listNames(member).length === 3 && findLiveness(agent, 'failed') === 'up')
  failed.membership.stop()
  await until(() => findLiveness(agent, 'failed') === 'down')
  await expectHealthyRing(agent, ['agent'])

  const path = join(base, 'agent', 'keyring')
  const { keys, mode } = await openKeyring(path)
  await writeKeyring(path, { keys: [...keys, generateKey([keys[0].id])], mode })
  reloadWatchedFiles()
  await until(async () => (await openKeyring(path)).keys.map(({ id }) => id).join() === '2')

  await startMember('late', { join: await agent.joinToken() })
  await until(() => listNames(member).join() === 'agent,late,member')
})

test('an agent marks a failed gossip-only member as left after minTombstoneAge', async () => {
  const agent = await startAgent('agent', { expect: 1, minTombstoneAge: 1000 })
  const left: string[] = []
  agent.on('member.left', ({ node }) => left.push(node))
  const member = await startMember('member', { seeds: [agent.address] })
  await until(() => findLiveness(agent, 'member') === 'up')
  member.membership.stop()
  await until(() => left.length > 0)
  expect(left).toEqual(['member'])
})
