/**
 * Generates a random lock scenario from a seed. Each scenario enables only some kinds of faults,
 * because some bugs need many faults of one kind and few of the others.
 */
import type { Millis } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import { CHANGES_MAX } from '../../src/cluster/locks/lock.js'
import { PARTING } from '../../src/cluster/locks/times.js'
import type { LockAct, LockScenario, LockStep, TextLoad } from './lock-scenario.js'

const KINDS = [
  'restart',
  'restart',
  'stall',
  'hand over',
  'reborn',
  'disk',
  'writes',
  'cut',
  'cut',
  'partition',
  'lag',
  'echo',
  'slow',
  'seat',
  'seat',
] as const

type Kind = (typeof KINDS)[number] | 'sever'

interface Theme {
  readonly kinds: readonly Kind[]
  readonly hold: readonly Millis[]
  readonly pause: readonly Millis[]
  /** Candidates for the mean time between two steps. */
  readonly pace: readonly Millis[]
}

const TTL: Millis = 2000
const AGENTS = 7
/** Clients count as busy if one cycle of holding a lock and pausing is shorter than this. */
const BUSY: Millis = 250

const ANYTHING: Theme = {
  kinds: KINDS,
  hold: [20, 100, 1000, 5000],
  pause: [20, 200, 2000],
  pace: [200, 800, 3000],
}
/**
 * Makes leases expire, or nearly expire: one agent intermittently loses contact with some voters.
 */
const LEASES: Theme = {
  kinds: ['sever', 'sever', 'sever', 'sever', 'restart', 'stall', 'writes'],
  hold: [5000, 20_000],
  pause: [20],
  pace: [300, 700],
}
/** Makes leases expire while the voters are being reconfigured. */
const SEATS: Theme = {
  kinds: ['sever', 'sever', 'seat', 'seat', 'restart', 'cut'],
  hold: [200, 5000],
  pause: [20, 200],
  pace: [300, 700],
}

/** Seeds with this modulus and remainder also run writers of a value register. */
const TEXTS_EVERY = 8
const TEXTS_AT = 4
/** In these seeds, most crashed agents have their locks released by the release-on-exit helper. */
const MOURNED_EVERY = 8
const MOURNED_AT = 5
/** In these seeds, the agents are ephemeral and lose their ring. */
const ENDS_EVERY = 16
const ENDS_AT = 7
/** In these seeds, an agent restarts in the middle of its first ballot. */
const CUT_SHORT_EVERY = 32
const CUT_SHORT_AT = 27
/**
 * In these seeds, one voter's replies are delayed so long that waiters consider a live holder's
 * lease expired.
 */
const BELATED_EVERY = 64
const BELATED_AT = 43
/**
 * Faults that apply only to agents with a disk. Ephemeral agents never restart with the same
 * identity.
 */
const OF_DISKS: readonly LockAct['kind'][] = ['restart', 'hand over', 'disk', 'writes']
const NO_TEXTS: TextLoad = { writers: 0, pause: 0 }
/**
 * These seeds have more writers than a value register tracks in its change history, and no lock
 * clients.
 */
const CROWD_EVERY = TEXTS_EVERY * 32
const CROWD = CHANGES_MAX + 8

export function drawLocks(seed: number): LockScenario {
  const random = Random.from(seed).fork('lock scenario')
  const theme = random.pick([ANYTHING, LEASES, SEATS])
  const count = random.pick([2, 3, 3, 3, 4, 4, 5, AGENTS])
  const agents = Array.from({ length: count }, (_, index) => `n${index + 1}`)
  const load = drawLoad(random.fork('load'), theme)
  // Busy clients get a shorter run: it has as many operations as a long one and takes as long to
  // simulate.
  const trouble = random.between(4, 14) * (load.hold + load.pause < BUSY ? 200 : 1000)
  const rare = random.int(12)
  const texts = seed % TEXTS_EVERY === TEXTS_AT
  const drawn: LockScenario = {
    name: `locks-${seed}`,
    agents,
    voters: random.pick([1, 3, 3, 3, 5].filter((seats) => seats <= count)),
    load: texts ? { ...load, callers: 1 } : load,
    texts: texts ? drawTexts(random.fork('texts')) : NO_TEXTS,
    ttl: TTL,
    ...drawNetwork(random.fork('network')),
    writes: random.pick([0, 0, 5, 50, 300]),
    news: random.pick([20, 500, 3000]),
    mourned: seed % MOURNED_EVERY === MOURNED_AT ? 0.8 : 0,
    clocks: drawClocks(random.fork('clocks'), count, rare === 0),
    steps: drawSteps(random.fork('steps'), theme, agents, trouble, rare),
    trouble,
  }
  if (seed % CROWD_EVERY === TEXTS_AT) return crowded(drawn)
  if (seed % ENDS_EVERY === ENDS_AT) return ending(random.fork('end'), drawn)
  if (seed % CUT_SHORT_EVERY === CUT_SHORT_AT) return cutShort(random.fork('cut short'), drawn)
  if (seed % BELATED_EVERY === BELATED_AT) return belated(random.fork('belated'), drawn)
  const turns = random.fork('turns')
  return theme === LEASES && count > 3 && turns.int(2) === 0 ? inTurns(turns, drawn) : drawn
}

