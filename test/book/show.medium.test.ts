/** `--show` draws what the nodes really received, and by default what explains a draft's failure. */
import { describe, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import type { Verdict } from '../../book/course/chapter.ts'
import { parseCheckFlags, UsageError } from '../../book/course/flags.ts'
import { clusterOf, type Cluster } from '../../book/course/given/cluster.ts'
import { Part, type Start } from '../../book/course/given/node.ts'
import { reportOf, type How } from '../../book/course/report.ts'
import { renderRun } from '../../book/course/sequences/render.ts'
import { getLane, hasArrived } from '../../book/course/sequences/rows.ts'
import type { Fate, Row, Sequence } from '../../book/course/sequences/rows.ts'
import { drawAsText } from '../../book/course/sequences/text.ts'
import { viewFailure, type Choice } from '../../book/course/sequences/view.ts'
import { drafted, planted } from '../../book/course/subjects.ts'
import type { Disturbance } from '../../simulations/engine/disturbance.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { Address, Millis } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import { allChapters, getChapter } from './chapters.ts'

/** A message as a module saw it leave or arrive, in the simulator's time. */
interface Sighting {
  readonly at: Millis
  readonly from: string
  readonly to: string
  readonly word: string
}

interface ChattyRun {
  readonly cluster: Cluster
  readonly sent: Sighting[]
  readonly received: Sighting[]
}

const LONGEST_FAULT_MS = 900

function drawFault(random: Random, names: readonly string[]): Disturbance {
  const nodes = [random.pick(names)]
  const span = random.between(50, LONGEST_FAULT_MS)
  return random.pick<Disturbance>([
    { kind: 'crash', nodes },
    { kind: 'restart', nodes, disk: 'kept' },
    { kind: 'stall', nodes, span },
    { kind: 'partition', sides: [nodes], span },
    { kind: 'cut', from: names, to: nodes, span },
    { kind: 'lag', from: names, to: nodes, by: 300, span },
    { kind: 'lossy', nodes, way: 'both', share: 0.5, span },
    { kind: 'clock jump', nodes, jump: 5000 },
  ])
}

/** Runs nodes that keep their own log. They send to several nodes at once, and repeat their words. */
function runChatter(seed: number, isUnique: boolean): ChattyRun {
  const random = Random.from(seed)
  const sent: Sighting[] = []
  const received: Sighting[] = []
  const nameOf = (address: Address): string =>
    cluster.names.find((name) => cluster.addressOf(name) === address) ?? address
  class Chatter extends Part {
    private readonly start: Start

    constructor(start: Start) {
      super()
      this.start = start
      this.wakeAt = start.now + start.random.between(1, 100)
    }

    override due(now: Millis): void {
      const { self, peers, random: own } = this.start
      this.wakeAt = now + own.between(1, 200)
      const word = `m${isUnique ? sent.length : sent.length % 2}`
      for (const to of own.sample([self, ...peers], 2)) this.say(to, word)
    }

    override receive(from: Address, [word = '']: readonly string[]): void {
      received.push({ at: cluster.now, from: nameOf(from), to: nameOf(this.start.self), word })
      if (word.startsWith('m')) this.say(from, `r${isUnique ? sent.length : 0}`)
    }

    private say(to: Address, word: string): void {
      sent.push({ at: cluster.now, from: nameOf(this.start.self), to: nameOf(to), word })
      this.send(to, word)
    }
  }
  const link = { loss: 0.15, repeated: 0.2, late: 0.2, lateMax: 400 }
  const create = clusterOf((start) => ({ chatter: new Chatter(start) }))
  const cluster: Cluster = create(random.pick([2, 4, 9]), seed, { link })
  for (let i = 0; i < 5; i++) {
    cluster.fault(drawFault(random, cluster.names))
    cluster.run(random.between(100, 400))
  }
  return { cluster, sent, received }
}

function view(cluster: Cluster, choice: Choice, verdict: Partial<Verdict> = {}): Sequence {
  const sequence = viewFailure(cluster, { ok: false, saw: '', ...verdict }, undefined, choice)
  if (typeof sequence === 'string') throw new Error(sequence)
  return sequence
}

function viewAll(cluster: Cluster): Sequence {
  return view(cluster, { from: 0, nodes: cluster.names })
}

function listDrawn({ rows }: Sequence): (Sighting & { fate: Fate })[] {
  return rows.flatMap((row) => {
    if (row.kind !== 'arrow') return []
    const { at, from, label, targets } = row
    return targets.map((target) => ({ at, from, word: label.split(' ').at(-1) ?? '', ...target }))
  })
}

const identify = ({ from, to, word }: Sighting): string => `${from} ${to} ${word}`
const withTime = (sighting: Sighting): string => `${identify(sighting)} ${sighting.at}`
const isSending = ({ fate }: { fate: Fate }): boolean => fate !== 'late' && fate !== 'duplicate'

const SEEDS = Array.from({ length: 25 }, (_, i) => i + 1)

describe('under random faults', () => {
  test('the arrows are exactly the messages that the nodes sent and received', () => {
    const fates = new Set<Fate>()
    for (const seed of SEEDS) {
      const { cluster, sent, received } = runChatter(seed, seed % 2 === 0)
      const drawn = listDrawn(viewAll(cluster))
      expect(drawn.filter(isSending).map(withTime).sort()).toEqual(sent.map(withTime).sort())
      const arrived = drawn.filter(({ fate }) => hasArrived(fate))
      expect(arrived.map(identify).sort()).toEqual(received.map(identify).sort())
      // An arrowhead stands within the network's usual delay of the moment of arrival.
      for (const [key, arrows] of Map.groupBy(arrived, identify)) {
        const times = received.filter((each) => identify(each) === key).map(({ at }) => at)
        for (const [i, { at }] of arrows.entries())
          expect(Math.abs((times[i] ?? NaN) - at)).toBeLessThan(1)
      }
      for (const { fate } of drawn) fates.add(fate)
    }
    expect(fates.size).toBe(6)
  })

  test('a message that is drawn as lost never arrives, and one that is underway is not lost', () => {
    for (const seed of SEEDS) {
      const { cluster, received } = runChatter(seed, true)
      const drawn = listDrawn(viewAll(cluster)).filter(({ fate }) => !hasArrived(fate))
      // A crashed node would drop what is underway to it.
      cluster.fault({ kind: 'start', nodes: cluster.names })
      cluster.run(2 * LONGEST_FAULT_MS)
      const arrived = new Set(received.map(identify))
      expect(
        drawn.filter((each) => arrived.has(identify(each)) === (each.fate === 'lost')),
      ).toEqual([])
    }
  })

  test('no reply is drawn before the arrival of its request', () => {
    for (const seed of SEEDS) {
      const owed = new Map<string, number>()
      for (const each of listDrawn(viewAll(runChatter(seed, false).cluster))) {
        const { from, to, word, fate } = each
        const add = (key: string, count: number): number =>
          assertDefined(owed.set(key, (owed.get(key) ?? 0) + count).get(key), key)
        if (word.startsWith('m') && hasArrived(fate)) add(`${to} ${from}`, 1)
        if (word.startsWith('r') && isSending(each))
          expect(add(`${from} ${to}`, -1)).toBeGreaterThanOrEqual(0)
      }
    }
  })

  test('the text and the figure have an arrowhead for each arrival, and a cross for each loss', () => {
    for (const seed of SEEDS.slice(0, 8)) {
      const sequence = view(runChatter(seed, true).cluster, { from: 0, nodes: ['n1'] })
      const lines = drawAsText(sequence).slice(-sequence.rows.length)
      for (const [i, row] of sequence.rows.entries()) {
        if (row.kind !== 'arrow') continue
        const count = (keep: (fate: Fate) => boolean): number =>
          new Set(
            row.targets
              .filter(({ fate }) => keep(fate))
              .map(({ to }) => getLane(sequence.nodes, to)),
          ).size
        expect([/[▶◀]/g, /×/g].map((mark) => lines[i]?.match(mark)?.length ?? 0)).toEqual([
          count(hasArrived),
          count((fate) => fate === 'lost'),
        ])
      }
      const drawn = listDrawn(sequence)
      const svg = renderRun(sequence)
      expect([/d="M[^"]*L[^"]*L/g, /l10 10m/g].map((mark) => svg.match(mark)?.length ?? 0)).toEqual(
        [
          drawn.filter(({ fate }) => hasArrived(fate)).length,
          drawn.filter(({ fate }) => fate === 'lost').length,
        ],
      )
    }
  })

  test('a choice of nodes and times has all of their messages, and no other', () => {
    for (const seed of SEEDS) {
      const { cluster, sent } = runChatter(seed, true)
      const choice = { nodes: ['n2'], from: 200, to: 450 }
      const drawn = listDrawn(view(cluster, choice, { node: 'n1', about: ['nothing'] }))
      const wanted = sent.filter(
        ({ at, from, to }) => at >= 200 && at <= 450 && [from, to].includes('n2'),
      )
      expect(drawn.filter(isSending).map(withTime).sort()).toEqual(wanted.map(withTime).sort())
    }
  })

  test('the default view marks the failure once, and leaves out rows only where it says so', () => {
    for (const seed of SEEDS) {
      const { cluster } = runChatter(seed, true)
      const verdict = { since: 0, at: 400, until: cluster.now, node: 'n1' }
      const { rows } = view(cluster, {}, verdict)
      expect(rows.filter(({ kind }) => kind === 'failure').map(({ at }) => at)).toEqual([400])
      expect(rows.map(({ at }) => at)).toEqual(rows.map(({ at }) => at).sort((a, b) => a - b))
      const all = view(cluster, { from: 0 }, verdict).rows.map(({ at, label }) => `${at} ${label}`)
      let next = 0
      for (const [i, { kind, at, label }] of rows.entries()) {
        if (kind === 'gap') continue
        const index = all.indexOf(`${at} ${label}`, next)
        expect(index > next).toBe(rows[i - 1]?.kind === 'gap')
        next = index + 1
      }
      expect(next).toBe(all.length)
    }
  })
})

/**
 * For each draft, the rows that explain its failure, in order, and any that must be absent because
 * their absence is the explanation. A row is written as by `formatRow`.
 */
const EXPLANATIONS: Record<number, readonly (readonly (RegExp | { never: RegExp })[])[]> = {
  13: [
    [/^lost n2>n1 operator append/, { never: /^delivered/ }],
    [/^lost n1>n2 operator appended 1 0/, /^delivered n2>n1 operator append 1/, /appended 1 1/],
    [/n2>n1 operator append 1/, /^fault n2/, /n2>n1 operator append 1/, /appended 1 0/],
    [/^delivered n2>n1 operator append/, /^lost n1>n2 operator appended/, /^event n2 .*"error"/],
  ],
  17: [
    [/^delivered n1>n2 .*load\/4/, /^duplicate n1>n2 .*load\/3/, /^event n2 .*load 3/],
    [/^lost n1>n7 .*load\/12/, { never: /^(delivered|late) .*load\/12/ }],
    [/^delivered .* facts news/, /^gap/, /^delivered .* facts news/],
    [/^fault n4/, /^lost n\d+>n4 facts news/, /^fault end n4/, { never: /^delivered|digest/ }],
    [/^delivered .* facts digest n1\/key0=1,/],
  ],
  18: [
    [/^lost n9>n19 swim ping/, /^delivered n9>\S+ swim relay n19/, /^event n9 .*down n19/],
    [/^fault n7/, /^event n6 .*down n7/, /^delivered n\d+>n3/, { never: /^event n3|n7=/ }],
    [/^fault end n4/, /^late n\d+>n4 .*n4=2/, /^delivered n4>/, { never: /n4=3/ }],
    [/^lost n15>n18 swim ping/, /^lost n18>\S+ swim ack n18 n15/, /^event n15 .*down n18/],
    [/^fault end/, /^delivered n1[1-9]>n6 swim (ping|ack)/, { never: /=\d/ }],
  ],
  25: [
    [/^lost n4>n2 rows write/, /^delivered n2>n3 rows version .*value:""/, /^event n3 .*read/],
    [/^fault n1/, /rows write .*"tea",time:60000/, /rows write .*"milk",time:40/],
    [/^fault n3/, /n1>\S*n3 rows write/, /^event n1 .*acked/, { never: /n3>n1 rows ack|missed/ }],
    [/^delivered n1>n2 rows ack 0 n2-k1/, /^event n2 .*missed n1 k1/],
    [/^fault n7/, /^event n1 .*epoch 2/, /^delivered n7>n1,n2,n3 rows write 1/, /n1>n7 rows ack 1/],
    [/n1>n4 rows version 6/, /^event n4 .*epoch 9/, /n2>n4 rows version 9/, /^event n4 .*read/],
  ],
  29: [
    [/^fault n4/, /^lost n4>\S+ lease renew/, /^event n2 .*leads/, { never: /stops/ }],
    [/^fault n4/, /^late n\d>n4 lease yes/, /^event n2 .*leads/, /^event n4 .*stops/],
    [/^fault .*restart/, /^delivered n3>n4 lease free 0 0/, /^event n4 .*leads 1/],
    [/^fault .*restart/, /^delivered n3>n4 lease yes/, /^event n4 .*leads/, /^event n2 .*stops/],
    [/^fault n3 .*98 %/, /^delivered n\d>n3 lease yes/, /^event n4 .*leads/, /^event n3 .*stops/],
    [/^fault n3/, /^fault n1/, /^delivered n2>\S*n3 lease renew/, { never: /n3>n2 lease yes/ }],
    [/^event n4 .*epoch 6/, /^delivered n1>\S+ lease renew\? 3/, /^delivered n[23]>n1 lease yes/],
    [
      /^event n4 .*epoch 6/,
      /^delivered n4>\S+ lease vote/,
      /^event n4 .*leads/,
      /^event n1 .*stops/,
    ],
    [/^event n\d .*epoch 6/, /^delivered .* lease vote\? 6 1 /, /^event n\d .*leads 1$/],
  ],
  34: [
    [/^fault .*to n6/, /^delivered n6>/, /^lost n\d>n6/],
    [/^fault .*to n6/, /^lost n2>n6/, /^lost n1>n6/],
    [/^fault n4/, /^lost n\d>n4/],
    [/^fault n6/, /^lost n\d>n6/, { never: /^\w+ n6>/ }],
  ],
}

/** The checks of chapter 22 call functions, and those of chapter 35 hunt in the book's own nodes. */
const WITHOUT_CLUSTER = [22, 35]

function formatRow(row: Row): string {
  if (row.kind !== 'arrow') return `${row.kind} ${row.node ?? '-'} ${row.label}`
  const text = row.label.slice(row.label.indexOf(': ') + 2)
  return `${row.targets[0]?.fate} ${row.from}>${row.targets
    .map(({ to }) => to)
    .sort()
    .join()} ${text}`
}

async function drawDraft(number: number, index: number, how: How = { show: {} }) {
  const chapter = getChapter(number)
  const { breaks } = assertDefined(chapter.drafts?.[index], 'the draft')
  const checks = chapter.checks.filter(({ promise }) => promise.startsWith(breaks))
  const drawn: Sequence[] = []
  const narrowed = { ...chapter, checks }
  const save = (sequence: Sequence): number => drawn.push(sequence)
  await reportOf(narrowed, [narrowed], await drafted(chapter, index), { ...how, save })
  return drawn.flatMap(({ rows }) => rows.map(formatRow))
}

describe('the default view of a failing draft', () => {
  const summary = readFileSync('book/src/SUMMARY.md', 'utf8')
  const drafts = allChapters
    .filter(({ number }) => summary.includes(`★](${number}-`) && !WITHOUT_CLUSTER.includes(number))
    .flatMap(({ number, drafts: all = [] }) =>
      all.map(({ bug }, index) => ({ number, bug, index })),
    )

  test.each(drafts)('of chapter $number shows why: $bug', async ({ number, index }) => {
    const explanation = assertDefined(EXPLANATIONS[number]?.[index], 'an explanation')
    const rows = await drawDraft(number, index)
    const missing = explanation.filter((each) => each instanceof RegExp)
    for (const row of rows) if (missing[0]?.test(row)) missing.shift()
    expect(missing).toEqual([])
    for (const each of explanation)
      if ('never' in each) expect(rows.filter((row) => each.never.test(row))).toEqual([])
    expect(rows.filter((row) => row.startsWith('failure'))).toHaveLength(1)
    expect(rows.length).toBeLessThanOrEqual(70)
  })

  test("follows a request into other modules than the chapter's", async () => {
    const chapter = getChapter(26)
    const checks = chapter.checks.filter(({ promise }) =>
      promise.startsWith(chapter.omission.breaks),
    )
    const narrowed = { ...chapter, checks }
    const rows: string[] = []
    await reportOf(narrowed, [narrowed], await planted(26, chapter.omission), {
      show: {},
      save: (sequence) => rows.push(...sequence.rows.map(formatRow)),
    })
    expect(rows).toContainEqual(expect.stringMatching(/^delivered \S+ rows version .*value:""/))
  })

  test('is empty for a check without a cluster', async () => {
    expect(await drawDraft(22, 0)).toEqual([])
  })

  test('depends on the seed, and on nothing else', async () => {
    const draw = (seed: string): Promise<string[]> =>
      drawDraft(17, 0, parseCheckFlags(['--show', '--seed', seed]))
    expect(await draw('8')).toEqual(await draw('8'))
    expect(await draw('8')).not.toEqual(await draw('9'))
  })
})

test('each flag of the drawing asks for a drawing', () => {
  expect(parseCheckFlags(['--seed', '8']).show).toBeUndefined()
  expect(parseCheckFlags(['--svg']).show).toBeDefined()
  expect(parseCheckFlags(['--nodes=n1,n4', '--from', '1.005', '--to', '7s']).show).toEqual({
    nodes: ['n1', 'n4'],
    from: 1005,
    to: 7000,
  })
})

test.each(['--shw', '--seed x', '--nodes 4', '--from soon', '--from 2 --to 1', '--to', 'n4'])(
  'the flags "%s" are rejected',
  (flags) => {
    expect(() => parseCheckFlags(flags.split(' '))).toThrow(UsageError)
  },
)
