/**
 * Filters that select the ring scenarios in which a planted bug can be triggered. Generating a
 * scenario takes under a millisecond and running it a second, so the search runs only the matching
 * ones.
 */
import type { Millis } from '../../src/base/machine.js'
import type { RingAct, RingScenario } from '../../simulations/data/ring-scenario.js'
import type { RevisionStory } from '../../simulations/data/draw-revisions.js'

export type Story = (drawn: RingScenario) => boolean
type Kind = (act: RingAct, drawn: RingScenario) => boolean

/** The time that a movement takes, from the request to the end of streaming. */
const MOVEMENT: Millis = 5500
/** With more steps, one of them tends to end the movement or repair the rows that it missed. */
const FEW = 9

/** A node has been dead for an hour when the faults begin. */
export const beginsLate: Story = ({ past }) => past?.death !== undefined

/** The automatic policies must cope without an operator. */
export const isUnattended: Story = ({ policies }) => policies !== undefined

/** The ring record has nearly the maximum number of settings. */
export const hasFullSettings: Story = ({ past }) => past?.settings !== undefined

/** Applications have filled the metadata quota of their nodes. */
export const hasFullFacts: Story = ({ steps }) => steps.some(({ act }) => act.kind === 'publish')

/** A disk is rolled back, and the operator follows the doctor's advice. */
export const followsAdvice: Story = ({ advised, steps }) =>
  advised === true && steps.some(({ act }) => act.kind === 'restart' && act.disk === 'old')

/** At least four nodes bootstrap with slow links and disks, so that their ballots compete. */
export const foundsSlowly: Story = ({ founders, links, writes }) =>
  founders >= 4 &&
  writes >= 200 &&
  links.some(({ link: { delay } }) => delay?.kind === 'uniform' && delay.from >= 20)

/** A ring change is requested while disk writes fail on a majority of the initial nodes. */
export const changesWithoutDisks: Story = (drawn) =>
  meets(drawn, refusesAtMost, changes, -4000, 1500)

/** A replica has missed writes when its range moves. */
export const movesAfterMisses: Story = (drawn) =>
  isPlain(drawn) && meets(drawn, misses, moves, -500, 3000)

/** A replica has missed writes when the replication factor is lowered. */
export const narrowsAfterMisses: Story = (drawn) =>
  isPlain(drawn) && meets(drawn, misses, narrows, -500, 5000)

/** The first node to apply a record gets a slow disk, so it applies the following records late. */
export const movesPastSlowDisks: Story = (drawn) => {
  const slows: Kind = (act) =>
    act.kind === 'trap' && act.on === 'changed' && act.what === 'slow disk' && act.span >= 5000
  const gives: Kind = (act) => moves(act, drawn) || narrows(act, drawn)
  return drawn.outside === undefined && meets(drawn, slows, gives, -6000, 3000)
}

/**
 * A node that is being removed returns before the other voters are asked, and the proposer does not
 * know.
 */
export const returns: Story = ({ steps, founders }) =>
  founders > 2 &&
  steps.some(({ act }) => act.kind === 'return' && act.late > 20 && act.to.length > 1)

/**
 * Like `returns`, and the proposer crashes after sending its requests, before a majority has
 * replied.
 */
export const returnsPastProposer: Story = (drawn) =>
  returns(drawn) &&
  drawn.steps.some(
    ({ act }) =>
      act.kind === 'return' && act.span > 0 && act.late > 20 && act.after >= 2 * act.late,
  )

/** External stores move a range at RF 1 while clients write. */
export const storesMove: Story = (drawn) =>
  drawn.outside !== undefined &&
  drawn.copies === 1 &&
  drawn.steps.length <= FEW &&
  drawn.load.clients / drawn.load.pause >= 0.02 &&
  drawn.steps.some(({ at, act }) => moves(act, drawn) && at + MOVEMENT <= drawn.trouble)

/** External stores crash often, while two other replicas keep accepting writes. */
export const storesEnd: Story = (drawn) =>
  drawn.outside !== undefined && drawn.outside <= 3000 && drawn.trouble >= 12_000 && isWide(drawn)

/** Repair runs continuously, and a node whose messages are delayed loses a range. */
export const movesBetweenRounds: Story = (drawn) =>
  isCompared(drawn) &&
  drawn.steps.some(({ act }) => act.kind === 'lag' && act.by >= 400 && act.span >= drawn.trouble) &&
  drawn.steps.some(
    ({ at, act }) => (moves(act, drawn) || narrows(act, drawn)) && at + MOVEMENT <= drawn.trouble,
  )

