/**
 * Turns the choices for an outage into the nodes and steps of a gossip scenario. Nobody
 * intervenes afterwards: the nodes that run in the end must find each other by themselves.
 */
import { at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Fault, FaultStep } from '../../../engine/fault.ts'
import type { OutageChoices } from '../../outage.ts'
import type { PlannedNode, Scenario } from '../../../engine/scenario.ts'

/** The nodes have formed a cluster by then, even on shared cores. */
const OUTAGE_AT: Millis = 25_000
/**
 * Gossip has no `autoReplaceAfter`. An outage that outlasts it is one in which the members are marked
 * down, but which ends within the lifetime of tombstones.
 */
const DURATIONS: Record<OutageChoices['outlasts'], readonly Millis[]> = {
  nothing: [300, 2000, 6000],
  autoReplaceAfter: [15_000, 40_000],
  tombstones: [30_000, 50_000, 300_000],
}
/** Longer than any outage that must not outlast it, with its whole return. */
const LONG_TOMBSTONE_AGE_MS: Millis = 600_000
/** The mean time between nodes that return one by one. */
const RETURN_GAPS: readonly Millis[] = [300, 3000, 10_000]
/** An idle agent needs about 0.003 cores. */
const STARVED_CORES = [0.0001, 0.0005, 0.002]
/** In a third of the runs, CPU time is limited to the supported minimum from start to end. */
const CORES_PER_NODE = [null, null, 0.1]

/** When a node's outage ends, and whether it then returns or is lost for good. */
interface OutageEnd {
  readonly name: string
  readonly at: Millis
  readonly returns: boolean
}

type OutagePlan = Pick<Scenario, 'nodes' | 'cores' | 'settings' | 'steps' | 'faultPhase'>

/** @param settings their `minTombstoneAge` is shorter than the long outages */
export function planOutage(
  random: Random,
  outage: OutageChoices,
  settings: Scenario['settings'],
): OutagePlan {
  const { nodes, failing } = drawCluster(random, outage)
  const duration = random.pick(DURATIONS[outage.outlasts])
  const ends = drawEnds(random, outage, failing, OUTAGE_AT + duration)
  const survivors = nodes.map(({ name }) => name).filter((name) => !failing.includes(name))
  const [leaver] = survivors.length > 1 && random.int(2) === 0 ? random.sample(survivors, 1) : []
  const staying = survivors.filter((name) => name !== leaver)
  const remaining = [...staying, ...ends.flatMap(({ name, returns }) => (returns ? name : []))]
  // What the absent nodes miss.
  const news: Fault[] = [
    ...staying
      .slice(0, 1)
      .map((node) => ({ kind: 'publish', node, key: 'a', value: 'v' }) as const),
    ...(leaver === undefined ? [] : [{ kind: 'leave', nodes: [leaver] } as const]),
  ]
  const steps = [
    ...drawFailure(random, outage, ends),
    ...news.map((fault) => ({ at: OUTAGE_AT + random.int(Math.min(duration, 3000)), fault })),
    ...ends.flatMap((end) => listEndFaults(outage, end).map((fault) => ({ at: end.at, fault }))),
  ]
  const coresPerNode = random.pick(CORES_PER_NODE)
  return {
    nodes: needsSeed(outage, nodes) ? makeSeed(nodes, random.pick(remaining)) : nodes,
    ...(coresPerNode !== null && { cores: coresPerNode * nodes.length }),
    settings:
      outage.outlasts === 'tombstones'
        ? settings
        : { ...settings, minTombstoneAge: LONG_TOMBSTONE_AGE_MS },
    steps,
    faultPhase: Math.max(...ends.map((end) => end.at)) + 1000,
  }
}

