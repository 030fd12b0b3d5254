/** The final agreement check compares tables with the first one, and must miss no error. */
import { expect, test } from '@jest/globals'
import { AgreementCheck } from '../../simulations/checks/agreement.js'
import { Inspector } from '../../simulations/checks/inspector.js'
import { createNodes, createScenario } from '../../simulations/scenarios/cluster.js'
import { World } from '../../simulations/world.js'
import { MemberTable } from '../../src/gossip/table/members.js'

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
