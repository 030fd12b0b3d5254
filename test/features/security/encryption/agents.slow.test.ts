/**
 * End-to-end tests of encryption: enabling it and rotating keys in a running cluster, and agents
 * with the wrong keys.
 */
import { expect, test } from '@jest/globals'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ENCRYPTION_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { detectOneSidedEncryption } from '../../../../src/features/security/encryption/one-sided-encryption.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { collectSelfReportedFindings } from '../../../../src/reports/metadata/findings-metadata.ts'
import { until } from '../../../harness/until.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'

const KEY_1 = `1 ${'1'.repeat(64)}`
const KEY_2 = `2 ${'2'.repeat(64)}`

const { base, agents, start } = setUpAgentFixture({ api: 'off' })

/** Writes a keyring file atomically and returns its path. */
function writeKeyring(name: string, ...lines: readonly string[]): string {
  const file = join(base, `${name}.keys`)
  writeFileSync(`${file}.new`, lines.join('\n'), { mode: 0o600 })
  renameSync(`${file}.new`, file)
  return file
}

/** Returns the encryption mode and keys of each member, as gossiped to this agent. */
function gossipedKeyStates(agent: Agent): string[] {
  const { members } = agent.node.view(agent.now())
  return members.map(({ facts }) => {
    const value = facts.find(({ key }) => key === ENCRYPTION_METADATA_KEY)?.value
    return value === undefined ? 'off' : Buffer.from(value).toString()
  })
}

/** Like `gossipedKeyStates`, without the key fingerprints. */
function gossipedKeyIds(agent: Agent): string[] {
  return gossipedKeyStates(agent).map((reported) => reported.replace(/:\w+/g, ''))
}

test('enabling encryption and rotating the key marks no node down', async () => {
  const names = ['a', 'b', 'c']
  const events: string[] = []
  for (const name of names) {
    const seeds = agents[0]?.address ?? []
    const file = writeKeyring(name, 'encryption accept', KEY_1)
    const agent = await start(name, { keyring: file, seeds, expect: 3 })
    agent.subscribe(({ event, node }) => events.push(`${event} ${node}`))
  }
  const waitForKeyState = (reported: string): Promise<void> =>
    until(() =>
      agents.every((agent) => gossipedKeyIds(agent).join() === Array(3).fill(reported).join()),
    )
  await waitForKeyState('accept 1')
  await until(() => agents.every((agent) => agent.ring().members.length === 3))
  const steps: readonly (readonly [string, ...string[]])[] = [
    ['prefer 1', 'encryption prefer', KEY_1],
    ['require 1', 'encryption require', KEY_1],
    ['require 1 2', KEY_1, KEY_2],
    ['require 2 1', KEY_2, KEY_1],
    ['require 2', KEY_2],
  ]
  for (const [reported, ...lines] of steps) {
    for (const name of names) writeKeyring(name, ...lines)
    await waitForKeyState(reported)
  }
  expect(events.filter((each) => /member\.down|key\.unknown/.test(each))).toEqual([])
})

test('a new node with an old key reports key.unknown, does not bootstrap, and joins with the new key', async () => {
  const a = await start('a', { keyring: writeKeyring('a', KEY_2), expect: 1 })
  await until(() => a.ring().members.length === 1)
  const seeds = a.address
  const b = await start('b', { keyring: writeKeyring('b', KEY_1), expect: 2, seeds })
  const reported: unknown[] = []
  b.on('key.unknown', ({ details }) => reported.push(details))
  await until(() => reported.length > 0)
  expect(reported[0]).toEqual({ address: a.address, key: 1 })
  expect(b.node.view(b.now()).started).toBe(false)
  writeKeyring('b', KEY_2)
  await until(() => [a, b].every((agent) => agent.ring().members.length === 2))
})

