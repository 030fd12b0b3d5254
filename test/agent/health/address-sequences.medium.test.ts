/** Takes each way to set `bind` and `advertise` through every short sequence of conditions. */
import { expect, test } from '@jest/globals'
import { CONFIRMING_CHECKS } from '../../../src/agent/health/address-watch.ts'
import {
  ANY,
  BRIDGE,
  LOOPBACK,
  MANAGEMENT,
  NAME,
  NEW,
  OLD,
  OTHER_PUBLIC,
  PUBLIC,
  WatchedHost,
  type Conditions,
  type Setup,
} from './watched-host.ts'

const NETWORKS: readonly Conditions[] = [
  { assigned: [OLD], routed: OLD },
  { assigned: [NEW], routed: NEW },
  { assigned: [OLD, NEW], routed: OLD },
  { assigned: [] },
  { assigned: [BRIDGE] },
  { assigned: [MANAGEMENT] },
  { assigned: [MANAGEMENT, BRIDGE, OLD], routed: OLD },
]
const ANSWERS = [[], [OLD], [NEW], [PUBLIC], [LOOPBACK], [OLD, NEW], [PUBLIC, OTHER_PUBLIC]]
/** Enough for one move, and for another that must not happen. */
const CHECKS_PER_STEP = 2 * CONFIRMING_CHECKS + 1

/** Lists the sequences of three conditions, in which each step changes the network or the answer. */
function listSequences({ bind, advertise }: Setup): Conditions[][] {
  const hasName = bind === NAME || advertise === NAME
  const networks = hasName ? NETWORKS.slice(0, 4) : NETWORKS
  const all = networks.flatMap((network) =>
    (hasName ? ANSWERS : [[]]).map((named) => ({ ...network, named })),
  )
  const listNext = (from: Conditions): Conditions[] =>
    all.filter((to) => (to.assigned === from.assigned) !== (to.named === from.named))
  const next = hasName ? listNext : () => all
  return all.flatMap((a) => next(a).flatMap((b) => next(b).map((c) => [a, b, c])))
}

/** Returns the promises that an agent has broken by the end of a sequence. */
async function findViolations(setup: Setup, sequence: readonly Conditions[]): Promise<string[]> {
  const [first = { assigned: [] }] = sequence
  const agent = await WatchedHost.start(setup, first)
  // An agent that listens on loopback is not watched.
  if (agent.hasFailed || (setup.bind === NAME && first.named?.[0] === LOOPBACK)) return []
  const violations: string[] = []
  const demand = (holds: boolean, promise: string) => {
    if (!holds) violations.push(promise)
  }
  const hosts: string[] = []
  /** Whether the host has had the address since the agent took it. Otherwise it may be a NAT's. */
  let wasOwn = false
  let hasLeftNat = false
  for (const now of sequence) {
    const { assigned, named = [], routed } = now
    const before = agent.host
    const movesBefore = agent.moves.length
    await agent.run(now, CHECKS_PER_STEP)
    const { host } = agent
    hosts.push(host)
    const isBehindNat: boolean = hasLeftNat || !(wasOwn || [LOOPBACK, ...assigned].includes(before))
    hasLeftNat ||= isBehindNat && host !== before
    wasOwn = assigned.includes(host) || (wasOwn && host === before)
    // Without NAT, an address that the host lacks belongs to another host.
    const mayBeForeign = isBehindNat || before === LOOPBACK
    const isUsable = (each: string): boolean =>
      each !== LOOPBACK && (mayBeForeign || each === host || assigned.includes(each))
    const usable = setup.advertise === NAME ? named.filter(isUsable) : []
    const isNamed = usable.length === 0 || usable.includes(host)
    const works = isNamed && host !== LOOPBACK && (assigned.includes(host) || !wasOwn)
    const canRestart = setup.bind === ANY || assigned.includes(setup.bind)
    const isSelfChosen = setup.bind === ANY && setup.advertise === undefined
    const moves = agent.moves.slice(movesBefore)

    demand(!agent.hasFailed, 'no restart fails')
    demand(moves.length <= 1, 'one change causes at most one restart')
    demand(!moves.includes(LOOPBACK) && !moves.includes(BRIDGE), 'no move is to a useless address')
    demand(mayBeForeign || moves.length === 0 || wasOwn, 'no move is to another host')
    demand(agent.findings.has('address.lost') === (!works && !agent.isAlone), 'health is truthful')
    demand(isNamed || !canRestart, 'a name is followed')
    demand(moves.length === 0 || isSelfChosen || setup.advertise === NAME, 'a fixed address stays')
    // An agent does not leave a network on which it has had a usable address.
    if (isSelfChosen && routed !== undefined && !agent.isAlone && before !== MANAGEMENT)
      demand(works && host !== BRIDGE, 'an agent with a route to its seed has a working address')
  }
  const isUndone = hosts[2] === hosts[0] || first.named?.includes(agent.host) === true
  const wasDecided = setup.advertise === NAME ? first.named?.length === 1 : first.routed
  if (sequence[2] === first && Boolean(wasDecided) && hosts[0] !== LOOPBACK)
    demand(isUndone, 'a move is undone when its cause ends')
  return violations
}

const WITHOUT_NAME: readonly Setup[] = [
  { bind: ANY },
  { bind: OLD },
  { bind: ANY, advertise: OLD },
  { bind: ANY, advertise: PUBLIC },
  { bind: OLD, advertise: PUBLIC },
]

test.each<Setup>([
  ...WITHOUT_NAME.flatMap((setup) => [
    setup,
    { ...setup, isAlone: true },
    { ...setup, bindsAnything: true },
  ]),
  { bind: ANY, advertise: NAME },
  { bind: ANY, advertise: NAME, isAlone: true, bindsAnything: true },
  { bind: OLD, advertise: NAME },
  { bind: NAME, advertise: NAME },
  { bind: NAME },
])('the address follows from the present conditions with %j', async (setup) => {
  const examples = new Map<string, readonly Conditions[]>()
  for (const sequence of listSequences(setup))
    for (const violation of await findViolations(setup, sequence))
      if (!examples.has(violation)) examples.set(violation, sequence)
  expect([...examples].map((example) => JSON.stringify(example))).toEqual([])
})

test.each([1, CONFIRMING_CHECKS, 12, 60])(
  'answers that alternate every %i checks stop causing restarts and findings',
  async (period) => {
    for (const [index, one] of ANSWERS.entries())
      for (const other of ANSWERS.slice(0, index)) {
        const [a, b] = [one, other].map((named) => ({ assigned: [OLD, NEW], named }))
        if (a === undefined || b === undefined) continue
        const agent = await WatchedHost.start({ bind: ANY, advertise: NAME }, a)
        const alternate = async (rounds: number): Promise<number[]> => {
          for (let round = 0; round < rounds; round++)
            for (const now of [a, b]) await agent.run(now, period)
          return [agent.moves.length, agent.reports]
        }
        const early = await alternate(5)
        // An agent whose name gives it only loopback is rightly reported.
        if (agent.host !== LOOPBACK) expect([a, b, await alternate(2)]).toEqual([a, b, early])
      }
  },
)
