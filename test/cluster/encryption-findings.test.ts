/** Each step from plain to sealed, and from key to key: who hinders it, and what it is. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { ENCRYPTION_METADATA_KEY } from '../../src/cluster/reports/encryption-metadata.js'
import { checkEncryptionRollout } from '../../src/cluster/reports/encryption-findings.js'
import type { MemberView } from '../../src/gossip/view.js'

/** @param said `NAME: FACT`, with `!` before the name of one that is down */
function member(said: string): MemberView {
  const [name = '', fact = ''] = said.split(': ')
  const place = {
    address: '10.0.0.1:7946',
    dc: 'dc1',
    rack: 'rack1',
    generation: 1,
    incarnation: 0,
  }
  const seen = { gone: null, phi: null, rtt: null, since: 0, version: 1, tokenCount: 1 }
  const facts = [
    { key: fact === '' ? 'load' : ENCRYPTION_METADATA_KEY, version: 1, value: encodeUtf8(fact) },
  ]
  const isDown = name.startsWith('!')
  return {
    ...{ hostId: name, name: name.replace('!', ''), ...place, ...seen, facts, observers: [] },
    ...{ liveness: isDown ? 'down' : 'up', self: false },
  }
}

/** Code, `!` where it is grave, and what follows from it. */
function found(...members: readonly string[]) {
  return checkEncryptionRollout({ members: members.map(member) })
}

/** The evidence and the first step of a finding that waits for n3. */
const AWAITS_N3 = {
  evidence: { down: ['n3'], isUncertain: false },
  steps: [{ do: 'start', nodes: ['n3'] }, { do: 'wait' }],
}

test('without a keyring anywhere, and when all require it, nothing is said', () => {
  expect(found('n1', 'n2')).toEqual([])
  expect(found('n1: require 1:aaaa', 'n2: require 1:aaaa', '!n3')).toEqual([])
})

test.each([
  [['n1: accept 1:aaaa', 'n2', 'n3'], 'off', ['n2', 'n3'], '--keyring'],
  [['n1: accept 1:aaaa', 'n2: accept 1:aaaa'], 'accept', ['n1', 'n2'], '`encryption prefer`'],
  [['n1: prefer 1:aaaa', 'n2: accept 1:aaaa'], 'accept', ['n2'], '`encryption prefer`'],
  [['n1: require 1:aaaa', 'n2: prefer 1:aaaa'], 'prefer', ['n2'], '`encryption require`'],
])('of %j, the nodes in mode %s take the next step', (members, mode, nodes, next) => {
  expect(found(...members)).toMatchObject([
    {
      code: 'encryption.partial',
      grave: false,
      evidence: { mode, nodes },
      next: expect.stringContaining(next),
    },
  ])
})

test('modes that cannot communicate are critical', () => {
  expect(found('n1: prefer 1:aaaa', 'n2')).toMatchObject([
    { grave: true, evidence: { tooFar: { name: 'n1', mode: 'prefer' } } },
  ])
  expect(found('n1: require 1:aaaa', 'n2: accept 1:aaaa')).toMatchObject([
    { code: 'encryption.partial', grave: true },
  ])
})

test('a rotation: add the new key, seal with it, remove the old one', () => {
  const [old, both, moved, last] = [
    'require 1:aaaa',
    'require 1:aaaa 2:bbbb',
    'require 2:bbbb 1:aaaa',
    'require 2:bbbb',
  ]
  const at = (evidence: object) => [{ code: 'key.rotation', evidence, steps: [{ do: 'mend' }] }]
  expect(found(`n1: ${both}`, `n2: ${old}`)).toMatchObject(
    at({ stage: 'distribute', keyId: 2, pending: ['n2'] }),
  )
  expect(found(`n1: ${both}`, `n2: ${both}`)).toMatchObject(
    at({ stage: 'activate', keyId: 2, pending: ['n1', 'n2'] }),
  )
  expect(found(`n1: ${both}`, `n2: ${both}`, `!n3: ${old}`)).toMatchObject([AWAITS_N3])
  expect(found(`n1: ${moved}`, `n2: ${both}`)).toMatchObject(
    at({ stage: 'activate', pending: ['n2'] }),
  )
  expect(found(`n1: ${moved}`, `n2: ${moved}`, `!n3: ${old}`)).toMatchObject([AWAITS_N3])
  expect(found(`n1: ${moved}`, `n2: ${moved}`, `!n3: ${both}`)).toMatchObject([AWAITS_N3])
  expect(found(`n1: ${last}`, `n2: ${moved}`)).toMatchObject(
    at({ stage: 'retire', oldKeyIds: [1] }),
  )
  expect(found(`n1: ${last}`, `n2: ${last}`)).toEqual([])
})