test('a new node without expect also reports an old key, and joins with the new key', async () => {
  const a = await start('a', { keyring: writeKeyring('a', KEY_2), expect: 1 })
  await until(() => a.ring().members.length === 1)
  const b = await start('b', { keyring: writeKeyring('b', KEY_1), seeds: a.address })
  const reported: unknown[] = []
  b.on('key.unknown', ({ details }) => reported.push(details))
  await until(() => reported.length > 0)
  expect(reported[0]).toEqual({ address: a.address, key: 1 })
  expect(b.node.status(b.now()).epoch).toBeNull()
  writeKeyring('b', KEY_2)
  await until(() => [a, b].every((agent) => agent.ring().members.length === 2))
})

test('a ring member that restarts with an old key and no seeds reports key.unknown', async () => {
  // Nodes that store rows connect to each other for repair.
  const kvSettings = { kv: true, minFreeDisk: 1, api: '127.0.0.1:0' }
  for (const name of ['a', 'b', 'c']) {
    const seeds = agents[0]?.address ?? []
    await start(name, { keyring: writeKeyring(name, KEY_1), seeds, expect: 3, ...kvSettings })
  }
  await until(() => agents.every(({ node }) => node.status(0).epoch === 1))
  const [a, , c] = agents
  const create = { kind: 'create', keyspace: 'shop', replication: { dc1: 3 } }
  await fetch(`http://${a?.api}/v1/changes`, { method: 'POST', body: JSON.stringify(create) })
  await until(() => agents.every(({ node }) => node.status(0).epoch === 2))
  await c?.stop('now')
  for (const name of ['a', 'b']) writeKeyring(name, KEY_2)
  await until(
    () =>
      a !== undefined &&
      gossipedKeyIds(a).filter((reported) => reported === 'require 2').length === 2,
  )
  const restarted = await start('c', {
    keyring: writeKeyring('c', KEY_1),
    bind: c?.address,
    ...kvSettings,
  })
  const listFindings = (): string[] =>
    collectSelfReportedFindings(restarted.node.view(restarted.now())).map(({ code }) => code)
  await until(() => listFindings().includes('key.unknown'))
  // Only an application host takes its own key for the outdated one.
  const findings = collectSelfReportedFindings(restarted.node.view(restarted.now()))
  expect(findings.filter(({ evidence }) => 'outdated' in evidence)).toEqual([])
})

test('a bootstrapping node does not wait for hung seed resolution once a seed accepts its key', async () => {
  const settings = { keyring: writeKeyring('a', KEY_1), expect: 2 }
  const a = await start('a', settings)
  const hang = (): Promise<never> => new Promise(() => undefined)
  const resolver = {
    addresses: (host: string) => (host === '127.0.0.1' ? Promise.resolve([host]) : hang()),
    services: hang,
  }
  const b = await start('b', { ...settings, seeds: ['slow.test:7946', a.address] }, { resolver })
  await until(() => gossipedKeyIds(b).length === 2)
})

test('an encrypted node reports a peer that sends plaintext', async () => {
  const a = await start('a', { keyring: writeKeyring('a', KEY_1), expect: 1 })
  await until(() => a.ring().members.length === 1)
  const b = await start('b', { seeds: a.address, encryption: 'off' })
  const listFindings = (): string[] =>
    collectSelfReportedFindings(a.node.view(a.now())).flatMap(({ code, what }) =>
      code === 'key.unknown' ? [what] : [],
    )
  await until(() =>
    listFindings().some((what) => what.includes(`${b.address} sends unencrypted messages`)),
  )
})