/** At RF 2, one replica's disk is rolled back while repair rounds wait for the other. */
export const returnsAmidRound: Story = ({ afterwards = [], copies, outside }) =>
  outside === undefined && copies === 2 && afterwards.some(({ kind }) => kind === 'hang')

/**
 * Many rows move at RF 1, and the source is slow to persist the record that starts the movement.
 */
export const copiesUnaware: Story = (drawn) =>
  copiesAlone(drawn) && drawn.steps.some(({ act }) => act.kind === 'writes')

/** Many rows at RF 1, so that a row that streaming misses is noticed. */
export const copiesAlone: Story = ({ copies, load }) => copies === 1 && load.keys > 100

/** Hundreds of rows move. */
export const copiesMany: Story = ({ load, engine }) => load.keys >= 300 && engine === undefined

/** Repair runs continuously, and the writes of one coordinator reach one of two replicas late. */
export const comesLate: Story = ({ links }) => links.some(({ from }) => from !== undefined)

/** A node returns while another one stays dead. */
export const staysDead: Story = ({ absent }) => absent !== undefined

/** Clients write keys that are too long for the storage engine. */
export const hasLongKeys: Story = ({ engine }) => engine?.keyBytes !== undefined

/** The storage engine is slow to scan rows. */
export const scansSlowly: Story = ({ engine }) => engine?.perRow !== undefined

/** The disk of a joining node fills up during streaming, with no other faults. */
export const fillsWhileCopying: Story = ({ load, steps }) =>
  load.isServed === true && steps.some(({ act }) => act.kind === 'full')

/** A disk fills up, in a short run. */
export const fills: Story = ({ steps, outside, trouble }) =>
  outside === undefined && trouble < 10_000 && steps.some(({ act }) => act.kind === 'full')

/** One disk hangs, with no other faults. */
export const hangs: Story = ({ steps }) => steps.some(({ act }) => act.kind === 'hang')

/**
 * Whether a step matching `other` occurs between `from` and `to` ms after a step matching `one`.
 */
function meets(drawn: RingScenario, one: Kind, other: Kind, from: Millis, to: Millis): boolean {
  const { steps } = drawn
  const others = steps.filter(({ act }) => other(act, drawn))
  return steps.some(
    ({ at, act }) =>
      one(act, drawn) && others.some((step) => step.at >= at + from && step.at <= at + to),
  )
}

/** RF 3 in one datacenter, with enough keys that rows are not constantly overwritten. */
function isWide({ copies, founders, nodes, load }: RingScenario): boolean {
  const dcs = new Set(nodes.slice(0, founders).map(({ dc }) => dc))
  return copies === 3 && founders > 2 && dcs.size === 1 && load.keys > 4
}

function isPlain(drawn: RingScenario): boolean {
  return isWide(drawn) && drawn.repairs === undefined
}

/** Clients delete half of what they write, and repair rounds start several times a second. */
function isCompared({ load, outside }: RingScenario): boolean {
  return load.deletions !== undefined && outside === undefined
}

/** A node joins or is decommissioned. */
const moves: Kind = (act, { nodes }) => {
  const comes = (name: string): boolean =>
    nodes.some((node) => node.name === name && node.startAt === null)
  return act.kind === 'start' ? act.nodes.some(comes) : isAsked(act, ['decommission'])
}

const changes: Kind = (act) =>
  act.kind === 'start' ||
  act.kind === 'replace' ||
  isAsked(act, ['decommission', 'remove', 'rebalance', 'alter'])

function isAsked(act: RingAct, kinds: readonly string[]): boolean {
  return act.kind === 'ask' && kinds.includes(act.request.kind)
}

const narrows: Kind = (act, { copies }) =>
  act.kind === 'ask' && act.request.kind === 'alter' && act.request.copies < copies

/** A fault that makes one node miss writes. */
const misses: Kind = (act) => {
  switch (act.kind) {
    case 'crash':
      return act.nodes.length === 1
    case 'restart':
      return act.disk === 'kept'
    case 'cut':
    case 'partition':
      return act.span > 300
    case 'lossy':
      return act.way !== 'out'
    default:
      return false
  }
}

const refusesAtMost: Kind = (act, { nodes, founders }) => {
  const names = nodes.slice(0, founders).map(({ name }) => name)
  const isLong = act.kind === 'disk' && act.span >= 1500
  return isLong && act.nodes.filter((name) => names.includes(name)).length > founders / 2
}

/** An operator repeats or revises a request at another agent: see `draw-revisions.ts`. */
export function revises(story: RevisionStory): Story {
  return ({ name }) => name.startsWith(story.replaceAll(' ', '-'))
}
