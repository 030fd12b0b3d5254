/** Old beside new: a cluster gets another program, one node after the other, while clients write. */
import type { Millis } from '../../../src/base/machine.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import { Clients } from '../clients.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import type { Metrics, Order, Seen } from '../given/metrics.js'
import type { Start } from '../given/node.js'
import type { Rows } from '../solution/rows.js'
import type * as solution from '../solution/running.js'

const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5']
/** Far apart: requests are under way for a while. */
const FAR = { delay: { kind: 'uniform', from: 40, to: 80 } } as const
/** Between the end of the old process and the first moment of the new one. */
const AWAY: Millis = 6000

function metricsOf(nodes: Cluster, name: string): Metrics | undefined {
  const from = nodes.told.length
  nodes.ask(name, 'running', 'metrics')
  const [answer] = nodes.told
    .slice(from)
    .flatMap(({ by, event }) => (by === name && event.kind === 'answer' ? [event.text] : []))
  return answer === undefined ? undefined : (JSON.parse(answer) as Metrics)
}

/** Obeys the reader's orders, each second one, until there are none for long. */
export class Rollout {
  readonly nodes: Cluster
  readonly clients: Clients
  private readonly programs = new Map<string, number>()
  private readonly drained = new Map<string, Millis>()
  private readonly away = new Map<string, Millis>()
  /** Most nodes that were away at the same time. */
  most = 0
  /** When a node said that all understand more than some member did; undefined: never. */
  early: string | undefined

  constructor(cluster: MakeCluster, seed: number) {
    const programOf = (name: string): number => this.programs.get(name) ?? 1
    this.nodes = cluster(NAMES.length, seed, { link: FAR, programOf })
    this.clients = new Clients(this.nodes, seed)
    this.nodes.run(8000)
  }

  run(nextOrder: (seen: readonly Seen[]) => Order | undefined, seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      const seen = NAMES.map((name) => this.look(name))
      const least = Math.min(...NAMES.map((name) => this.programs.get(name) ?? 1))
      const wrong = seen.find(({ metrics }) => (metrics?.level ?? 1) > least)
      if (wrong !== undefined) this.early = wrong.name
      const order = nextOrder(seen)
      if (order !== undefined) this.obey(order)
      this.clients.write(
        NAMES.filter((name) => !this.drained.has(name)),
        1000,
        100,
      )
      for (const [name, since] of this.away) if (this.nodes.now >= since + AWAY) this.start(name)
    }
  }

  get levels(): string {
    return NAMES.map((name) => metricsOf(this.nodes, name)?.level ?? '-').join(' ')
  }

  private look(name: string): Seen {
    const [metrics, since] = [metricsOf(this.nodes, name), this.drained.get(name)]
    return {
      name,
      ...(metrics !== undefined && { metrics }),
      ...(since !== undefined && { drained: this.nodes.now - since }),
    }
  }

  private obey(order: Order): void {
    if ('drain' in order) return void this.drained.set(order.drain, this.nodes.now)
    this.nodes.fault({ kind: 'crash', nodes: [order.replace] })
    this.away.set(order.replace, this.nodes.now)
    // Its clients have noticed by themselves.
    this.drained.set(order.replace, this.nodes.now)
    this.most = Math.max(this.most, this.away.size)
  }

  private start(name: string): void {
    this.programs.set(name, 2)
    this.nodes.fault({ kind: 'start', nodes: [name] })
    this.away.delete(name)
    this.drained.delete(name)
  }
}

const measures: Check = {
  promise: 'each node says what it has answered, who leads, and that a member is down',
  question: 'Which part knows it, and does it tell it to the others of this node?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(NAMES.length, seed)
    const clients = new Clients(nodes, seed)
    nodes.run(8000)
    clients.write(NAMES, 2000)
    nodes.run(1000)
    const isAnswer = ({ by, event }: Cluster['told'][number], name: string): boolean =>
      by === name && (event.kind === 'acked' || event.kind === 'read')
    const wrong = NAMES.find(
      (name) =>
        metricsOf(nodes, name)?.answered !==
        nodes.told.filter((told) => isAnswer(told, name)).length,
    )
    if (wrong !== undefined) return { ok: false, saw: `${wrong} has counted something else` }
    const leaders = NAMES.filter((name) => metricsOf(nodes, name)?.leads === true).length
    const before = NAMES.filter((name) => metricsOf(nodes, name)?.isWhole === true).length
    nodes.fault({ kind: 'crash', nodes: ['n5'] })
    nodes.run(15_000)
    const after = NAMES.filter((name) => metricsOf(nodes, name)?.isWhole === false).length
    const saw = `${leaders} leads, ${before} of 5 saw nobody down, then ${after} of 4 somebody`
    return { ok: leaders === 1 && before === 5 && after === 4, saw }
  },
}