test('a conflicting key is rejected on some hosts without isolating them, and accepted once all have it', async () => {
  const names = ['a', 'b', 'c']
  const events: string[] = []
  for (const name of names) {
    const agent = await start(name, {
      ...{ keyring: writeKeyring(name, KEY_1), seeds: agents[0]?.address ?? [], expect: 3 },
    })
    agent.subscribe(({ event, node }) => events.push(`${event} ${node}`))
  }
  const [a] = agents
  if (a === undefined) throw new Error('no agent')
  const listFindings = (): string[] =>
    collectSelfReportedFindings(a.node.view(a.now())).map(({ code, node }) => `${code} ${node}`)
  await until(() => agents.every((agent) => agent.ring().members.length === 3))
  rmSync(join(base, 'b.keys'))
  await until(() => listFindings().includes('keyring.refused b'))
  const conflictingKey = `1 ${'3'.repeat(64)}`
  const countKeyStates = new Set<string>()
  const getLocalKeyState = (agent: Agent): string => {
    const { members, self } = agent.node.view(agent.now())
    const facts = members.find(({ hostId }) => hostId === self)?.facts ?? []
    return Buffer.from(
      facts.find(({ key }) => key === ENCRYPTION_METADATA_KEY)?.value ?? [],
    ).toString()
  }
  for (const agent of agents) countKeyStates.add(getLocalKeyState(agent))
  expect(countKeyStates.size).toBe(1)
  for (const name of ['b', 'a']) {
    writeKeyring(name, conflictingKey)
    await until(() => listFindings().includes(`keyring.refused ${name}`))
  }
  expect(agents.map(getLocalKeyState)).toEqual([
    ...countKeyStates,
    ...countKeyStates,
    ...countKeyStates,
  ])
  expect(events.filter((each) => each.includes('key.unknown'))).toEqual([])
  // The hosts switch one after another, so they may reject a message that is in transit meanwhile.
  writeKeyring('c', conflictingKey)
  await until(
    () =>
      agents.every((agent) => !countKeyStates.has(getLocalKeyState(agent))) &&
      listFindings().length === 0,
  )
  expect(events.filter((each) => each.includes('member.down'))).toEqual([])
})

test('a key that all hosts have is accepted after two hosts had a conflicting key', async () => {
  for (const name of ['a', 'b', 'c'])
    await start(name, {
      keyring: writeKeyring(name, KEY_1),
      seeds: agents[0]?.address ?? [],
      expect: 3,
    })
  const [a] = agents
  if (a === undefined) throw new Error('no agent')
  await until(() =>
    agents.every((agent) => gossipedKeyIds(agent).join() === 'require 1,require 1,require 1'),
  )
  for (const name of ['a', 'b']) writeKeyring(name, `1 ${'3'.repeat(64)}`)
  await until(() => collectSelfReportedFindings(a.node.view(a.now())).length === 2)
  for (const name of ['a', 'b', 'c']) writeKeyring(name, KEY_2)
  await until(() => gossipedKeyIds(a).join() === 'require 2,require 2,require 2')
  expect(new Set(gossipedKeyStates(a)).size).toBe(1)
})

test('in accept mode, a host with a different key adopts the copied keyring immediately', async () => {
  const accept = 'encryption accept'
  for (const name of ['a', 'b', 'c']) {
    const file = writeKeyring(name, accept, name === 'b' ? `1 ${'3'.repeat(64)}` : KEY_1)
    await start(name, { keyring: file, seeds: agents[0]?.address ?? [], expect: 3 })
  }
  const [a] = agents
  if (a === undefined) throw new Error('no agent')
  const countKeyStates = (): number => new Set(gossipedKeyStates(a)).size
  await until(() => a.ring().members.length === 3 && countKeyStates() === 2)
  writeKeyring('b', accept, KEY_1)
  await until(() => countKeyStates() === 1)
  expect(collectSelfReportedFindings(a.node.view(a.now()))).toEqual([])
})

test('startup fails if encryption has no keyring or the keyring file is missing', async () => {
  await expect(start('a', { encryption: 'require' })).rejects.toMatchObject({
    code: 'keyring.none',
  })
  await expect(start('b', { keyring: join(base, 'none') })).rejects.toMatchObject({
    code: 'keyring.missing',
  })
})

test('probing an unencrypted agent shows whether it belongs to the same cluster', async () => {
  const { address } = await start('n1', { cluster: 'blue', encryption: 'off' })
  const diagnoses = ['blue', 'green'].map((cluster) =>
    detectOneSidedEncryption(address, cluster, true),
  )
  expect(await Promise.all(diagnoses)).toEqual(['this agent', 'another cluster'])
})
