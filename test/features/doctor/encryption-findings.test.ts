/**
 * Tests the doctor findings for each stage of enabling encryption and of rotating keys: which nodes
 * block progress, and what to do next.
 */
import { expect, test } from '@jest/globals'
import { ENCRYPTION_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { checkEncryptionRollout } from '../../../src/features/doctor/core/encryption-findings.ts'
import type { MemberView } from '../../../src/gossip/view.ts'

/** Builds a member from `NAME: MODE KEYS`. A `!` before the name means that the member is down. */
function parseMember(spec: string): MemberView {
  const [name = '', facts = ''] = spec.split(': ')
  const location = {
    address: '10.0.0.1:7946',
    dc: 'dc1',
    rack: 'rack1',
    generation: 1,
    incarnation: 0,
  }
  const health = { gone: null, phi: null, rtt: null, since: 0, version: 1, tokenCount: 1 }
  const entries = [
    {
      key: facts === '' ? 'load' : ENCRYPTION_METADATA_KEY,
      version: 1,
      value: encodeUtf8(facts),
    },
  ]
  const isDown = name.startsWith('!')
  return {
    ...{ hostId: name, name: name.replace('!', ''), ...location, ...health, observers: [] },
    role: 'storing',
    ...{ facts: entries },
    ...{ liveness: isDown ? 'down' : 'up', self: false },
  }
}

/** Returns the encryption findings for members written as `NAME: MODE KEYS`. */
function findingsForMembers(...members: readonly string[]) {
  return checkEncryptionRollout({ members: members.map(parseMember) })
}

/** The evidence and the first step of a finding that waits for n3. */
const AWAITS_N3 = {
  evidence: { down: ['n3'], isUncertain: false },
  steps: [{ do: 'start', nodes: ['n3'] }, { do: 'wait' }],
}

test('there are no findings if no node has a keyring, or if all live nodes require encryption', () => {
  expect(findingsForMembers('n1', 'n2')).toEqual([])
  expect(findingsForMembers('n1: require 1:aaaa', 'n2: require 1:aaaa', '!n3')).toEqual([])
})

test.each([
  [['n1: accept 1:aaaa', 'n2', 'n3'], 'off', ['n2', 'n3'], '--keyring'],
  [['n1: accept 1:aaaa', 'n2: accept 1:aaaa'], 'accept', ['n1', 'n2'], '`encryption prefer`'],
  [['n1: prefer 1:aaaa', 'n2: accept 1:aaaa'], 'accept', ['n2'], '`encryption prefer`'],
  [['n1: require 1:aaaa', 'n2: prefer 1:aaaa'], 'prefer', ['n2'], '`encryption require`'],
])(
  'given %j, the nodes in mode %s are advised to take the next step',
  (members, mode, nodes, next) => {
    expect(findingsForMembers(...members)).toMatchObject([
      {
        code: 'encryption.partial',
        grave: false,
        evidence: { mode, nodes },
        next: expect.stringContaining(next),
      },
    ])
  },
)

test('modes that cannot communicate are critical', () => {
  expect(findingsForMembers('n1: prefer 1:aaaa', 'n2')).toMatchObject([
    { grave: true, evidence: { tooFar: { name: 'n1', mode: 'prefer' } } },
  ])
  expect(findingsForMembers('n1: require 1:aaaa', 'n2: accept 1:aaaa')).toMatchObject([
    { code: 'encryption.partial', grave: true },
  ])
})

test('a key rotation is reported in stages: distribute, activate, retire', () => {
  const old = 'require 1:aaaa'
  const both = 'require 1:aaaa 2:bbbb'
  const moved = 'require 2:bbbb 1:aaaa'
  const last = 'require 2:bbbb'
  const rotationFinding = (evidence: object) => [
    { code: 'key.rotation', evidence, steps: [{ do: 'mend' }] },
  ]
  expect(findingsForMembers(`n1: ${both}`, `n2: ${old}`)).toMatchObject(
    rotationFinding({ stage: 'distribute', keyId: 2, pending: ['n2'] }),
  )
  expect(findingsForMembers(`n1: ${both}`, `n2: ${both}`)).toMatchObject(
    rotationFinding({ stage: 'activate', keyId: 2, pending: ['n1', 'n2'] }),
  )
  expect(findingsForMembers(`n1: ${both}`, `n2: ${both}`, `!n3: ${old}`)).toMatchObject([AWAITS_N3])
  expect(findingsForMembers(`n1: ${moved}`, `n2: ${both}`)).toMatchObject(
    rotationFinding({ stage: 'activate', pending: ['n2'] }),
  )
  expect(findingsForMembers(`n1: ${moved}`, `n2: ${moved}`, `!n3: ${old}`)).toMatchObject([
    AWAITS_N3,
  ])
  expect(findingsForMembers(`n1: ${moved}`, `n2: ${moved}`, `!n3: ${both}`)).toMatchObject([
    AWAITS_N3,
  ])
  expect(findingsForMembers(`n1: ${last}`, `n2: ${moved}`)).toMatchObject(
    rotationFinding({ stage: 'retire', oldKeyIds: [1] }),
  )
  expect(findingsForMembers(`n1: ${last}`, `n2: ${last}`)).toEqual([])
})

test.each([
  ['distribute', '1:aaaa 2:bbbb', '1:aaaa'],
  ['distribute', '1:aaaa', '1:aaaa 2:bbbb'],
  ['distribute', '1:aaaa 2:bbbb', '1:aaaa 2:cccc'],
  ['activate', '2:bbbb 1:aaaa', '1:aaaa 2:bbbb'],
  ['retire', '2:bbbb', '2:bbbb 1:aaaa'],
])('to %s a managed key (%s here, %s on n2), wait, and then ask n2', (stage, local, remote) => {
  const members = [
    { ...parseMember(`n1: require ${local}`), self: true },
    parseMember(`n2: require ${remote}`),
  ]
  const askPeer = { do: 'run', argv: ['murmur', 'key', 'status'], on: 'n2', when: 'late' }
  expect(checkEncryptionRollout({ members, hasManagedKeyring: true })).toMatchObject([
    { code: 'key.rotation', evidence: { stage }, steps: [{ do: 'wait' }, askPeer] },
  ])
})

test('a rotation waits for a node that left gossip only if the node is a ring member', () => {
  const members = ['n1: require 1:aaaa 2:bbbb', '!n2: require 1:aaaa'].map((findings) =>
    parseMember(findings),
  )
  const left = members.map(
    (each) => ({ ...each, gone: each.hostId === '!n2' ? 'left' : null }) as const,
  )
  const next = (ring?: readonly MemberView[]): unknown =>
    checkEncryptionRollout({ members: left }, ring)[0]?.next
  expect(next(members)).toMatch(/^Start n2 again/)
  expect(next()).toMatch(/^Move key 2/)
})

test('no stricter mode is advised while a node that it would lock out is down', () => {
  const findingsWithDownNode = (mode: string, last: string) =>
    findingsForMembers(`n1: ${mode} 1:aaaa`, `n2: ${mode} 1:aaaa`, last)
  expect(findingsWithDownNode('accept', '!n3')).toMatchObject([{ steps: AWAITS_N3.steps }])
  expect(findingsWithDownNode('prefer', '!n3: accept 1:aaaa')).toMatchObject([AWAITS_N3])
  expect(findingsWithDownNode('accept', '!n3: accept 1:aaaa')).toMatchObject([
    { steps: [{ do: 'mend' }, { do: 'mend' }] },
  ])
})

test('if keyrings are incompatible, the advice is to copy the one compatible with most nodes', () => {
  const getSteps = (...members: readonly string[]): unknown =>
    checkEncryptionRollout({ members: members.map(parseMember) }).flatMap((each) => each.steps)
  const copyKeyringSteps = (from: string, ...to: readonly string[]): unknown => [
    { do: 'copy keyring', from, to },
  ]
  const one = 'require 1:aaaa'
  const other = 'require 1:cccc'
  expect(getSteps(`n1: ${other}`, `n2: ${one}`, `n3: ${one}`)).toEqual(copyKeyringSteps('n2', 'n1'))
  expect(getSteps('n1: require 2:bbbb 1:aaaa', `n2: ${one}`)).toEqual(copyKeyringSteps('n1', 'n2'))
})

test('key.unknown is reported if a node encrypts with a key that others lack, or one key ID has two keys', () => {
  expect(findingsForMembers('n1: require 2:bbbb 1:aaaa', 'n2: require 1:aaaa')).toMatchObject([
    {
      code: 'key.unknown',
      grave: true,
      evidence: { node: 'n1', key: '2:bbbb', missingOn: ['n2'] },
    },
  ])
  expect(findingsForMembers('n1: require 1:aaaa', 'n2: require 1:cccc')).toMatchObject([
    { code: 'key.unknown' },
  ])
})

test('if two new keys share an ID, the advice is to copy one keyring instead of merging them', () => {
  const findings = findingsForMembers(
    'n1: require 1:aaaa 2:bbbb',
    'n2: require 1:aaaa 2:cccc',
    'n3: require 1:aaaa',
  )
  expect(findings).toMatchObject([
    { steps: [{ do: 'copy keyring', from: 'n1', to: ['n2', 'n3'] }] },
  ])
})

test('the advice warns that a restart fails requests if the ring cannot tolerate a node down', () => {
  const findings = findingsForMembers('n1: accept 1:aaaa', 'n2: accept 1:aaaa')
  expect(findings[0]?.next).toContain('requests fail')
})

test('key IDs wrap around: key 1 is newer than key 255', () => {
  expect(findingsForMembers('n1: require 1:aaaa 255:bbbb')).toMatchObject([
    { evidence: { keyId: 1, oldKeyIds: [255] } },
  ])
  expect(findingsForMembers('n1: require 255:bbbb 254:aaaa')).toMatchObject([
    { evidence: { keyId: 255, oldKeyIds: [254] } },
  ])
})

test.each([
  ['storing', 'key.unknown', true],
  ['application-host', 'key.rotation', false],
] as const)(
  'a %s node that missed a rotation, and is not down yet, gives %s',
  (role, code, grave) => {
    const members = [
      parseMember('n1: require 2:bbbb'),
      { ...parseMember('web: require 1:aaaa'), role },
    ]
    expect(checkEncryptionRollout({ members })).toMatchObject([{ code, grave }])
  },
)