/** Makes the cluster lose its ring once or twice, along with all Paxos promises. */
function ending(random: Random, drawn: LockScenario): LockScenario {
  const ends = Array.from({ length: random.pick([1, 1, 2]) }, (): LockStep => {
    const span = random.pick([0, 1000, 3 * TTL]) * random.between(0.5, 1.5)
    const act = { kind: 'end ring', but: random.pick(drawn.agents), span } as const
    return { at: random.between(0, drawn.trouble), act }
  })
  const others = drawn.steps.filter(({ act }) => !OF_DISKS.includes(act.kind))
  return { ...drawn, steps: [...others, ...ends].sort((a, b) => a.at - b.at) }
}

/**
 * Restarts an agent when only one voter has received the last message of its first ballot. The
 * voters are partitioned from each other until the restarted agent has sent its request, so no
 * other ballot intervenes, and the agent picks the same ballot number before and after the restart.
 */
function cutShort(random: Random, drawn: LockScenario): LockScenario {
  const voters = ['n1', 'n2', 'n3']
  const nodes = ['n4']
  const by = random.between(50, 150)
  const cutAt = random.between(0.5, 2.5) * by
  const span = random.between(1, 2) * by
  const apart = cutAt + span + PARTING + random.between(0, TTL)
  const steps: LockStep[] = [
    { at: 0, act: { kind: 'cut', from: voters, to: voters, span: apart } },
    { at: 0, act: { kind: 'lag', from: voters, to: nodes, by, span: cutAt + span } },
    { at: cutAt, act: { kind: 'cut', from: nodes, to: random.sample(voters, 2), span } },
    { at: cutAt + span, act: { kind: 'restart', nodes, disk: 'kept' } },
  ]
  const load = { callers: 1, names: 1, once: 0, hold: 5 * TTL, pause: 20, hasty: 0 }
  const agents = [...voters, ...nodes]
  return { ...drawn, agents, voters: 3, load, clocks: [], steps, trouble: apart + TTL }
}

function crowded(drawn: LockScenario): LockScenario {
  const agents = Array.from({ length: CROWD }, (_, index) => `n${index + 1}`)
  const load = { callers: 0, names: 1, once: 0, hold: 0, pause: 0, hasty: 0 }
  return { ...drawn, agents, load, texts: { writers: 1, pause: 5000 } }
}

/**
 * One agent holds its lock throughout, while it is cut off from each voter in turn for longer than
 * the TTL. Every voter sees the lease expire at some point, but never a majority at the same time.
 */
function inTurns(random: Random, drawn: LockScenario): LockScenario {
  const holder = random.pick(drawn.agents.slice(3))
  const steps: LockStep[] = []
  const trouble = 8 * TTL
  let voter = 0
  for (let at = random.between(500, TTL); at < trouble;) {
    const span = Math.min(random.between(1.1, 1.7) * TTL, trouble - at)
    const to = [`n${1 + (voter++ % 3)}`]
    steps.push({ at, act: { kind: 'cut', from: [holder], to, span } })
    at += span * random.between(0.95, 1.2)
    if (random.int(3) === 0) steps.push({ at, act: { kind: 'restart', nodes: to, disk: 'kept' } })
  }
  const load = { callers: 1, names: 1, once: 0, hold: 10 * TTL, pause: 20, hasty: 0 }
  const link = { ...drawn.link, loss: 0, lateMax: 100 }
  return { ...drawn, voters: 3, load, link, clocks: [], steps, trouble }
}

/**
 * Like `inTurns`, but every second partition affects the same voter, whose replies reach the
 * waiters one period late. The waiters conclude that the lease has expired on a majority, and make
 * the voters revoke the holder's session one after the other.
 */
function belated(random: Random, drawn: LockScenario): LockScenario {
  const voters = ['n1', 'n2', 'n3']
  const turn = random.between(2.5, 3.5) * TTL
  const pause = TTL / 2
  const cuts = ['n1', 'n2', 'n1', 'n3'].map((voter, place): LockStep => {
    const act = { kind: 'cut', from: ['n4'], to: [voter], span: turn - pause } as const
    return { at: TTL + place * turn, act }
  })
  const trouble = TTL + cuts.length * turn
  const steps: LockStep[] = [
    // Only n4 can take the lock at first.
    { at: 0, act: { kind: 'cut', from: voters, to: voters, span: pause } },
    {
      at: TTL,
      act: { kind: 'lag', from: ['n1'], to: ['n2', 'n3'], by: turn, span: trouble - TTL },
    },
    ...cuts,
  ]
  const load = { callers: 1, names: 1, once: 0, hold: 20 * TTL, pause: 20, hasty: 0 }
  const link = { ...drawn.link, loss: 0, lateMax: 100 }
  return { ...drawn, agents: [...voters, 'n4'], voters: 3, load, link, clocks: [], steps, trouble }
}

