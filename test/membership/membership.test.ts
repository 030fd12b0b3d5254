/** Tests `createMembership` among gossip-only members, on real sockets. */
import { describe, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createMembership, MembershipError } from '../../src/entry/gossip.ts'
import type { MembershipOptions } from '../../src/entry/gossip.ts'
import { encodeJoinToken } from '../../src/agent/keys/join-token.ts'
import { createKey } from '../../src/agent/keys/keyring.ts'
import { until } from '../harness/until.ts'
import { findMetadata, listNames, setUpMembershipFixture } from './fixture.ts'
import { freeAddress } from '../harness/ports.ts'

const KEY = Buffer.alloc(32, 0xab)
const HEX_KEY = KEY.toString('hex')
const JOIN_TOKEN = encodeJoinToken({ cluster: 'shop', seeds: [], key: createKey(1, KEY) })

const startMember = setUpMembershipFixture()

describe('a membership', () => {
  test('finds every member through one seed, with its initial metadata', async () => {
    const a = await startMember('a', { metadata: { role: 'db' } })
    const b = await startMember('b', { seeds: [a.address] })
    const c = await startMember('c', { seeds: [b.address] })
    await c.membership.joined
    await until(() => [a, b, c].every((each) => listNames(each).join() === 'a,b,c'))
    await until(() => findMetadata(c, 'a')?.['role'] === 'db')
    expect(c.membership.members()[0]).toBe(c.membership.self)
    expect(c.events).toEqual(expect.arrayContaining(['join a', 'join b']))
    expect(c.events).not.toContain('join c')
  })

  test('reports a disposed member as left, and a stopped one as failed', async () => {
    const a = await startMember('a')
    const b = await startMember('b', { seeds: [a.address] })
    const c = await startMember('c', { seeds: [a.address] })
    await until(() => [a, b, c].every((each) => listNames(each).length === 3))
    await b.membership[Symbol.asyncDispose]()
    await until(() => a.events.includes('leave b'))
    c.membership.stop()
    await until(() => a.events.at(-1) === 'failure c')
    expect(listNames(a)).toEqual(['a'])
    expect([listNames(b), listNames(c)]).toEqual([[], []])
  })

  test('reports a member as left if it leaves before it receives the ack of its seed', async () => {
    const a = await startMember('a')
    const b = await startMember('b', { seeds: [a.address] })
    await once(a.membership, 'join')
    expect(listNames(b)).toEqual(['b'])
    await b.membership.leave()
    await until(() => a.events.length > 1)
    expect(a.events).toEqual(['join b', 'leave b'])
  })

  test('replaces its metadata, and others see the new and the previous value', async () => {
    const a = await startMember('a')
    const b = await startMember('b', { seeds: [a.address], metadata: { role: 'db', zone: '1' } })
    await until(() => Object.keys(findMetadata(a, 'b') ?? {}).length === 2)
    const previous: unknown[] = []
    a.membership.on('update', (_, before) => previous.push(before.metadata))
    // Too large for a datagram, so it is fetched over TCP.
    const metadata = { role: 'é'.repeat(5000) }
    b.membership.setMetadata(metadata)
    expect(b.membership.self.metadata).toEqual(metadata)
    await until(() => JSON.stringify(findMetadata(a, 'b')) === JSON.stringify(metadata))
    expect(previous[0]).toEqual({ role: 'db', zone: '1' })
  })

  test('has joined at once if its only seed is itself, and merges through addSeeds', async () => {
    const first = await startMember('first', { bind: await freeAddress() })
    first.membership.stop()
    const a = await startMember('a', { bind: first.address, seeds: [first.address] })
    await a.membership.joined
    const b = await startMember('b')
    a.membership.addSeeds([b.address])
    await until(() => listNames(b).length === 2)
    expect(b.events[0]).toBe('join a')
  })

  test('starts with contradicting gossip settings, and warns of them', async () => {
    const a = await startMember('a', { gossip: { initialProbeTimeout: 600 } })
    await until(() => a.warningCodes.length > 0)
    expect(a.warningCodes).toEqual(['settings.conflict'])
  })

  test('warns of a seed in another cluster, and rejects `joined` when it stops', async () => {
    const a = await startMember('a', { cluster: 'one' })
    const b = await startMember('b', { cluster: 'two', seeds: [a.address] })
    await until(() => b.warningCodes.includes('cluster.foreign'))
    await Promise.all([b.membership.leave(), b.membership.leave()])
    await expect(b.membership.joined).rejects.toMatchObject({ code: 'member.stopped' })
    expect(() => b.membership.setMetadata({})).toThrow(MembershipError)
    expect(a.events).toEqual([])
  })

  test('accepts one key as bytes, as hexadecimal digits and as a keyring', async () => {
    const a = await startMember('a', { key: KEY })
    await startMember('b', { key: HEX_KEY, seeds: [a.address] })
    await startMember('c', { key: `# keyring\n1 ${HEX_KEY}\n`, seeds: [a.address] })
    await until(() => listNames(a).length === 3)
    expect(listNames(a)).toEqual(['a', 'b', 'c'])
  })

  test('rejects members with another key or without one', async () => {
    const a = await startMember('a', { key: KEY })
    const b = await startMember('b', { key: Buffer.alloc(32, 1), seeds: [a.address] })
    const c = await startMember('c', { seeds: [a.address] })
    await until(() => a.warningCodes.includes('traffic.rejected'))
    await until(() => [b, c].every(({ warningCodes }) => warningCodes.includes('seed.silent')))
    expect([a.events, b.events, c.events]).toEqual([[], [], []])
  })
})

