/**
 * The advice is followed to the letter in every state, at each agent that may be asked, beginning with each finding,
 * until nothing is advised any more. Then there is one ring, no acknowledged row is lost, and what could be written
 * before still can. Meanwhile no lock has two holders.
 */
import { describe, expect, test } from '@jest/globals'
import { formatSteps, type AdvisedStep } from '../../src/base/advice.js'
import type { Finding } from '../../src/cluster/reports/finding.js'
import { assertDefined } from '../../src/base/assert.js'
import { findingsAt, typedAt } from './findings.js'
import { Operator } from '../../simulations/data/advised-operator.js'
import { Locks, LOCKS } from './locks.js'
import { Rows } from './rows.js'
import { recovered, STATES, type Scene } from './states.js'
import { sample, soaking } from '../soak.js'

/** It asks for more machines than the operator has. */
const WISH = 'keyspace.few-nodes'
/** Steps until everything is well: a finding that needs more leads nowhere. */
const ROUNDS = 12

/** Findings with something to do, each of a group with the same steps once. */
function open(found: readonly Finding<string>[]): readonly AdvisedStep[][] {
  const left = found.filter(({ code }) => code !== WISH)
  const grave = [...left].sort((a, b) => Number(b.grave) - Number(a.grave))
  const all = new Map(grave.map(({ steps, next }) => [next, [...steps]]))
  const isDue = (step: AdvisedStep): boolean => step.do !== 'wait' && step.when !== 'late'
  return [...all.values()].filter((steps) => steps.some(isDue))
}

/** @param beside whether the other steps on the screen are taken too, before the agent is asked again */
async function follow(scene: Scene, asked: string, first: number, beside = false): Promise<void> {
  const { world } = scene
  const operator = new Operator(
    scene,
    assertDefined(
      world.hosts.find((h) => h.name === asked),
      asked,
    ),
    async (at, argv) => (await typedAt(world, at, argv)).err.text,
  )
  const rows = new Rows(world)
  const locks = new Locks(world)
  const before = rows.write()
  const seen: string[] = []
  for (let round = 0; ; round++) {
    const found = findingsAt(world, operator.at)
    const todo = open(found)
    if (todo.length === 0) break
    const steps = todo[round === 0 ? first % todo.length : 0] ?? []
    const members = operator.at.node?.record?.record.members.map(({ hostId }) => hostId)
    seen.push(
      `${operator.at.name}: ${found.map(({ code }) => code).join()} ${members?.join()}: ${formatSteps(steps)}`,
    )
    expect({ seen, isNew: new Set(seen).size === seen.length }).toEqual({ seen, isNew: true })
    expect({ seen, round }).toEqual({ seen, round: Math.min(round, ROUNDS) })
    await operator.follow(steps)
    if (beside && round === 0)
      for (const others of todo) if (others !== steps) await operator.follow(others)
    for (let i = 0; i < 30; i++) {
      world.run(1000)
      rows.write()
      locks.turn()
    }
  }
  const rings = new Set(
    world.hosts.flatMap(({ node }) => (node?.record ? [node.ringView().clusterId] : [])),
  )
  if (scene.hasNoRing !== true) {
    locks.granted.clear()
    // After a recovery the voters wait until no lock of the former ring can be held any more.
    for (let i = 0; i < 90 && locks.granted.size < LOCKS.length; i++) {
      world.run(1000)
      locks.turn()
    }
  }
  const isGranted = scene.hasNoRing === true || locks.granted.size === LOCKS.length
  expect({ seen, doubled: locks.doubled, isGranted }).toEqual({ seen, doubled: 0, isGranted: true })
  const after = rows.write()
  expect({ seen, rings: rings.size }).toEqual({
    seen,
    rings: scene.hasNoRing === true ? rings.size : 1,
  })
  if (operator.lost) return
  expect({ seen, lost: rows.lost(), isWritten: after >= before }).toEqual({
    seen,
    lost: 0,
    isWritten: true,
  })
}

test('two rings that live beside each other are noticed by their locks', () => {
  const { world } = recovered()
  const locks = new Locks(world)
  for (let i = 0; i < 120 && locks.doubled === 0; i++) {
    world.run(1000)
    locks.turn()
  }
  expect(locks.doubled).toBeGreaterThan(0)
})

/** The hosts that are down, by host id: in another run their machines are gone for good. */
function downIn({ hosts }: Scene): ReadonlySet<string> {
  return new Set(hosts.flatMap(({ node, hostId }) => (node === undefined ? [hostId] : [])))
}

describe.each(STATES)('$when', (state) => {
  const scene = state.build()
  const live = scene.hosts.filter(({ node }) => node !== undefined)
  // Agents that say the same lead to the same end.
  const ways = new Map(
    live.flatMap((host) =>
      open(findingsAt(scene.world, host)).map((steps, i) => {
        return [formatSteps(steps), [host.name, i] as const] as const
      }),
    ),
  )
  const all = [...ways.values()]
  if (ways.size > 0)
    test.each(sample(all, all.slice(0, 1)))(
      'as %s tells it, from finding %i on',
      async (name, first) => {
        await follow(state.build(), name, first)
      },
    )
  if (!soaking) return
  if (ways.size > 1)
    test.each(all)('with all that %s tells, finding %i first', async (name, first) => {
      await follow(state.build(), name, first, true)
    })
  if (downIn(scene).size > 0 && scene.hasNoRing !== true)
    test.each(all)('the same where those machines are gone: %s, %i', async (name, first) => {
      const again = state.build()
      await follow({ ...again, gone: downIn(again) }, name, first)
    })
})