function drawLoad(random: Random, { hold, pause }: Theme): LockScenario['load'] {
  return {
    callers: random.pick([1, 1, 2, 3]),
    names: random.pick([1, 1, 2, 4]),
    once: random.pick([0, 0, 0.3]),
    hold: random.pick(hold),
    pause: random.pick(pause),
    hasty: random.pick([0, 0, 0.3, 0.8]),
  }
}

function drawTexts(random: Random): TextLoad {
  return { writers: random.pick([1, 1, 2]), pause: random.pick([5, 50, 500]) }
}

function drawNetwork(random: Random): Pick<LockScenario, 'link' | 'isWild'> {
  const delay = random.pick([
    { kind: 'uniform', from: 0.2, to: 0.8 },
    { kind: 'uniform', from: 1, to: 40 },
    { kind: 'exponential', from: 0.2, mean: 20 },
    { kind: 'lognormal', median: 2, sigma: 1.5 },
  ] as const)
  const late = random.pick([0, 0.02, 0.2])
  return {
    link: {
      delay,
      loss: random.pick([0, 0.02, 0.2]),
      repeated: random.pick([0, 0.1]),
      late,
      lateMax: random.pick([100, 3000, 15_000]),
    },
    isWild: random.int(2) === 0,
  }
}

/** Generates clock rates, either within the drift that locks tolerate or far beyond it. */
function drawClocks(random: Random, count: number, isBeyond: boolean): number[] {
  const off = isBeyond ? 0.3 : random.pick([0, 0, 0.0099])
  if (off === 0) return []
  return Array.from({ length: count }, () => 1 + random.pick([-off, 0, off]))
}

function drawSteps(
  random: Random,
  { kinds, pace }: Theme,
  agents: readonly string[],
  trouble: Millis,
  rare: number,
): LockStep[] {
  const enabled = kinds.filter(() => random.int(2) === 0)
  const mean = random.pick(pace)
  const unlucky = random.pick(agents)
  const steps: LockStep[] = []
  for (let at = random.between(0, 2000); at < trouble; at += random.between(0, 2 * mean)) {
    if (enabled.length === 0) break
    const kind = random.pick(enabled)
    const left = trouble - at
    const act =
      kind === 'sever' ? sever(random, unlucky, agents, left) : drawAct(random, kind, agents, left)
    steps.push({ at, act })
  }
  const extra = rare === 1 ? old(random, agents) : rare === 2 ? givenUp(random, agents) : undefined
  if (extra === undefined) return steps
  const at = random.between(trouble / 4, trouble)
  return [...steps, { at, act: extra }].sort((a, b) => a.at - b.at)
}

/**
 * Restarts one agent with a stale disk. The voters will probably detect that, but not necessarily
 * in time.
 */
function old(random: Random, agents: readonly string[]): LockAct {
  return { kind: 'restart', nodes: [random.pick(agents)], disk: 'old' }
}

function givenUp(random: Random, agents: readonly string[]): LockAct {
  return { kind: 'give up', nodes: random.sample(agents, random.pick([1, 3, 5])) }
}

/** Cuts one agent off from some others, in one direction. */
function sever(random: Random, unlucky: string, agents: readonly string[], left: Millis): LockAct {
  const span = Math.min(left, random.between(0.2, 2) * TTL)
  const others = agents.filter((name) => name !== unlucky)
  const some = random.sample(others, random.int(others.length) + 1)
  return random.int(3) > 0
    ? { kind: 'cut', from: [unlucky], to: some, span }
    : { kind: 'cut', from: some, to: [unlucky], span }
}

function drawAct(
  random: Random,
  kind: Exclude<Kind, 'sever'>,
  agents: readonly string[],
  left: Millis,
): LockAct {
  const span = Math.min(left, random.pick([50, 600, TTL, 2.5 * TTL]) * random.between(0.5, 1.5))
  const nodes = random.sample(agents, agents.length === 2 ? 1 : random.pick([1, 1, 1, 2]))
  const others = agents.filter((name) => !nodes.includes(name))
  switch (kind) {
    case 'restart':
      return { kind, nodes, disk: 'kept' }
    case 'stall':
    case 'hand over':
      return { kind, nodes, span }
    case 'reborn':
      return { kind, nodes }
    case 'disk':
      return { kind, nodes, storing: random.pick(['fails', 'hangs']), span }
    case 'writes':
      return { kind, nodes, most: random.pick([50, 1000]), span }
    case 'cut':
      return random.int(2) === 0
        ? { kind, from: nodes, to: random.sample(others, others.length), span }
        : { kind, from: random.sample(others, random.int(others.length) + 1), to: nodes, span }
    case 'partition':
      return { kind, sides: [random.sample(agents, random.int(agents.length) + 1)], span }
    case 'lag':
      return { kind, from: nodes, to: others, by: random.pick([30, 400]), span }
    case 'echo':
      return { kind, nodes, share: 0.3, late: random.pick([50, 3000]), span }
    case 'slow':
      return { kind, nodes, perInput: random.pick([1, 10]), span }
    case 'seat':
      return { kind, nodes: random.sample(agents, random.pick([1, 3, 3, 5])) }
  }
}
