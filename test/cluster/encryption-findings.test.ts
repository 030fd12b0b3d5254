/** Each step from plain to sealed, and from key to key: who hinders it, and what it is. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { ENCRYPTION_FACT } from '../../src/cluster/reports/encryption-fact.js'
import { encryptionFindings } from '../../src/cluster/reports/encryption-findings.js'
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
    { key: fact === '' ? 'load' : ENCRYPTION_FACT, version: 1, value: encodeUtf8(fact) },
  ]
  const isDown = name.startsWith('!')
  return {
    ...{ hostId: name, name: name.replace('!', ''), ...place, ...seen, facts, observers: [] },
    ...{ liveness: isDown ? 'down' : 'up', self: false },
  }
}

/** Code, `!` where it is grave, and what follows from it. */
function found(...members: readonly string[]): string[] {
  return encryptionFindings({ members: members.map(member) }).map(
    ({ code, grave, what, next }) => `${code}${grave ? '!' : ''} ${what}. ${next}`,
  )
}

const containing = (...parts: string[]): unknown[] =>
  parts.map((part) => expect.stringContaining(part))

test('without a keyring anywhere, and when all require it, nothing is said', () => {
  expect(found('n1', 'n2')).toEqual([])
  expect(found('n1: require 1:aaaa', 'n2: require 1:aaaa', '!n3')).toEqual([])
})

test.each([
  [['n1: accept 1:aaaa', 'n2', 'n3'], 'n2, n3 are at encryption off', '--keyring'],
  [
    ['n1: accept 1:aaaa', 'n2: accept 1:aaaa'],
    'n1, n2 are at encryption accept',
    'change to `encryption prefer`',
  ],
  [
    ['n1: prefer 1:aaaa', 'n2: accept 1:aaaa'],
    'n2 is at encryption accept',
    'change to `encryption prefer`',
  ],
  [['n1: require 1:aaaa', 'n2: prefer 1:aaaa'], 'n2 is at encryption prefer', 'encryption require'],
])('%j: %s', (members, who, next) => {
  expect(found(...members)).toEqual([expect.stringMatching(/^encryption\.partial /)])
  expect(found(...members)).toEqual(containing(who))
  expect(found(...members)).toEqual(containing(next))
})

test('modes that do not hear each other are grave', () => {
  expect(found('n1: prefer 1:aaaa', 'n2')).toEqual(containing('n1 is at prefer: they do not hear'))
  expect(found('n1: require 1:aaaa', 'n2: accept 1:aaaa')).toEqual(
    containing('encryption.partial!'),
  )
})

test('a rotation: add the new key, seal with it, remove the old one', () => {
  const [old, both, moved, last] = [
    'require 1:aaaa',
    'require 1:aaaa 2:bbbb',
    'require 2:bbbb 1:aaaa',
    'require 2:bbbb',
  ]
  expect(found(`n1: ${both}`, `n2: ${old}`)).toEqual(containing('n2 lacks it. Add it there'))
  expect(found(`n1: ${both}`, `n2: ${both}`)).toEqual(
    containing('Move the key 2 before the other keys'),
  )
  expect(found(`n1: ${both}`, `n2: ${both}`, `!n3: ${old}`)).toEqual(
    containing('n3 is down, and would not hear the others after the next step. Start n3 again'),
  )
  expect(found(`n1: ${moved}`, `n2: ${both}`)).toEqual(containing('n2 encrypts with an older one'))
  expect(found(`n1: ${moved}`, `n2: ${moved}`, `!n3: ${old}`)).toEqual(
    containing('n3 is down, and would not hear the others after the next step. Start n3 again'),
  )
  expect(found(`n1: ${moved}`, `n2: ${moved}`, `!n3: ${both}`)).toEqual(
    containing('n3 is down, and would not hear the others after the next step. Start n3 again'),
  )
  expect(found(`n1: ${last}`, `n2: ${moved}`)).toEqual(containing('Remove the key 1'))
  expect(found(`n1: ${last}`, `n2: ${last}`)).toEqual([])
})

test('a member of the ring that has left gossip is waited for, and nobody else who left', () => {
  const members = ['n1: require 1:aaaa 2:bbbb', '!n2: require 1:aaaa'].map((said) => member(said))
  const left = members.map(
    (each) => ({ ...each, gone: each.hostId === '!n2' ? 'left' : null }) as const,
  )
  const next = (ring?: readonly MemberView[]): unknown =>
    encryptionFindings({ members: left }, ring)[0]?.next
  expect(next(members)).toMatch(/^Start n2 again/)
  expect(next()).toMatch(/^Move the key 2/)
})

test('while a member is away that would be shut out, no step to more encryption is taken', () => {
  const away = (mode: string, last: string): string[] =>
    found(`n1: ${mode} 1:aaaa`, `n2: ${mode} 1:aaaa`, last)
  expect(away('accept', '!n3')).toEqual(containing('Start n3 again'))
  expect(away('prefer', '!n3: accept 1:aaaa')).toEqual(containing('Start n3 again'))
  expect(away('accept', '!n3: accept 1:aaaa')).toEqual(containing('change to `encryption prefer`'))
})

test('of keyrings that do not fit the one that suits most is copied', () => {
  const steps = (...members: readonly string[]): unknown =>
    encryptionFindings({ members: members.map(member) }).flatMap((each) => each.steps)
  const copied = (from: string, ...to: readonly string[]): unknown => [
    { do: 'copy keyring', from, to },
  ]
  const [one, other] = ['require 1:aaaa', 'require 1:cccc']
  expect(steps(`n1: ${other}`, `n2: ${one}`, `n3: ${one}`)).toEqual(copied('n2', 'n1'))
  expect(steps('n1: require 2:bbbb 1:aaaa', `n2: ${one}`)).toEqual(copied('n1', 'n2'))
})

test('whoever seals with what others lack is named, one id with two keys too', () => {
  expect(found('n1: require 2:bbbb 1:aaaa', 'n2: require 1:aaaa')).toEqual(
    containing('key.unknown! n1 encrypts with the key 2:bbbb, and n2 lacks it'),
  )
  expect(found('n1: require 1:aaaa', 'n2: require 1:cccc')).toEqual(containing('key.unknown!'))
})

test('two new keys with one number are not to be put into one keyring, which would be refused', () => {
  const said = found('n1: require 1:aaaa 2:bbbb', 'n2: require 1:aaaa 2:cccc', 'n3: require 1:aaaa')
  expect(said).toEqual(containing('Copy the keyring file of n1 to n2 and n3'))
})

test('a ring that can spare no node is told that a restart for the next mode costs requests', () => {
  const said = found('n1: accept 1:aaaa', 'n2: accept 1:aaaa')
  expect(said).toEqual(containing('in a ring that can spare no node, requests fail'))
})

test('the key after that with the last id has a low one, and is the newer', () => {
  expect(found('n1: require 1:aaaa 255:bbbb')).toEqual(containing('Remove the key 255 from'))
  expect(found('n1: require 255:bbbb 254:aaaa')).toEqual(containing('Remove the key 254 from'))
})
