/**
 * Model-based tests of key rotation, with steps in any order and agents that crash, leave and
 * restart. Invariant: every ring member can decrypt what any other encrypts.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  ENCRYPTION_METADATA_KEY,
  KEY_OFFER_METADATA_KEY,
} from '../../../../src/base/metadata-keys.ts'
import {
  encodeKeyOffer,
  computeRotationStep,
} from '../../../../src/features/security/encryption/key-rotation.ts'
import { generateKey, type Key, type Keyring } from '../../../../src/agent/keys/keyring.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { formatEncryptionState } from '../../../../src/reports/metadata/encryption-metadata.ts'
import type { MetadataEntryView, GossipView, MemberView } from '../../../../src/gossip/view.ts'

type PeerState = Pick<MemberView, 'facts' | 'gone'>

interface ModelAgent {
  /** The persisted keyring. The first key encrypts. */
  keys: Keyring['keys']
  /** The key offer that the agent gossips. It is lost on restart. */
  offer: Uint8Array | undefined
  /** The gossiped state of the other agents, by index; null while this agent is stopped. */
  peers: Map<number, PeerState> | null
}

const createAgent = (keys: Keyring['keys']): ModelAgent => ({
  keys,
  offer: undefined,
  peers: new Map(),
})

const canDecrypt = ({ keys }: ModelAgent, key: Key): boolean =>
  keys.some(({ bytes }) => bytes.equals(key.bytes))

function createMetadata({ keys, offer }: ModelAgent): readonly MetadataEntryView[] {
  const labels = keys.map(({ id, mark }) => `${id}:${mark}`)
  const state = Buffer.from(formatEncryptionState({ mode: 'require', keys: labels }))
  const facts = [{ key: ENCRYPTION_METADATA_KEY, version: 1, value: state }]
  return offer ? [...facts, { key: KEY_OFFER_METADATA_KEY, version: 1, value: offer }] : facts
}

function createView(
  self: number,
  peers: ReadonlyMap<number, PeerState>,
): Pick<GossipView, 'members' | 'self'> {
  const identity = {
    address: '',
    dc: '',
    rack: '',
    generation: 1,
    incarnation: 0,
    facts: [],
    observers: [],
  }
  const status = {
    liveness: 'up',
    role: 'storing',
    tokenCount: 1,
    phi: 0,
    rtt: 1,
    since: 0,
    version: 1,
  } as const
  const members = [...peers].map(([i, state]) => {
    return { hostId: `${i}`, name: `${i}`, ...identity, ...status, ...state, self: false }
  })
  return { self: `${self}`, members }
}

/** Runs one key rotation step on agent `i`. */
function runStep(
  agents: readonly ModelAgent[],
  i: number,
  ringMembers: readonly string[] | undefined,
): void {
  const agent = assertDefined(agents[i], 'an agent')
  if (agent.peers === null) return
  const { keys, offer } = computeRotationStep(agent.keys, createView(i, agent.peers), ringMembers)
  agent.offer = offer === null ? undefined : encodeKeyOffer(offer, agent.keys[0])
  if (keys !== undefined) agent.keys = keys
}

/** Delivers the state of agent `i` to every running agent that can decrypt it. */
function broadcastState(
  agents: readonly ModelAgent[],
  i: number,
  gone: MemberView['gone'] = null,
): void {
  const agent = assertDefined(agents[i], 'an agent')
  if (agent.peers === null) return
  for (const [k, other] of agents.entries())
    if (k !== i && canDecrypt(other, agent.keys[0]))
      other.peers?.set(i, { facts: createMetadata(agent), gone })
}

const RING_MEMBERS = ['0', '1', '2']
const AGENT_INDEXES = [0, 1, 2]
const CONVERGENCE_ROUNDS = 8
const ACTIONS = ['step', 'step', 'gossip', 'gossip', 'crash', 'leave', 'start'] as const