const replaced: Check = {
  promise: 'five nodes get a new program one by one, and every request is answered meanwhile',
  question: 'A node is stopped. Who was still waiting for its answer, and who else was away?',
  shipped: false,
  isSlow: true,
  run: ({ cluster, file }, seed): Verdict => {
    const { nextOrder } = file('running') as typeof solution
    const rollout = new Rollout(cluster, seed)
    const { nodes, clients } = rollout
    rollout.run(nextOrder, 62)
    // Until the last request is answered.
    nodes.run(3000)
    const leaders = nodes.told.filter(({ event }) => event.kind === 'leads').length - 1
    const isNew = NAMES.filter((name) => metricsOf(nodes, name)?.program === 2).length
    const found = clients.verdict(NAMES, 1)
    const saw = `${isNew} of 5 are new, at most ${rollout.most} away, ${leaders} new leaders; ${found.saw}`
    return { ok: found.ok && isNew === 5 && rollout.most === 1 && leaders <= 1, saw }
  },
}

const levels: Check = {
  promise: 'nobody says that all understand the new messages before all do, and then all say so',
  question: 'A node has said nothing yet. Is it new, or does it not know the question?',
  shipped: false,
  isSlow: true,
  run: ({ cluster }, seed) => {
    const rollout = new Rollout(cluster, seed)
    // This one is not the reader's: the order does not matter here.
    rollout.run((seen) => {
      const old = seen.find(({ metrics }) => metrics?.program === 1)
      return old !== undefined && seen.every(({ metrics }) => metrics !== undefined)
        ? { replace: old.name }
        : undefined
    }, 45)
    const saw =
      rollout.early === undefined
        ? `in the end they say ${rollout.levels}`
        : `${rollout.early} said so too early`
    return { ok: rollout.early === undefined && rollout.levels === '2 2 2 2 2', saw }
  },
}

const sick: Check = {
  promise: 'if the new program fails, one node has it and no second one gets it',
  question: 'Which number says that a node answers, but not well?',
  shipped: false,
  run: ({ file }) => {
    const { nextOrder } = file('running') as typeof solution
    const node = (name: string, program: number, failed: number): Seen => ({
      name,
      metrics: {
        program,
        level: 1,
        isWhole: true,
        moving: false,
        leads: false,
        answered: 900,
        failed,
      },
    })
    const old = NAMES.slice(1).map((name) => node(name, 1, 0))
    const after = (failed: number): Order | undefined => nextOrder([node('n1', 2, failed), ...old])
    const [well, ill] = [after(0), after(40)]
    const saw = `after 40 failures ${ill === undefined ? 'it waits' : JSON.stringify(ill)}`
    return {
      ok: well !== undefined && ill === undefined,
      saw: well === undefined ? 'it always waits' : saw,
    }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 33,
  title: 'Rolling upgrades',
  file: 'running',
  part: {
    name: 'running',
    line: 'running: new Running(start, rows)',
    make: ({ Running }, start, { rows }) => new Running(start, rows as Rows),
  },
  checks: [measures, replaced, levels, sick],
  planted: [
    {
      bug: 'failures of the new program stop nothing',
      breaks: 'if the new program fails',
      plant: (file) => ({
        ...file,
        nextOrder: (seen: readonly Seen[]) =>
          file.nextOrder(
            seen.map(({ metrics, ...each }) =>
              metrics === undefined ? each : { ...each, metrics: { ...metrics, failed: 0 } },
            ),
          ),
      }),
    },
    {
      bug: 'the next one is stopped while the last one is still away',
      breaks: 'five nodes get',
      plant: (file) => ({
        ...file,
        nextOrder: (seen: readonly Seen[]) =>
          file.nextOrder(seen.filter(({ metrics }) => metrics !== undefined)),
      }),
    },
    {
      bug: 'a node is stopped with requests under way',
      breaks: 'five nodes get',
      plant: (file) => ({
        ...file,
        nextOrder: (seen: readonly Seen[]) => {
          const order = file.nextOrder(seen)
          return order !== undefined && 'drain' in order ? { replace: order.drain } : order
        },
      }),
    },
    {
      bug: 'the leader comes first',
      breaks: 'five nodes get',
      plant: (file) => ({
        ...file,
        nextOrder: (seen: readonly Seen[]) =>
          file.nextOrder(
            seen.map(({ metrics, ...each }) =>
              metrics === undefined
                ? each
                : { ...each, metrics: { ...metrics, leads: !metrics.leads } },
            ),
          ),
      }),
    },
    {
      bug: 'whoever has said nothing is taken for new',
      breaks: 'nobody says',
      plant: (file) => ({
        ...file,
        Running: class extends file.Running {
          constructor(start: Start, rows: Rows) {
            super(start, rows)
            for (const { name } of rows.ring.members) this.speaks.set(name, start.program)
          }
        },
      }),
    },
  ],
})
