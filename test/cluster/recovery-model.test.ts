/**
 * An exhaustive model of `online-recovery.ts`, with three possible survivors. Operators may start a
 * recovery at any node and at any time, each with other lost members. Node c is joining at epoch 0
 * and a full member at epoch 1, which the lost side may return and choose at any time.
 *
 * A node reports only persisted state, so a report may be handled at any later time, repeatedly or
 * never. That covers lost messages, interruptions, restarts and survivors that are down.
 */
import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'

const NODES = [0, 1, 2]
const C = 2
/** Sets of lost members are bit masks. This bit is the lost datacenter; 0 means not fenced. */
const DATACENTER = 8
const OPERATOR_CHOICES = [DATACENTER, DATACENTER | 1, DATACENTER | 4]

/** The lost members and the epoch of the old ring, packed. It also identifies a recovered record. */
type Report = number
const toReport = (lost: number, epoch: number): Report => lost * 2 + epoch
const getLost = (report: Report): number => report >> 1
const getEpoch = (report: Report): number => report % 2
const isSurvivor = (node: number, report: Report): boolean =>
  (getLost(report) & (1 << node)) === 0 && (node !== C || getEpoch(report) === 1)

interface NodeState {
  readonly state: Report
  /** Every state that the node has reported. */
  readonly reported: readonly Report[]
  readonly recovered: Report | null
}
type State = readonly NodeState[]

/** A rule of the protocol to leave out. */
type Flaw = 'majority suffices' | 'listens to any node' | 'ignores epochs'

function listSuccessors(nodes: State, self: number, flaw?: Flaw): NodeState[] {
  const node = at(nodes, self)
  const { state, reported } = node
  if (node.recovered !== null) return []
  const isFenced = getLost(state) !== 0
  const merge = (other: Report): NodeState => {
    const merged = state | other
    return merged === state ? node : { ...node, state: merged, reported: [...reported, merged] }
  }
  const next: NodeState[] = isFenced ? [] : [{ ...node, state: toReport(0, 1) }]
  for (const lost of OPERATOR_CHOICES)
    if (isSurvivor(self, state | toReport(lost, 0))) next.push(merge(toReport(lost, 0)))

  for (const [sender, { reported: reports, recovered }] of nodes.entries()) {
    if (sender === self || !(isSurvivor(sender, state) || flaw === 'listens to any node')) continue
    for (const report of reports)
      if ((getLost(report) & (1 << self)) === 0) next.push(merge(report))
    if (isFenced && recovered !== null && isSurvivor(self, recovered))
      next.push({ ...node, recovered })
  }

  const matches = (report: Report): boolean =>
    flaw === 'ignores epochs' ? getLost(report) === getLost(state) : report === state
  const survivors = NODES.filter((each) => isSurvivor(each, state))
  const agreeing = survivors.filter((each) => at(nodes, each).reported.some(matches))
  const needed = flaw === 'majority suffices' ? (survivors.length >> 1) + 1 : survivors.length
  if (isFenced && isSurvivor(self, state) && agreeing.length >= needed)
    next.push({ ...node, recovered: state })
  return next.filter((each) => each !== node)
}

function listViolations(nodes: State): string[] {
  return nodes.flatMap(({ recovered }, self) => {
    if (recovered === null) return []
    return nodes.flatMap((other, index) => {
      if (!isSurvivor(index, recovered)) return []
      if (getLost(other.state) === 0) return ['a survivor is still in the old ring']
      if (getEpoch(other.state) > getEpoch(recovered)) return ['a survivor has a later record']
      const isSplit = other.recovered !== null && other.recovered !== recovered
      return isSplit && isSurvivor(self, other.recovered) ? ['two rings share survivors'] : []
    })
  })
}

/** Stops at the first state that violates an invariant. */
function explore(flaw?: Flaw): { violations: string[]; recoveredRecords: number } {
  const start = NODES.map((): NodeState => ({ state: 0, reported: [], recovered: null }))
  const getKey = (nodes: State): string =>
    nodes
      .map(({ state, reported, recovered }) => `${state} ${reported.join()} ${recovered}`)
      .join('|')
  const states = new Map<string, State>([[getKey(start), start]])
  const records = new Set<Report>()
  for (const nodes of states.values()) {
    const violations = listViolations(nodes)
    if (violations.length > 0) return { violations, recoveredRecords: records.size }
    for (const self of NODES)
      for (const node of listSuccessors(nodes, self, flaw)) {
        if (node.recovered !== null) records.add(node.recovered)
        const next = nodes.with(self, node)
        states.set(getKey(next), next)
      }
  }
  return { violations: [], recoveredRecords: records.size }
}

test('concurrent and interrupted online recoveries never share a survivor with another ring', () => {
  // Four sets of lost members, at two epochs each.
  expect(explore()).toEqual({ violations: [], recoveredRecords: 8 })
})

test.each<[Flaw, string]>([
  ['majority suffices', 'a survivor is still in the old ring'],
  ['listens to any node', 'a survivor has a later record'],
  ['ignores epochs', 'a survivor has a later record'],
])('an online recovery in which %s is unsafe: %s', (flaw, violation) => {
  expect(explore(flaw).violations).toContain(violation)
})
