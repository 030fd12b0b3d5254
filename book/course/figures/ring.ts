/** Figures of chapters 21 to 24. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { svgElement } from '../../../src/features/common/core/markup/svg.ts'
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import type { Subject } from '../chapter.ts'
import { deposed } from '../chapters/22.1.ts'
import { firstRing, type ChangeRequest } from '../given/agreed.ts'
import type { Cluster } from '../given/cluster.ts'
import { namesIn, stageIn } from '../given/ring.ts'
import { burst, getLatestRing, getShares, joinWithoutFirst } from '../joins.ts'
import type * as balance from '../solution/balance.ts'
import type * as plan from '../solution/plan.ts'
import type * as ring from '../solution/ring.ts'
import { curves, lanes, reigns, stacked, turnsOf } from './draw.ts'
import type { Figures, Lanes, Turn } from './draw.ts'
import { arc, centredAt, label } from './shapes.ts'

const AROUND = 'position on the ring, in per cent'

/** The settings that the figure of chapter 24 compares, and its runs for each. */
const STABLE_ROUNDS = [0, 0.1, 0.2, 0.5, 1, 2]
const RUNS = 4

/** A turn for each range of a ring, from the token before it. */
function rangesOf(
  { file }: Subject,
  members: readonly ring.Member[],
  replicationFactor: number,
  stateOf: (keepers: string[]) => string | undefined,
): Turn[] {
  const { ringOf, replicasOf } = file('ring') as typeof ring
  const posts = ringOf(members)
  return [-1, ...posts.map(({ token }) => token)].map((token) => ({
    at: (token / 2 ** 32) * 100,
    state: stateOf(replicasOf(posts, token + 1, replicationFactor)),
  }))
}

/** Draws two rings side by side, each with its members' shares of the keys inside. Ranges of n6 stand out. */
function drawJoin(
  subject: Subject,
  { names, addressOf }: Cluster,
  rings: Readonly<Record<'before' | 'after', readonly ring.Member[]>>,
): string {
  const addresses = names.map(addressOf)
  const circles = Object.entries(rings).map(([when, members], column) => {
    const ranges = rangesOf(subject, members, 1, ([owner]) => owner)
    const arcs = ranges.map(({ at, state = '' }, i) =>
      arc(
        at / 100,
        (ranges[i + 1]?.at ?? 100) / 100,
        state === addressOf('n6') ? 102 : 88,
        addresses.indexOf(state),
      ),
    )
    const legend = [...getShares(members)].flatMap(([address, share]) => {
      const index = addresses.indexOf(address)
      const y = index * 19 - 48
      return [
        svgElement('circle', { cx: -40, cy: y, r: 6, class: `f${index}` }),
        label([8, y], `${names[index] ?? address}: ${(100 * share).toFixed(0)} %`),
      ]
    })
    return centredAt(
      [115 + column * 230, 112],
      [...arcs, ...legend, label([0, 118], `${when} n6 joins`)],
    )
  })
  return renderSvgFrame('A join', 460, 242, circles)
}

export const MEMBERSHIP = ['in', 'out', 'rows move']

/** What the ring of each of these nodes says of one, with its epoch. */
export function membership(
  nodes: Cluster,
  of: string,
  by: readonly string[],
  from: Millis,
): Lanes['lanes'] {
  return by.map((name) => [
    name,
    turnsOf(nodes, name, from, { state: 'in', label: '0' }, (event) => {
      if (event.kind !== 'ring') return undefined
      const is = namesIn(event.members).includes(nodes.addressOf(of)) ? 'in' : 'out'
      return {
        state: stageIn(event.members) === undefined ? is : 'rows move',
        label: String(event.epoch),
      }
    }),
  ])
}