test('a member of the ring that has left gossip is waited for, and nobody else who left', () => {
  const members = ['n1: require 1:aaaa 2:bbbb', '!n2: require 1:aaaa'].map((said) => member(said))
  const left = members.map(
    (each) => ({ ...each, gone: each.hostId === '!n2' ? 'left' : null }) as const,
  )
  const next = (ring?: readonly MemberView[]): unknown =>
    checkEncryptionRollout({ members: left }, ring)[0]?.next
  expect(next(members)).toMatch(/^Start n2 again/)
  expect(next()).toMatch(/^Move key 2/)
})

test('while a member is away that would be shut out, no step to more encryption is taken', () => {
  const away = (mode: string, last: string) =>
    found(`n1: ${mode} 1:aaaa`, `n2: ${mode} 1:aaaa`, last)
  expect(away('accept', '!n3')).toMatchObject([{ steps: AWAITS_N3.steps }])
  expect(away('prefer', '!n3: accept 1:aaaa')).toMatchObject([AWAITS_N3])
  expect(away('accept', '!n3: accept 1:aaaa')).toMatchObject([
    { steps: [{ do: 'mend' }, { do: 'mend' }] },
  ])
})

test('of keyrings that do not fit the one that suits most is copied', () => {
  const steps = (...members: readonly string[]): unknown =>
    checkEncryptionRollout({ members: members.map(member) }).flatMap((each) => each.steps)
  const copied = (from: string, ...to: readonly string[]): unknown => [
    { do: 'copy keyring', from, to },
  ]
  const [one, other] = ['require 1:aaaa', 'require 1:cccc']
  expect(steps(`n1: ${other}`, `n2: ${one}`, `n3: ${one}`)).toEqual(copied('n2', 'n1'))
  expect(steps('n1: require 2:bbbb 1:aaaa', `n2: ${one}`)).toEqual(copied('n1', 'n2'))
})

test('whoever seals with what others lack is named, one id with two keys too', () => {
  expect(found('n1: require 2:bbbb 1:aaaa', 'n2: require 1:aaaa')).toMatchObject([
    {
      code: 'key.unknown',
      grave: true,
      evidence: { node: 'n1', key: '2:bbbb', missingOn: ['n2'] },
    },
  ])
  expect(found('n1: require 1:aaaa', 'n2: require 1:cccc')).toMatchObject([{ code: 'key.unknown' }])
})

test('two new keys with one number are not to be put into one keyring, which would be refused', () => {
  const said = found('n1: require 1:aaaa 2:bbbb', 'n2: require 1:aaaa 2:cccc', 'n3: require 1:aaaa')
  expect(said).toMatchObject([{ steps: [{ do: 'copy keyring', from: 'n1', to: ['n2', 'n3'] }] }])
})

test('a ring that can spare no node is told that a restart for the next mode costs requests', () => {
  const said = found('n1: accept 1:aaaa', 'n2: accept 1:aaaa')
  expect(said[0]?.next).toContain('requests fail')
})

test('the key after that with the last id has a low one, and is the newer', () => {
  expect(found('n1: require 1:aaaa 255:bbbb')).toMatchObject([
    { evidence: { keyId: 1, oldKeyIds: [255] } },
  ])
  expect(found('n1: require 255:bbbb 254:aaaa')).toMatchObject([
    { evidence: { keyId: 255, oldKeyIds: [254] } },
  ])
})