describe('createMembership', () => {
  const bind = '127.0.0.1:0'
  const getRejection = (options: unknown): Promise<unknown> =>
    createMembership(options as MembershipOptions).then(
      (membership) => membership.stop(),
      (error: unknown) => error,
    )

  test.each([
    { problem: 'no options', options: undefined, mentions: 'undefined' },
    { problem: 'no bind address', options: {}, mentions: 'bind:' },
    { problem: 'a bind address without a port', options: { bind: 'host' }, mentions: 'bind:' },
    { problem: 'a mistyped option', options: { bind, seed: [] }, mentions: 'seeds?' },
    { problem: 'a seed with port 0', options: { bind, seeds: [bind] }, mentions: 'seeds:' },
    { problem: 'an empty name', options: { bind, name: '' }, mentions: 'name:' },
    { problem: 'an unknown profile', options: { bind, profile: 'fast' }, mentions: 'profile:' },
    { problem: 'gossip settings of null', options: { bind, gossip: null }, mentions: 'gossip:' },
    {
      problem: 'a gossip setting out of range',
      options: { bind, gossip: { probePeriod: 0 } },
      mentions: 'gossip.probePeriod:',
    },
    { problem: 'an empty key', options: { bind, key: '' }, mentions: 'key:' },
    { problem: 'a key of null', options: { bind, key: null }, mentions: 'key:' },
    { problem: 'a key of 16 bytes', options: { bind, key: KEY.subarray(16) }, mentions: 'key:' },
    { problem: 'a truncated key', options: { bind, key: HEX_KEY.slice(1) }, mentions: 'key:' },
    { problem: 'a bad keyring', options: { bind, key: `0 ${HEX_KEY}` }, mentions: 'key:' },
    { problem: 'a join token as the key', options: { bind, key: JOIN_TOKEN }, mentions: 'join' },
    {
      problem: 'both a key and a join token',
      options: { bind, key: KEY, join: JOIN_TOKEN },
      mentions: 'key:',
    },
    {
      problem: 'a truncated join token',
      options: { bind, join: JOIN_TOKEN.slice(0, -4) },
      mentions: 'join:',
    },
    {
      problem: 'a join token of another cluster',
      options: { bind, join: JOIN_TOKEN, cluster: 'x' },
      mentions: 'cluster:',
    },
  ])('rejects $problem, naming the option but no secret', async ({ options, mentions }) => {
    const error = await getRejection(options)
    expect(error).toBeInstanceOf(MembershipError)
    expect(error).toMatchObject({
      code: 'options.invalid',
      message: expect.stringContaining(mentions),
    })
    expect(String(error)).not.toMatch(/abab|murmur1-/)
  })

  test.each([
    { problem: 'a map', metadata: new Map(), code: 'metadata.invalid' },
    { problem: 'a number as a value', metadata: { port: 80 }, code: 'metadata.invalid' },
    { problem: 'a key with a space', metadata: { 'a b': '' }, code: 'metadata.invalid' },
    { problem: 'a huge value', metadata: { a: 'x'.repeat(32_769) }, code: 'metadata.too-large' },
  ])('rejects metadata with $problem', async ({ metadata, code }) => {
    expect(await getRejection({ bind, metadata })).toMatchObject({ code })
  })

  test('reports a port in use with the name of the option, not of a flag', async () => {
    const { address } = await startMember('a')
    const error = await getRejection({ bind: address, key: KEY })
    expect(error).toMatchObject({ code: 'port.taken', message: expect.stringContaining('`bind`') })
  })
})
