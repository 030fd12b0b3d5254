/** The situations of gossip alone: every event under every lasting condition, and routines in a large cluster. */
import type { Millis } from '../../src/base/machine.ts'
import type { Expectation, GossipSituation } from './situation.ts'

/** Late enough for the failure detectors to have adapted to the condition. */
const EVENT_AT_MS: Millis = 90_000
const PARTITION_MS: Millis = 30_000
const SIZES = [
  { size: 12, seedCount: 8 },
  { size: 48, seedCount: 4 },
]

/** A routine begins `lead` before the event, and lasts for `span`. */
const ROUTINE = {
  size: 150,
  seedCount: 4,
  lead: 45_000,
  span: 60_000,
  events: ['an update', 'a dead host'],
}

/** At each interval, it is the turn of another member. */
const ROUTINES = {
  // Each member pauses once in ten minutes.
  'rare pauses': {
    interval: 4000,
    stops: false,
    listSteps: (at: Millis, nodes: readonly string[]): object[] => [
      { at, fault: { kind: 'stall', nodes, span: 3000 } },
    ],
  },
  'routine restarts': {
    interval: 14_000,
    stops: true,
    listSteps: (at: Millis, nodes: readonly string[]): object[] => [
      { at, fault: { kind: 'drain', nodes } },
      { at: at + 3000, fault: { kind: 'restart', nodes, disk: 'kept' } },
    ],
  },
}

interface Condition {
  readonly fields?: object
  readonly faults?: readonly object[]
  readonly impaired?: readonly string[]
}

interface ClusterEvent {
  readonly fault: object
  readonly expectations: readonly Expectation[]
}

export function listGossipSituations(): GossipSituation[] {
  return [...listLastingSituations(), ...listRoutineSituations()]
}

function listLastingSituations(): GossipSituation[] {
  return SIZES.flatMap(({ size, seedCount }) =>
    Object.entries(listConditions(size)).flatMap(([condition, { fields, faults = [], impaired }]) =>
      Object.entries(listEvents(size)).map(([event, { fault, expectations }]) => ({
        kind: 'gossip' as const,
        title: `${size} nodes, ${condition}, ${event}`,
        seedCount,
        scenario: {
          nodes: size,
          settled: true,
          recoveryPhase: '60 s',
          ...fields,
          steps: [
            ...faults.map((lasting) => ({ at: '5 s', fault: { ...lasting, span: '150 s' } })),
            { at: EVENT_AT_MS, fault },
          ],
        },
        impaired: impaired ?? [],
        expectations,
      })),
    ),
  )
}

/** An update and a dead host in a large cluster, whose other members take turns at a routine. */
function listRoutineSituations(): GossipSituation[] {
  const events = Object.entries(listEvents(ROUTINE.size)).filter(([event]) =>
    ROUTINE.events.includes(event),
  )
  return Object.entries(ROUTINES).flatMap(([routine, { interval, stops, listSteps }]) => {
    const count = Math.floor(ROUTINE.span / interval)
    const impaired = nameNodes(ROUTINE.size - count + 1, ROUTINE.size)
    const start = EVENT_AT_MS - ROUTINE.lead
    const steps = impaired.flatMap((node, i) => listSteps(start + i * interval, [node]))
    return events.map(([event, { fault, expectations }]) => ({
      kind: 'gossip' as const,
      title: `${ROUTINE.size} nodes, ${routine}, ${event}`,
      seedCount: ROUTINE.seedCount,
      scenario: {
        nodes: ROUTINE.size,
        settled: true,
        recoveryPhase: '10 s',
        steps: [...steps, { at: EVENT_AT_MS, fault }],
      },
      impaired,
      stopped: [...(stops ? impaired : []), ...listDead(expectations)],
      expectations: expectations.map((expectation) => ({
        ...expectation,
        // A member that is paused or restarting learns late in any build.
        groups: expectation.groups.map(({ observers, members }) => ({
          observers: observers.filter((name) => !impaired.includes(name)),
          members,
        })),
      })),
    }))
  })
}

function listDead(expectations: readonly Expectation[]): string[] {
  return expectations
    .filter(({ name }) => name === 'detection')
    .flatMap(({ groups }) => groups.flatMap(({ members }) => members))
}

/** The names of the nodes with these numbers, both included. */
export function nameNodes(first: number, last: number): string[] {
  return Array.from({ length: last - first + 1 }, (_, i) => `n${first + i}`)
}

function listConditions(size: number): Record<string, Condition> {
  const lastTwo = nameNodes(size - 1, size)
  const delayLastTwo = (delay: object): Condition => ({
    faults: [
      { kind: 'link', from: lastTwo, link: { delay } },
      { kind: 'link', to: lastTwo, link: { delay } },
    ],
    impaired: lastTwo,
  })
  return {
    calm: {},
    'loss 10 %': { fields: { links: [{ link: { loss: 0.1 } }] } },
    'loss 40 %': { fields: { links: [{ link: { loss: 0.4 } }] } },
    'two datacenters 300 ms apart': {
      fields: {
        nodes: { count: size, dcs: ['east', 'west'] },
        links: [{ between: ['east', 'west'], link: { delay: createDelay(150) } }],
      },
    },
    'two slow members': delayLastTwo(createDelay(800)),
    'two members with jitter': delayLastTwo({ kind: 'lognormal', median: 200, sigma: 1.5 }),
    'two members that pause': {
      faults: lastTwo.map((node, i) => ({
        kind: 'intermittent stall',
        nodes: [node],
        stop: 2000 + 500 * i,
        run: 15_000 + 2000 * i,
        scope: 'process',
      })),
      impaired: lastTwo,
    },
    'a tenth of a core each': {
      faults: nameNodes(1, size).map((node) => ({
        kind: 'cpu contention',
        nodes: [node],
        cores: 0.1,
      })),
    },
  }
}

/** A one-way delay that varies by 5 %. */
export function createDelay(mean: Millis): object {
  return { kind: 'uniform', from: mean * 0.95, to: mean * 1.05 }
}

function listEvents(size: number): Record<string, ClusterEvent> {
  const observedByOthers = (members: readonly string[]) => ({
    observers: nameNodes(1, size).filter((name) => !members.includes(name)),
    members,
  })
  const stop = (kind: string, nodes: readonly string[]): ClusterEvent => ({
    fault: { kind, nodes },
    expectations: [{ name: 'detection', since: EVENT_AT_MS, groups: [observedByOthers(nodes)] }],
  })
  const minority = nameNodes(1, size / 3)
  const acrossPartition = [minority, nameNodes(size / 3 + 1, size)].map(observedByOthers)
  return {
    'an update': {
      fault: { kind: 'publish', node: 'n4', key: 'k', value: 'v' },
      expectations: [{ name: 'update', since: EVENT_AT_MS, groups: [observedByOthers(['n4'])] }],
    },
    'a crash': stop('crash', ['n4']),
    'a dead host': stop('outage', ['n4']),
    'half the hosts die': stop('outage', nameNodes(2, size / 2 + 1)),
    'a partition heals': {
      fault: { kind: 'partition', sides: [minority], span: PARTITION_MS },
      expectations: [
        { name: 'detection', since: EVENT_AT_MS, groups: acrossPartition },
        { name: 'healing', since: EVENT_AT_MS + PARTITION_MS, groups: acrossPartition },
      ],
    },
  }
}
