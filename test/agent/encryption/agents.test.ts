/**
 * End-to-end tests of encryption: enabling it and rotating keys in a running cluster, and agents
 * with the wrong keys.
 */
import { expect, test } from '@jest/globals'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { whoHasKeys } from '../../../src/agent/encryption/one-keyring.js'
import type { Agent } from '../../../src/agent/running.js'
import { ENCRYPTION_FACT } from '../../../src/cluster/reports/encryption-fact.js'
import { findingsTold } from '../../../src/cluster/reports/findings-fact.js'
import { until } from '../../until.js'
import { ownAgents } from '../own-agents.js'

const [ONE, TWO] = [`1 ${'1'.repeat(64)}`, `2 ${'2'.repeat(64)}`]

const { base, agents, start } = ownAgents({ api: 'off' })

/** Writes a keyring file atomically and returns its path. */
function keyring(name: string, ...lines: readonly string[]): string {
  const file = join(base, `${name}.keys`)
  writeFileSync(`${file}.new`, lines.join('\n'), { mode: 0o600 })
  renameSync(`${file}.new`, file)
  return file
}

/** Returns the encryption mode and keys of each member, as gossiped to this agent. */
function keysSaidTo(agent: Agent): string[] {
  const { members } = agent.node.view(agent.now())
  return members.map(({ facts }) => {
    const value = facts.find(({ key }) => key === ENCRYPTION_FACT)?.value
    return value === undefined ? 'off' : Buffer.from(value).toString()
  })
}

/** Like `keysSaidTo`, without the key fingerprints. */
function saidTo(agent: Agent): string[] {
  return keysSaidTo(agent).map((said) => said.replace(/:\w+/g, ''))
}

test('enabling encryption and rotating the key marks no node down', async () => {
  const names = ['a', 'b', 'c']
  const heard: string[] = []
  for (const name of names) {
    const seeds = agents[0]?.address ?? []
    const file = keyring(name, 'encryption accept', ONE)
    const agent = await start(name, { keyring: file, seeds, expect: 3 })
    agent.subscribe(({ event, node }) => heard.push(`${event} ${node}`))
  }
  const all = (said: string): Promise<void> =>
    until(() => agents.every((agent) => saidTo(agent).join() === Array(3).fill(said).join()))
  await all('accept 1')
  await until(() => agents.every((agent) => agent.ring().members.length === 3))
  const steps: readonly (readonly [string, ...string[]])[] = [
    ['prefer 1', 'encryption prefer', ONE],
    ['require 1', 'encryption require', ONE],
    ['require 1 2', ONE, TWO],
    ['require 2 1', TWO, ONE],
    ['require 2', TWO],
  ]
  for (const [said, ...lines] of steps) {
    for (const name of names) keyring(name, ...lines)
    await all(said)
  }
  expect(heard.filter((each) => /member\.down|key\.unknown/.test(each))).toEqual([])
})

test('a new node with an old key reports key.unknown, does not bootstrap, and joins with the new key', async () => {
  const a = await start('a', { keyring: keyring('a', TWO), expect: 1 })
  await until(() => a.ring().members.length === 1)
  const seeds = a.address
  const b = await start('b', { keyring: keyring('b', ONE), expect: 2, seeds })
  const said: unknown[] = []
  b.on('key.unknown', ({ details }) => said.push(details))
  await until(() => said.length > 0)
  expect(said[0]).toEqual({ address: a.address, key: 1 })
  expect(b.node.view(b.now()).started).toBe(false)
  keyring('b', TWO)
  await until(() => [a, b].every((agent) => agent.ring().members.length === 2))
})

test('a new node without expect also reports an old key, and joins with the new key', async () => {
  const a = await start('a', { keyring: keyring('a', TWO), expect: 1 })
  await until(() => a.ring().members.length === 1)
  const b = await start('b', { keyring: keyring('b', ONE), seeds: a.address })
  const said: unknown[] = []
  b.on('key.unknown', ({ details }) => said.push(details))
  await until(() => said.length > 0)
  expect(said[0]).toEqual({ address: a.address, key: 1 })
  expect(b.node.status(b.now()).epoch).toBeNull()
  keyring('b', TWO)
  await until(() => [a, b].every((agent) => agent.ring().members.length === 2))
})

test('a ring member that restarts with an old key and no seeds reports key.unknown', async () => {
  // Nodes that store rows connect to each other for repair.
  const rows = { kv: true, dataReserve: 1, api: '127.0.0.1:0' }
  for (const name of ['a', 'b', 'c']) {
    const seeds = agents[0]?.address ?? []
    await start(name, { keyring: keyring(name, ONE), seeds, expect: 3, ...rows })
  }
  await until(() => agents.every(({ node }) => node.status(0).epoch === 1))
  const [a, , c] = agents
  const create = { kind: 'create', keyspace: 'shop', replication: { dc1: 3 } }
  await fetch(`http://${a?.api}/v1/changes`, { method: 'POST', body: JSON.stringify(create) })
  await until(() => agents.every(({ node }) => node.status(0).epoch === 2))
  await c?.stop('now')
  for (const name of ['a', 'b']) keyring(name, TWO)
  await until(
    () => a !== undefined && saidTo(a).filter((said) => said === 'require 2').length === 2,
  )
  const again = await start('c', { keyring: keyring('c', ONE), bind: c?.address, ...rows })
  const found = (): string[] => findingsTold(again.node.view(again.now())).map(({ code }) => code)
  await until(() => found().includes('key.unknown'))
})