test('key rotation converges on one new key in any order, and all agents can always decrypt each other', async () => {
  const anyActions = fc.array(fc.tuple(fc.nat(2), fc.constantFrom(...ACTIONS)), { maxLength: 40 })
  const anyKnownPairs = fc.subarray(
    AGENT_INDEXES.flatMap((i) => AGENT_INDEXES.map((k) => [i, k] as const)),
  )
  await fc.assert(
    fc.property(
      anyActions,
      fc.subarray(AGENT_INDEXES, { minLength: 1 }),
      anyKnownPairs,
      (scenario, initiators, knownPairs) => {
        const first = generateKey([])
        const agents = AGENT_INDEXES.map(() => createAgent([first]))
        for (const [i, k] of knownPairs)
          if (i !== k)
            assertDefined(agents[i], 'an agent').peers?.set(k, {
              facts: createMetadata(assertDefined(agents[k], 'another')),
              gone: null,
            })
        // Several operators may start a rotation at once.
        for (const i of initiators)
          assertDefined(agents[i], 'an agent').keys = [first, generateKey([first.id])]
        const applyAction = (i: number, action: (typeof ACTIONS)[number]): void => {
          const agent = assertDefined(agents[i], 'an agent')
          if (action === 'step') runStep(agents, i, RING_MEMBERS)
          else if (action === 'start') agent.peers ??= new Map()
          else if (action === 'gossip') broadcastState(agents, i)
          else {
            if (action === 'leave') broadcastState(agents, i, 'left')
            agent.peers = null
            agent.offer = undefined
          }
          const allCanDecrypt = agents.every(({ keys: [primaryKey] }) =>
            agents.every((each) => canDecrypt(each, primaryKey)),
          )
          if (!allCanDecrypt) throw new Error('an agent encrypts with a key that another lacks')
        }
        for (const [i, action] of scenario) applyAction(i, action)
        for (const i of AGENT_INDEXES) applyAction(i, 'start')
        for (let round = 0; round < CONVERGENCE_ROUNDS; round++)
          for (const action of ['gossip', 'step'] as const)
            for (const i of AGENT_INDEXES) applyAction(i, action)
        const keyLabels = agents.map(({ keys }) =>
          keys.map(({ id, mark }) => `${id}:${mark}`).join(),
        )
        expect(keyLabels).toEqual(Array(3).fill(expect.stringMatching(/^2:\w+$/)))
        expect(new Set(keyLabels).size).toBe(1)
      },
    ),
    { numRuns: 300 },
  )
})

test('a node without a ring advances the rotation only after a member has', () => {
  const first = generateKey([])
  const agents = [createAgent([first, generateKey([first.id])]), createAgent([first])]
  const stepAndBroadcast = (i: number): void => {
    runStep(agents, i, i === 0 ? ['0'] : undefined)
    broadcastState(agents, i)
  }
  const ids = (): unknown => agents.map(({ keys }) => keys.map(({ id }) => id))
  stepAndBroadcast(1)
  stepAndBroadcast(0)
  stepAndBroadcast(1)
  stepAndBroadcast(1)
  expect(ids()).toEqual([
    [1, 2],
    [1, 2],
  ])
  stepAndBroadcast(0)
  stepAndBroadcast(1)
  stepAndBroadcast(0)
  stepAndBroadcast(1)
  expect(ids()).toEqual([[2], [2]])
})

test('an offered key with the same ID as the primary key is not added', () => {
  const first = generateKey([])
  const [low, high] = [generateKey([1]), generateKey([1])].sort((a, b) =>
    Buffer.compare(a.bytes, b.bytes),
  )
  const primaryKey = assertDefined(low, 'a key')
  const offered = assertDefined(high, 'a key')
  const agents = [createAgent([primaryKey, first]), createAgent([first, offered])]
  assertDefined(agents[1], 'the other').offer = encodeKeyOffer(offered, first)
  broadcastState(agents, 1)
  runStep(agents, 0, ['0', '1'])
  expect(assertDefined(agents[0], 'the first').keys).toEqual([primaryKey, first])
})
