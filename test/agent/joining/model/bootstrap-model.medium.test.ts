/** The programs of one user and cluster name never run two rings, and an ordinary start ends with one. */
import { expect, test } from '@jest/globals'
import { sample } from '../../../harness/soak.ts'
import { drawCase } from './draw.ts'
import { Machines, type Defect, type Process } from './machines.ts'

const SEEDS = Array.from({ length: sample(10_000, 1500) }, (_, index) => index + 1)
/** The search ends at its first find. The rarest defect shows in about one of 3,000 cases. */
const MAX_SEARCHED_CASES = 30_000

/** The rule as the manual states it. No program has a package. */
function mustShareRing(machines: Machines, a: Process, b: Process): boolean {
  if (a.program.seeds !== undefined) return !machines.isExempt
  if (a.program.host !== b.program.host) return false
  const isOneUser = (a.account === 'sudo') === (b.account === 'sudo')
  return a.self.script === b.self.script || (isOneUser && a.program.cluster === 'shop')
}

function run(seed: number, defect?: Defect) {
  const drawn = drawCase(seed)
  const violations = new Set<'two rings' | 'halted' | 'refused' | 'no ring'>()
  const machines = new Machines(drawn, defect, (now) => {
    const members = now.alive.filter(({ phase, ring }) => phase === 'running' && ring !== undefined)
    const isSplit = members.some((a) =>
      members.some((b) => a.ring !== b.ring && mustShareRing(now, a, b)),
    )
    if (isSplit) violations.add('two rings')
  })
  for (const step of drawn.steps) machines.apply(step)
  machines.apply({ kind: 'resume', target: 0 })
  machines.settle()
  // Without a race, a rival is refused or waits before it has a ring.
  if (machines.hasHalted && !machines.hasRaced) violations.add('halted')
  if (!drawn.isOrdinary) return { violations: [...violations], reasons: machines.reasons }
  // An instance cannot change its directory, so it names a restart if its ring is in another.
  const hasRing = machines.processes.some(({ ring, program }) => ring && !program.ephemeral)
  for (const each of machines.alive)
    if (hasRing && each.ring === undefined && each.reason === 'stored-ring') machines.restart(each)
  machines.settle()
  const { alive, processes } = machines
  const isComplete = ({ program }: Process): boolean =>
    alive.length >= (program.seeds === undefined ? program.expect : 2)
  if (processes.some(({ isRefused }) => isRefused)) violations.add('refused')
  if (alive.some((each) => each.ring === undefined && isComplete(each))) violations.add('no ring')
  return { violations: [...violations], reasons: machines.reasons }
}

test('no case ends with two rings, and each ordinary one ends with one', () => {
  const results = SEEDS.map((seed) => Object.assign(run(seed), { seed }))
  const failed = results.filter(({ violations }) => violations.length > 0)
  expect(failed.slice(0, 5).map(({ seed, violations }) => ({ seed, violations }))).toEqual([])
  expect(results.flatMap(({ reasons }) => [...reasons])).toEqual(
    expect.arrayContaining(['earlier-peer', 'peer-ring', 'rival', 'known-ring', 'unmet-seed']),
  )
})

test.each<[Defect, string]>([
  ['stored unclaimed', 'two rings'],
  ['learnt unclaimed', 'two rings'],
  ['former-member', 'two rings'],
  ['token', 'two rings'],
  ['hidden-peer', 'halted'],
  ['peer-ring', 'halted'],
  ['rival', 'halted'],
  // The second ring is stored, so that its instance is refused later.
  ['stored-ring', 'refused'],
  ['predecessor', 'refused'],
  ['no inheritance', 'no ring'],
])('the model finds the defect %s', (defect, violation) => {
  const finds = (seed: number): boolean =>
    run(seed, defect).violations.some((it) => it === violation)
  expect(Array.from({ length: MAX_SEARCHED_CASES }, (_, index) => index + 1).some(finds)).toBe(true)
})