test('a bootstrapping node does not wait for hung seed resolution once a seed accepts its key', async () => {
  const given = { keyring: keyring('a', ONE), expect: 2 }
  const a = await start('a', given)
  const hang = (): Promise<never> => new Promise(() => undefined)
  const resolver = {
    addresses: (host: string) => (host === '127.0.0.1' ? Promise.resolve([host]) : hang()),
    services: hang,
  }
  const b = await start('b', { ...given, seeds: ['slow.test:7946', a.address] }, { resolver })
  await until(() => saidTo(b).length === 2)
})

test('an encrypted node reports a peer that sends plaintext', async () => {
  const a = await start('a', { keyring: keyring('a', ONE), expect: 1 })
  await until(() => a.ring().members.length === 1)
  const b = await start('b', { seeds: a.address })
  const found = (): string[] =>
    findingsTold(a.node.view(a.now())).flatMap(({ code, what }) =>
      code === 'key.unknown' ? [what] : [],
    )
  await until(() =>
    found().some((what) => what.includes(`${b.address} sends unencrypted messages`)),
  )
})

test('a conflicting key is rejected on some hosts without isolating them, and accepted once all have it', async () => {
  const names = ['a', 'b', 'c']
  const heard: string[] = []
  for (const name of names) {
    const agent = await start(name, {
      ...{ keyring: keyring(name, ONE), seeds: agents[0]?.address ?? [], expect: 3 },
    })
    agent.subscribe(({ event, node }) => heard.push(`${event} ${node}`))
  }
  const [a] = agents
  if (a === undefined) throw new Error('no agent')
  const found = (): string[] =>
    findingsTold(a.node.view(a.now())).map(({ code, node }) => `${code} ${node}`)
  await until(() => agents.every((agent) => agent.ring().members.length === 3))
  rmSync(join(base, 'b.keys'))
  await until(() => found().includes('keyring.refused b'))
  const other = `1 ${'3'.repeat(64)}`
  const marks = new Set<string>()
  const markOf = (agent: Agent): string => {
    const { members, self } = agent.node.view(agent.now())
    const facts = members.find(({ hostId }) => hostId === self)?.facts ?? []
    return Buffer.from(facts.find(({ key }) => key === ENCRYPTION_FACT)?.value ?? []).toString()
  }
  for (const agent of agents) marks.add(markOf(agent))
  expect(marks.size).toBe(1)
  for (const name of ['b', 'a']) {
    keyring(name, other)
    await until(() => found().includes(`keyring.refused ${name}`))
  }
  expect(agents.map(markOf)).toEqual([...marks, ...marks, ...marks])
  keyring('c', other)
  await until(() => agents.every((agent) => !marks.has(markOf(agent))) && found().length === 0)
  expect(heard.filter((each) => /member\.down|key\.unknown/.test(each))).toEqual([])
})

test('a key that all hosts have is accepted after two hosts had a conflicting key', async () => {
  for (const name of ['a', 'b', 'c'])
    await start(name, { keyring: keyring(name, ONE), seeds: agents[0]?.address ?? [], expect: 3 })
  const [a] = agents
  if (a === undefined) throw new Error('no agent')
  await until(() =>
    agents.every((agent) => saidTo(agent).join() === 'require 1,require 1,require 1'),
  )
  for (const name of ['a', 'b']) keyring(name, `1 ${'3'.repeat(64)}`)
  await until(() => findingsTold(a.node.view(a.now())).length === 2)
  for (const name of ['a', 'b', 'c']) keyring(name, TWO)
  await until(() => saidTo(a).join() === 'require 2,require 2,require 2')
  expect(new Set(keysSaidTo(a)).size).toBe(1)
})

test('in accept mode, a host with a different key adopts the copied keyring immediately', async () => {
  const accept = 'encryption accept'
  for (const name of ['a', 'b', 'c']) {
    const file = keyring(name, accept, name === 'b' ? `1 ${'3'.repeat(64)}` : ONE)
    await start(name, { keyring: file, seeds: agents[0]?.address ?? [], expect: 3 })
  }
  const [a] = agents
  if (a === undefined) throw new Error('no agent')
  const marks = (): number => new Set(keysSaidTo(a)).size
  await until(() => a.ring().members.length === 3 && marks() === 2)
  keyring('b', accept, ONE)
  await until(() => marks() === 1)
  expect(findingsTold(a.node.view(a.now()))).toEqual([])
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
  const { address } = await start('n1', { cluster: 'blue' })
  const told = ['blue', 'green'].map((cluster) => whoHasKeys(address, cluster, true))
  expect(await Promise.all(told)).toEqual(['this agent', 'another cluster'])
})
