/**
 * What has to befall a ring before a planted bug can show. To draw a scenario takes a fraction of a
 * millisecond and to run it a second, so a hunt runs only the seeds that tell such a story.
 */
import type { Millis } from '../../src/base/machine.js'
import type { RingAct, RingScenario } from '../../simulations/data/ring-scenario.js'
import type { RevisionStory } from '../../simulations/data/draw-revisions.js'

export type Story = (drawn: RingScenario) => boolean
type Kind = (act: RingAct, drawn: RingScenario) => boolean

/** A movement takes as long, from the wish to the end of the last copy. */
const MOVEMENT: Millis = 5500
/** More acts than these end the movement, or mend what it has left out. */
const FEW = 9

/** A node has been dead for an hour when the faults begin. */
export const beginsLate: Story = ({ past }) => past?.death !== undefined

/** The automatic policies must cope without an operator. */
export const isUnattended: Story = ({ policies }) => policies !== undefined

/** Users have made nearly as many settings as a record takes. */
export const hasFullSettings: Story = ({ past }) => past?.settings !== undefined

/** Programs have published as many facts as their nodes may have. */
export const hasFullFacts: Story = ({ steps }) => steps.some(({ act }) => act.kind === 'publish')

/** A disk is set back, and the operator does what the doctor says. */
export const followsAdvice: Story = ({ advised, steps }) =>
  advised === true && steps.some(({ act }) => act.kind === 'restart' && act.disk === 'old')

/** Ballots of four founders or more meet, for all that they say and store takes long. */
export const foundsSlowly: Story = ({ founders, links, writes }) =>
  founders >= 4 &&
  writes >= 200 &&
  links.some(({ link: { delay } }) => delay?.kind === 'uniform' && delay.from >= 20)

/** While disks refuse votes at a majority of the founders the ring is to change. */
export const changesWithoutDisks: Story = (drawn) =>
  meets(drawn, refusesAtMost, changes, -4000, 1500)

/** One replica has missed writes when another takes the range over. */
export const movesAfterMisses: Story = (drawn) =>
  isPlain(drawn) && meets(drawn, misses, moves, -500, 3000)

/** One replica has missed writes when there are to be fewer. */
export const narrowsAfterMisses: Story = (drawn) =>
  isPlain(drawn) && meets(drawn, misses, narrows, -500, 5000)

/** Whoever is the first to act on some record has a slow disk then, and acts late on those that follow. */
export const movesPastSlowDisks: Story = (drawn) => {
  const slows: Kind = (act) =>
    act.kind === 'trap' && act.on === 'changed' && act.what === 'slow disk' && act.span >= 5000
  const gives: Kind = (act) => moves(act, drawn) || narrows(act, drawn)
  return drawn.outside === undefined && meets(drawn, slows, gives, -6000, 3000)
}

/** A node that is given up is there again when the others are asked, and the proposer does not know. */
export const returns: Story = ({ steps, founders }) =>
  founders > 2 &&
  steps.some(({ act }) => act.kind === 'return' && act.late > 20 && act.to.length > 1)

/** The same, and the proposer ends once it has asked, before it knows what most say. */
export const returnsPastProposer: Story = (drawn) =>
  returns(drawn) &&
  drawn.steps.some(
    ({ act }) =>
      act.kind === 'return' && act.span > 0 && act.late > 20 && act.after >= 2 * act.late,
  )

/** Stores in other processes move the only copy of a range while clients write. */
export const storesMove: Story = (drawn) =>
  drawn.outside !== undefined &&
  drawn.copies === 1 &&
  drawn.steps.length <= FEW &&
  drawn.load.clients / drawn.load.pause >= 0.02 &&
  drawn.steps.some(({ at, act }) => moves(act, drawn) && at + MOVEMENT <= drawn.trouble)

/** Stores in other processes end often, and two others go on taking writes. */
export const storesEnd: Story = (drawn) =>
  drawn.outside !== undefined && drawn.outside <= 3000 && drawn.trouble >= 12_000 && isWide(drawn)

/** Copies are compared all the time, and one whose words reach the others late is to lose a range. */
export const movesBetweenRounds: Story = (drawn) =>
  isCompared(drawn) &&
  drawn.steps.some(({ act }) => act.kind === 'lag' && act.by >= 400 && act.span >= drawn.trouble) &&
  drawn.steps.some(
    ({ at, act }) => (moves(act, drawn) || narrows(act, drawn)) && at + MOVEMENT <= drawn.trouble,
  )

/** One of two copies gets an earlier disk while rounds wait for the other. */
export const returnsAmidRound: Story = ({ afterwards = [], copies, outside }) =>
  outside === undefined && copies === 2 && afterwards.some(({ kind }) => kind === 'hang')

/** The only copy of many rows is to move, and its replica is slow to store the record that says so. */
export const copiesUnaware: Story = (drawn) =>
  copiesAlone(drawn) && drawn.steps.some(({ act }) => act.kind === 'writes')

/** The only copy of many rows moves, so that a row shows which is left behind. */
export const copiesAlone: Story = ({ copies, load }) => copies === 1 && load.keys > 100

/** Hundreds of rows move. */
export const copiesMany: Story = ({ load, engine }) => load.keys >= 300 && engine === undefined

/** Copies are compared all the time, and what one coordinator writes comes late to one of two. */
export const comesLate: Story = ({ links }) => links.some(({ from }) => from !== undefined)

/** A node returns while another one stays dead. */
export const staysDead: Story = ({ absent }) => absent !== undefined

/** Clients write keys that the engine does not take. */
export const hasLongKeys: Story = ({ engine }) => engine?.keyBytes !== undefined

/** The engine takes long for each row that it scans. */
export const scansSlowly: Story = ({ engine }) => engine?.perRow !== undefined

/** The disk of a newcomer is full while it copies, and all else is well. */
export const fillsWhileCopying: Story = ({ load, steps }) =>
  load.isServed === true && steps.some(({ act }) => act.kind === 'full')

/** A disk has no room for rows, in a short run. */
export const fills: Story = ({ steps, outside, trouble }) =>
  outside === undefined && trouble < 10_000 && steps.some(({ act }) => act.kind === 'full')

/** One disk hangs, and all else is well. */
export const hangs: Story = ({ steps }) => steps.some(({ act }) => act.kind === 'hang')

/** Whether the second befalls a ring so long after the first. */
function meets(drawn: RingScenario, one: Kind, other: Kind, from: Millis, to: Millis): boolean {
  const { steps } = drawn
  const others = steps.filter(({ act }) => other(act, drawn))
  return steps.some(
    ({ at, act }) =>
      one(act, drawn) && others.some((step) => step.at >= at + from && step.at <= at + to),
  )
}

/** Three copies in one datacenter, of rows that are not written anew all the time. */
function isWide({ copies, founders, nodes, load }: RingScenario): boolean {
  const dcs = new Set(nodes.slice(0, founders).map(({ dc }) => dc))
  return copies === 3 && founders > 2 && dcs.size === 1 && load.keys > 4
}

/** The same, and nothing repairs them. */
function isPlain(drawn: RingScenario): boolean {
  return isWide(drawn) && drawn.repairs === undefined
}

/** Its clients delete half of what they write, and rounds begin several times a second. */
function isCompared({ load, outside }: RingScenario): boolean {
  return load.deletions !== undefined && outside === undefined
}

/** One node takes ranges over from others, or hands its own over. */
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

/** Writes do not reach one node, and nobody repeats them. */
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