/** The nodes are in a random order, so that all seeds may be in the part that fails. */
function drawCluster(random: Random, { scope }: OutageChoices) {
  const datacenters = random.pick(scope === 'datacenter' ? [2, 3] : [1, 1, 2])
  const racks = random.pick(scope === 'rack' ? [2, 3] : [1, 2, 3])
  const perRack = random.pick(datacenters * racks > 4 ? [2] : [2, 3, 4])
  const gossipOnlyShare = random.pick([0, 0, 0, 0.5])
  const nodes = Array.from({ length: datacenters * racks * perRack }, (_, i): PlannedNode => ({
    name: `n${i + 1}`,
    dc: `dc${1 + (i % datacenters)}`,
    rack: `rack${1 + (Math.floor(i / datacenters) % racks)}`,
    startAt: random.int(500),
    ...(random.between(0, 1) < gossipOnlyShare && { gossipOnly: true }),
  }))
  const first = at(nodes, 0)
  const fails: Record<OutageChoices['scope'], (node: PlannedNode) => boolean> = {
    node: (node) => node === first,
    rack: ({ dc, rack }) => dc === first.dc && rack === first.rack,
    datacenter: ({ dc }) => dc === first.dc,
    everything: () => true,
  }
  random.shuffle(nodes)
  return { nodes, failing: nodes.filter(fails[scope]).map(({ name }) => name) }
}

/** Returns the ends in chronological order. */
function drawEnds(
  random: Random,
  { returning }: OutageChoices,
  failing: readonly string[],
  firstAt: Millis,
): OutageEnd[] {
  const isGradual = returning === 'one by one' || (returning === 'some' && random.int(2) === 0)
  const gap = isGradual ? random.pick(RETURN_GAPS) : 0
  const some = 1 + random.int(Math.max(1, failing.length - 1))
  const count = returning === 'none' ? 0 : returning === 'some' ? some : failing.length
  return random
    .sample(failing, failing.length)
    .map((name, i) => ({ name, at: firstAt + i * gap, returns: i < count }))
}

function drawFailure(
  random: Random,
  outage: OutageChoices,
  ends: readonly OutageEnd[],
): FaultStep[] {
  const names = ends.map(({ name }) => name)
  switch (outage.cause) {
    case 'power':
      return [{ at: OUTAGE_AT, fault: { kind: 'outage', nodes: names } }]
    case 'cpu': {
      const cores = random.pick(STARVED_CORES)
      return ends.map((end) => ({
        at: OUTAGE_AT,
        fault: { kind: 'cpu contention', nodes: [end.name], cores, span: end.at - OUTAGE_AT },
      }))
    }
    case 'network':
      // Each partition lasts until the next node is reconnected.
      return ends.flatMap((end, i): FaultStep[] => {
        const from = ends[i - 1]?.at ?? OUTAGE_AT
        const absent = names.slice(i)
        const sides = outage.scope === 'everything' ? absent.map((name) => [name]) : [absent]
        const fault = { kind: 'partition', sides, span: end.at - from } as const
        return fault.span > 0 ? [{ at: from, fault }] : []
      })
  }
}

function listEndFaults({ addresses }: OutageChoices, { name, returns }: OutageEnd): Fault[] {
  const nodes = [name]
  if (!returns) return [{ kind: 'outage', nodes }]
  const start = { kind: 'start', nodes } as const
  return addresses === 'new' ? [{ kind: 'readdress', nodes }, start] : [start]
}

/**
 * Whether only a seed can reunite the nodes, because no remembered address is right any more, or
 * because some nodes remember none.
 */
function needsSeed({ scope, addresses }: OutageChoices, nodes: readonly PlannedNode[]): boolean {
  const haveAllMoved = scope === 'everything' && addresses === 'new'
  return haveAllMoved || nodes.some(({ gossipOnly }) => gossipOnly === true)
}

/** The first nodes are the seeds. */
function makeSeed(nodes: readonly PlannedNode[], seed: string): PlannedNode[] {
  return nodes.toSorted((one, other) => Number(other.name === seed) - Number(one.name === seed))
}
