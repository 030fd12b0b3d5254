/**
 * Model-based tests of key rotation, with steps in any order and agents that crash, leave and
 * restart. Invariant: every ring member can decrypt what any other encrypts.
 */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { OFFER_FACT, offerBytes, stepOf } from '../../../src/agent/encryption/key-exchange.js'
import { newKey, type Key, type Keyring } from '../../../src/agent/keys/keyring.js'
import { known } from '../../../src/base/assert.js'
import {
  ENCRYPTION_FACT,
  encryptionFactText,
} from '../../../src/cluster/reports/encryption-fact.js'
import type { FactView, GossipView, MemberView } from '../../../src/gossip/view.js'

type Known = Pick<MemberView, 'facts' | 'gone'>

interface Agent {
  /** The persisted keyring. The first key encrypts. */
  keys: Keyring['keys']
  /** The key offer that the agent gossips. It is lost on restart. */
  offer: Uint8Array | undefined
  /** The gossiped state of the other agents, by index; null while this agent is stopped. */
  heard: Map<number, Known> | null
}

const start = (keys: Keyring['keys']): Agent => ({ keys, offer: undefined, heard: new Map() })

const opens = ({ keys }: Agent, by: Key): boolean =>
  keys.some(({ bytes }) => bytes.equals(by.bytes))

function factsOf({ keys, offer }: Agent): readonly FactView[] {
  const labels = keys.map(({ id, mark }) => `${id}:${mark}`)
  const said = Buffer.from(encryptionFactText({ mode: 'require', keys: labels }))
  const facts = [{ key: ENCRYPTION_FACT, version: 1, value: said }]
  return offer ? [...facts, { key: OFFER_FACT, version: 1, value: offer }] : facts
}

function viewOf(
  self: number,
  heard: ReadonlyMap<number, Known>,
): Pick<GossipView, 'members' | 'self'> {
  const place = { address: '', dc: '', rack: '', generation: 1, incarnation: 0, observers: [] }
  const seen = { liveness: 'up', tokenCount: 1, phi: 0, rtt: 1, since: 0, version: 1 } as const
  const members = [...heard].map(([i, said]) => {
    return { hostId: `${i}`, name: `${i}`, ...place, ...seen, ...said, self: false }
  })
  return { self: `${self}`, members }
}

/** Runs one key rotation step on agent `i`. */
function step(agents: readonly Agent[], i: number, ring: readonly string[] | undefined): void {
  const agent = known(agents[i], 'an agent')
  if (agent.heard === null) return
  const { keys, offer } = stepOf(agent.keys, viewOf(i, agent.heard), ring)
  agent.offer = offer === null ? undefined : offerBytes(offer, agent.keys[0])
  if (keys !== undefined) agent.keys = keys
}

/** Delivers the state of agent `i` to every running agent that can decrypt it. */
function tell(agents: readonly Agent[], i: number, gone: MemberView['gone'] = null): void {
  const agent = known(agents[i], 'an agent')
  if (agent.heard === null) return
  for (const [k, other] of agents.entries())
    if (k !== i && opens(other, agent.keys[0])) other.heard?.set(i, { facts: factsOf(agent), gone })
}

const RING = ['0', '1', '2']
const ALL = [0, 1, 2]
const ROUNDS = 8
const deeds = ['step', 'step', 'tell', 'tell', 'power', 'leave', 'start'] as const

test('key rotation converges on one new key in any order, and all agents can always decrypt each other', () => {
  const doing = fc.array(fc.tuple(fc.nat(2), fc.constantFrom(...deeds)), { maxLength: 40 })
  const told = fc.subarray(ALL.flatMap((i) => ALL.map((k) => [i, k] as const)))
  fc.assert(
    fc.property(doing, fc.subarray(ALL, { minLength: 1 }), told, (story, begin, met) => {
      const first = newKey([])
      const agents = ALL.map(() => start([first]))
      for (const [i, k] of met)
        if (i !== k)
          known(agents[i], 'an agent').heard?.set(k, {
            facts: factsOf(known(agents[k], 'another')),
            gone: null,
          })
      // Several operators may start a rotation at once.
      for (const i of begin) known(agents[i], 'an agent').keys = [first, newKey([first.id])]
      const act = (i: number, deed: (typeof deeds)[number]): void => {
        const agent = known(agents[i], 'an agent')
        if (deed === 'step') step(agents, i, RING)
        else if (deed === 'start') agent.heard ??= new Map()
        else if (deed === 'tell') tell(agents, i)
        else {
          if (deed === 'leave') tell(agents, i, 'left')
          agent.heard = null
          agent.offer = undefined
        }
        const isHeard = agents.every(({ keys: [seals] }) =>
          agents.every((each) => opens(each, seals)),
        )
        if (!isHeard) throw new Error('one seals with a key that another lacks')
      }
      for (const [i, deed] of story) act(i, deed)
      for (const i of ALL) act(i, 'start')
      for (let round = 0; round < ROUNDS; round++)
        for (const deed of ['tell', 'step'] as const) for (const i of ALL) act(i, deed)
      const marks = agents.map(({ keys }) => keys.map(({ id, mark }) => `${id}:${mark}`).join())
      expect(marks).toEqual(Array(3).fill(expect.stringMatching(/^2:\w+$/)))
      expect(new Set(marks).size).toBe(1)
    }),
    { numRuns: 300 },
  )
})

test('a node without a ring advances the rotation only after a member has', () => {
  const first = newKey([])
  const agents = [start([first, newKey([first.id])]), start([first])]
  const go = (i: number): void => {
    step(agents, i, i === 0 ? ['0'] : undefined)
    tell(agents, i)
  }
  const ids = (): unknown => agents.map(({ keys }) => keys.map(({ id }) => id))
  go(1)
  go(0)
  go(1)
  go(1)
  expect(ids()).toEqual([
    [1, 2],
    [1, 2],
  ])
  go(0)
  go(1)
  go(0)
  go(1)
  expect(ids()).toEqual([[2], [2]])
})

test('an offered key with the same ID as the primary key is not added', () => {
  const first = newKey([])
  const [low, high] = [newKey([1]), newKey([1])].sort((a, b) => Buffer.compare(a.bytes, b.bytes))
  const [seals, offered] = [known(low, 'a key'), known(high, 'a key')]
  const agents = [start([seals, first]), start([first, offered])]
  known(agents[1], 'the other').offer = offerBytes(offered, first)
  tell(agents, 1)
  step(agents, 0, ['0', '1'])
  expect(known(agents[0], 'the first').keys).toEqual([seals, first])
})