export const ofRing: Figures = {
  21: (subject, seed) => {
    const random = Random.from(seed)
    const members = ['a', 'a', 'b', 'b', 'c', 'c'].map((rack, i) => ({
      name: `n${i + 1}`,
      rack,
      tokens: [0, 1].map(() => random.int(2 ** 16) * 2 ** 16),
    }))
    return lanes({
      title: 'Six nodes in three racks: every position on the ring has one replica in each rack',
      states: ['owner', 'other replica'],
      lanes: members.map(({ name, rack }) => [
        `${name} in ${rack}`,
        rangesOf(
          subject,
          members,
          3,
          (keepers) => ['owner', 'other replica', 'other replica'][keepers.indexOf(name)],
        ),
      ]),
      to: 100,
      axis: AROUND,
    })
  },

  22: (subject, seed) => {
    const { tokensFor } = subject.file('balance') as typeof balance
    const random = Random.from(seed)
    const before = ['n1', 'n2', 'n3'].map((name) => ({
      name,
      rack: '',
      tokens: Array.from({ length: 4 }, () => random.int(2 ** 16) * 2 ** 16),
    }))
    const after = [...before, { name: 'n4', rack: '', tokens: tokensFor(before) }]
    return lanes({
      title: 'A ring of three nodes, and the same after n4 has chosen its tokens',
      states: after.map(({ name }) => name),
      lanes: Object.entries({ before, after }).map(([name, members]) => [
        name,
        rangesOf(subject, members, 1, ([owner]) => owner).map((turn) => ({
          ...turn,
          label: turn.state ?? '',
        })),
      ]),
      to: 100,
      axis: AROUND,
    })
  },

  22.1: (subject, seed) => {
    const nodes = deposed(subject, seed)
    nodes.run(2000 - nodes.now)
    return lanes({
      title: 'n1 is partitioned and still acts as the leader, but commits nothing until it returns',
      states: ['entries committed', 'leads'],
      lanes: nodes.names.flatMap((name): Lanes['lanes'] => [
        [name, reigns(nodes, name, 'term')],
        [
          'its log',
          turnsOf(nodes, name, 0, { state: undefined }, (event) =>
            event.kind === 'entry'
              ? { state: 'entries committed', label: String(event.place) }
              : undefined,
          ),
        ],
      ]),
      to: 2,
      axis: 'seconds',
      marks: [
        { x: 0.6, label: 'n1 is isolated' },
        { x: 1.5, label: 'back' },
      ],
    })
  },

  23: ({ cluster }, seed) => {
    const nodes = cluster(5, seed, { link: { delay: { kind: 'uniform', from: 5, to: 20 } } })
    for (const name of nodes.names)
      nodes.ask(
        name,
        'ballot',
        'change',
        nodes.names
          .filter((other) => other !== name)
          .map(nodes.addressOf)
          .join(','),
      )
    nodes.run(100)
    return lanes({
      title: 'Five nodes propose different rings at once, and one is chosen',
      states: ['promise?', 'accept?', 'has the ring'],
      lanes: nodes.names.map((name) => {
        const asked = ['promise?', 'accept?'].flatMap((state) => {
          const first = nodes.messages.find(
            ({ from, text }) => from === name && text.startsWith(`ballot ${state}`),
          )
          return first === undefined ? [] : [{ at: first.at, state, label: state }]
        })
        const rings = nodes.told.flatMap(({ at, by, event }) =>
          by === name && event.kind === 'ring' ? [{ at, state: 'has the ring' }] : [],
        )
        return [name, [...asked, ...rings]]
      }),
      to: 100,
      axis: 'milliseconds',
    })
  },

  23.1: (subject) => {
    const { nextRing } = subject.file('plan') as typeof plan
    const requests: [string, ChangeRequest][] = [
      ['n2', { to: 'out', number: 1 }],
      ['n5', { to: 'in', number: 1 }],
    ]
    const last = firstRing(['n1', 'n2', 'n3', 'n4'])
    const rings = {
      last,
      'n2, n5': nextRing(last, new Map(requests)),
      'n5, n2': nextRing(last, new Map(requests.toReversed())),
    }
    return lanes({
      title: 'n2 leaves and n5 joins: the next ring does not depend on the order of the requests',
      states: ['n1', 'n2', 'n3', 'n4', 'n5'],
      lanes: Object.entries(rings).map(([name, each]) => [
        name,
        rangesOf(subject, each?.members ?? [], 1, ([owner]) => owner).map((turn) => ({
          ...turn,
          label: turn.state ?? '',
        })),
      ]),
      to: 20,
      axis: 'the first fifth of the ring, in per cent',
    })
  },

  24: (subject, seed) => {
    const { cluster } = subject
    const means = STABLE_ROUNDS.map((stableRounds) => {
      const runs = Array.from({ length: RUNS }, (_, i) => burst(cluster, seed + i, stableRounds))
      const mean = (measure: 'took' | 'rings' | 'competing'): number =>
        runs.reduce((sum, run) => sum + run[measure], 0) / RUNS
      return { time: mean('took') / 1000, rings: mean('rings'), competing: mean('competing') }
    })
    const plot = curves(
      'A longer wait',
      ['seconds until all members have the final ring', 'rings, for five requests'],
      [
        {
          name: 'proposed',
          as: 'dots',
          points: means.map(({ time, rings }) => [time, rings]),
          words: STABLE_ROUNDS.map(String),
        },
        { name: 'competing', points: means.map(({ time, competing }) => [time, competing]) },
      ],
    )
    const { nodes } = joinWithoutFirst(cluster, seed, 45_000)
    const { old, members } = getLatestRing(nodes, 'n6')
    const join = drawJoin(subject, nodes, { before: old, after: members })
    return stacked(
      'A longer wait gives fewer proposals but a later ring. Below: n6 takes a share from each member',
      [plot, join],
    )
  },
}
