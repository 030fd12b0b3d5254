/** The final agreement check compares tables with the first one, and must miss no error. */
import { describe, expect, test } from '@jest/globals'
import { AgreementCheck } from '../../simulations/checkers/agreement.ts'
import { Inspector } from '../../simulations/checkers/inspector.ts'
import { createNodes, createScenario } from '../../simulations/scenarios/built-in/cluster.ts'
import { World } from '../../simulations/engine/world.ts'
import { MemberTable } from '../../src/gossip/table/members.ts'

type Damage = (table: MemberTable, index: number) => void

/** Damages one node's entry for n70 in a cluster whose tables share pages. */
function listReportedHosts(observer: string, damage: Damage): string[] {
  const nodes = createNodes(140)
  const scenario = createScenario('test', { nodes, steps: [], faultPhase: 0, recoveryPhase: 0 })
  const world = new World({ seed: 1 })
  world.settle(nodes.map(({ name }) => world.add(name)))
  const table = world.host(observer).node?.table
  if (!(table instanceof MemberTable)) throw new TypeError('the node has a member table')
  damage(table, table.indexOfHost(world.host('n70').hostId))
  const inspector = new Inspector(world, scenario, 'world', [(it) => new AgreementCheck(it)])
  inspector.end()
  return inspector.violations.map(({ host }) => host)
}

// A suspicion does not change the digest, so only the comparison of entries can find it.
const suspect: Damage = (table, index) => table.set(index, 'suspect', 0, 0)
const forget: Damage = (table, index) => {
  table.set(index, 'left', 0, 0)
  table.drop(index)
}

test.each([
  { what: 'a suspicion at the first node', observer: 'n1', damage: suspect },
  { what: 'a suspicion at a later node', observer: 'n135', damage: suspect },
  { what: 'a missing member', observer: 'n135', damage: forget },
])('the agreement check reports $what, and no other node', ({ observer, damage }) => {
  expect(listReportedHosts(observer, damage)).toEqual([observer])
})

describe('at the end of a run whose last fault ends at 10 s', () => {
  /** At `at`, n1 changes its entry for n2. The nodes exchange nothing, so the entry stays so. */
  function isReported({ loss, at, end, state }: Case): boolean {
    const nodes = createNodes(3)
    const fields = { nodes, links: [{ link: { loss } }], faultPhase: 10_000, recoveryPhase: 0 }
    const world = new World({ seed: 1 })
    world.settle(nodes.map(({ name }) => world.add(name)))
    const scenario = createScenario('test', { ...fields, steps: [] })
    const inspector = new Inspector(world, scenario, 'world', [(it) => new AgreementCheck(it)])
    world.run(at - world.now)
    for (const host of world.hosts) world.stall(host, end)
    if (state === 'crashed') world.crash(world.host('n2'))
    else
      world.drive(world.host('n1'), ({ table }, now) => {
        if (!(table instanceof MemberTable)) throw new TypeError('the node has a member table')
        table.set(table.indexOfHost(world.host('n2').hostId), state, 0, now)
        return []
      })
    world.run(end - at)
    inspector.end()
    return inspector.violations.length > 0
  }

  interface Case {
    readonly loss: number
    readonly at: number
    readonly end: number
    readonly state: 'suspect' | 'down' | 'left' | 'crashed'
  }
  const passing: Case = { loss: 0.4, at: 12_000, end: 14_000, state: 'suspect' }

  test.each(['suspect', 'down'] as const)(
    'a member that has just become %s under heavy lasting loss is excused',
    (state) => expect(isReported({ ...passing, state })).toBe(false),
  )

  test('a member that has just become suspect under light lasting loss is excused', () => {
    expect(isReported({ ...passing, loss: 0.01 })).toBe(false)
  })

  test.each<[string, Partial<Case>]>([
    ['a suspicion without loss', { loss: 0 }],
    ['a false alarm under light loss', { loss: 0.05, state: 'down' }],
    ['a suspicion that a fault left behind', { at: 9000 }],
    ['a suspicion that persists', { end: 28_000 }],
    ['a running member that is listed as left', { state: 'left' }],
    ['a crashed member that is listed as alive', { state: 'crashed' }],
  ])('%s is reported', (_, change) => expect(isReported({ ...passing, ...change })).toBe(true))
})
