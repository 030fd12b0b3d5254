/** Checks for chapter 33: a rolling upgrade under load, with feature levels and a canary. */
import type { Millis } from '../../../src/base/machine.ts'
import { chapterOf, type Check, type Verdict } from '../chapter.ts'
import { Clients } from '../clients.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import type { Metrics, UpgradeAction, ObservedNode } from '../given/metrics.ts'
import type { Start } from '../given/node.ts'
import type { Rows } from '../solution/rows.ts'
import type * as solution from '../solution/upgrade.ts'

const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5']
/** Slow enough that requests are in flight when a node stops. */
const SLOW_LINK = { delay: { kind: 'uniform', from: 40, to: 80 } } as const
/** The time between the stop of the old process and the start of the new one. */
const RESTART_MS: Millis = 6000

function readMetrics(nodes: Cluster, name: string): Metrics | undefined {
  const from = nodes.told.length
  nodes.ask(name, 'monitor', 'metrics')
  const [answer] = nodes.told
    .slice(from)
    .flatMap(({ by, event }) => (by === name && event.kind === 'answer' ? [event.text] : []))
  return answer === undefined ? undefined : (JSON.parse(answer) as Metrics)
}

/** Runs a controller once a second, and performs its actions while clients write. */
export class Rollout {
  readonly nodes: Cluster
  readonly clients: Clients
  private readonly programs = new Map<string, number>()
  private readonly drained = new Map<string, Millis>()
  private readonly downSince = new Map<string, Millis>()
  /** The highest number of nodes that were down at once. */
  maxDown = 0
  /** A node that reported a feature level which some member did not support, if any. */
  prematureNode: string | undefined

  constructor(cluster: MakeCluster, seed: number) {
    const programOf = (name: string): number => this.programs.get(name) ?? 1
    this.nodes = cluster(NAMES.length, seed, { link: SLOW_LINK, programOf })
    this.clients = new Clients(this.nodes, seed)
    this.nodes.run(8000)
  }

  run(
    nextAction: (seen: readonly ObservedNode[]) => UpgradeAction | undefined,
    seconds: number,
  ): void {
    for (let second = 0; second < seconds; second++) {
      const seen = NAMES.map((name) => this.observe(name))
      const least = Math.min(...NAMES.map((name) => this.programs.get(name) ?? 1))
      const wrong = seen.find(({ metrics }) => (metrics?.level ?? 1) > least)
      if (wrong !== undefined) this.prematureNode = wrong.name
      const order = nextAction(seen)
      if (order !== undefined) this.perform(order)
      this.clients.write(
        NAMES.filter((name) => !this.drained.has(name)),
        1000,
        100,
      )
      for (const [name, since] of this.downSince)
        if (this.nodes.now >= since + RESTART_MS) this.start(name)
    }
  }

  get levels(): string {
    return NAMES.map((name) => readMetrics(this.nodes, name)?.level ?? '-').join(' ')
  }

  private observe(name: string): ObservedNode {
    const metrics = readMetrics(this.nodes, name)
    const since = this.drained.get(name)
    return {
      name,
      ...(metrics !== undefined && { metrics }),
      ...(since !== undefined && { drained: this.nodes.now - since }),
    }
  }

  private perform(order: UpgradeAction): void {
    if ('drain' in order) return void this.drained.set(order.drain, this.nodes.now)
    this.nodes.fault({ kind: 'crash', nodes: [order.replace] })
    this.downSince.set(order.replace, this.nodes.now)
    // Clients stop using a node that is down.
    this.drained.set(order.replace, this.nodes.now)
    this.maxDown = Math.max(this.maxDown, this.downSince.size)
  }

  private start(name: string): void {
    this.programs.set(name, 2)
    this.nodes.fault({ kind: 'start', nodes: [name] })
    this.downSince.delete(name)
    this.drained.delete(name)
  }
}

const reportsMetrics: Check = {
  promise: 'the metrics report completed requests, leadership and down members',
  question: 'Which event of another module carries each of these?',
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
        readMetrics(nodes, name)?.answered !==
        nodes.told.filter((told) => isAnswer(told, name)).length,
    )
    if (wrong !== undefined) return { ok: false, saw: `${wrong} reports a wrong request count` }
    const leaders = NAMES.filter((name) => readMetrics(nodes, name)?.leads === true).length
    const before = NAMES.filter((name) => readMetrics(nodes, name)?.isWhole === true).length
    nodes.fault({ kind: 'crash', nodes: ['n5'] })
    nodes.run(15_000)
    const after = NAMES.filter((name) => readMetrics(nodes, name)?.isWhole === false).length
    const saw = `${leaders} leader, ${before} of 5 saw all members up, then ${after} of 4 saw the crash`
    return { ok: leaders === 1 && before === 5 && after === 4, saw }
  },
}

const upgradesUnderLoad: Check = {
  promise: 'five nodes are upgraded one at a time, with one failover and no failed write',
  question: 'A node is stopped. Did it have requests in flight, and was another node still down?',
  shipped: false,
  run: ({ cluster, file }, seed): Verdict => {
    const { nextAction } = file('upgrade') as typeof solution
    const rollout = new Rollout(cluster, seed)
    const { nodes, clients } = rollout
    rollout.run(nextAction, 62)
    // Let the last requests complete.
    nodes.run(3000)
    const leaders = nodes.told.filter(({ event }) => event.kind === 'leads').length - 1
    const isNew = NAMES.filter((name) => readMetrics(nodes, name)?.program === 2).length
    const found = clients.verdict(NAMES, 1)
    const saw = `${isNew} of 5 upgraded, at most ${rollout.maxDown} down, failovers: ${leaders}; ${found.saw}`
    return { ok: found.ok && isNew === 5 && rollout.maxDown === 1 && leaders <= 1, saw }
  },
}

const raisesLevelSafely: Check = {
  promise: 'the feature level rises only when every member supports it',
  question: 'A member advertises no version. Which version must you assume?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const rollout = new Rollout(cluster, seed)
    // A minimal controller, so that this check does not depend on the reader's.
    rollout.run((seen) => {
      const old = seen.find(({ metrics }) => metrics?.program === 1)
      return old !== undefined && seen.every(({ metrics }) => metrics !== undefined)
        ? { replace: old.name }
        : undefined
    }, 45)
    const saw =
      rollout.prematureNode === undefined
        ? `the final levels are ${rollout.levels}`
        : `${rollout.prematureNode} raised it too early`
    return { ok: rollout.prematureNode === undefined && rollout.levels === '2 2 2 2 2', saw }
  },
}

const haltsOnFailures: Check = {
  promise: 'the upgrade halts if requests fail on the canary',
  question: 'Which metric shows that a node responds but does not work?',
  shipped: false,
  run: ({ file }) => {
    const { nextAction } = file('upgrade') as typeof solution
    const node = (name: string, program: number, failed: number): ObservedNode => ({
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
    const after = (failed: number): UpgradeAction | undefined =>
      nextAction([node('n1', 2, failed), ...old])
    const healthy = after(0)
    const failing = after(40)
    const saw = `after 40 failures ${failing === undefined ? 'it waits' : JSON.stringify(failing)}`
    return {
      ok: healthy !== undefined && failing === undefined,
      saw: healthy === undefined ? 'it always waits' : saw,
    }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 33,
  title: 'Rolling upgrades',
  file: 'upgrade',
  part: {
    name: 'monitor',
    line: 'monitor: new Monitor(start, rows)',
    make: ({ Monitor }, start, { rows }) => new Monitor(start, rows as Rows),
  },
  checks: [reportsMetrics, upgradesUnderLoad, raisesLevelSafely, haltsOnFailures],
  omission: {
    idea: 'each step of an upgrade waits for the cluster to be healthy',
    section: 'The steps of a rolling upgrade',
    bug: 'each node is replaced as soon as the previous one responds',
    breaks: 'five nodes are upgraded',
    plant: (file) => ({
      ...file,
      nextAction: (seen: readonly ObservedNode[]): UpgradeAction | undefined => {
        const next = seen.find(({ metrics }) => metrics?.program !== 2)
        return next?.metrics && { replace: next.name }
      },
    }),
  },
  planted: [
    {
      bug: 'failures on the canary are ignored',
      violates: 'Halt on failure',
      breaks: 'the upgrade halts',
      plant: (file) => ({
        ...file,
        nextAction: (seen: readonly ObservedNode[]) =>
          file.nextAction(
            seen.map(({ metrics, ...each }) =>
              metrics === undefined ? each : { ...each, metrics: { ...metrics, failed: 0 } },
            ),
          ),
      }),
    },
    {
      bug: 'a node is stopped while the previous one is still down',
      violates: 'One at a time',
      breaks: 'five nodes are upgraded',
      plant: (file) => ({
        ...file,
        nextAction: (seen: readonly ObservedNode[]) =>
          file.nextAction(seen.filter(({ metrics }) => metrics !== undefined)),
      }),
    },
    {
      bug: 'a node is stopped with requests in flight',
      violates: 'One at a time',
      breaks: 'five nodes are upgraded',
      plant: (file) => ({
        ...file,
        nextAction: (seen: readonly ObservedNode[]) => {
          const order = file.nextAction(seen)
          return order !== undefined && 'drain' in order ? { replace: order.drain } : order
        },
      }),
    },
    {
      bug: 'the leader is upgraded first',
      breaks: 'five nodes are upgraded',
      plant: (file) => ({
        ...file,
        nextAction: (seen: readonly ObservedNode[]) =>
          file.nextAction(
            seen.map(({ metrics, ...each }) =>
              metrics === undefined
                ? each
                : { ...each, metrics: { ...metrics, leads: !metrics.leads } },
            ),
          ),
      }),
    },
    {
      bug: 'a member that advertises no version counts as upgraded',
      violates: 'Compatibility',
      breaks: 'the feature level',
      plant: (file) => ({
        ...file,
        Monitor: class extends file.Monitor {
          constructor(start: Start, rows: Rows) {
            super(start, rows)
            for (const { name } of rows.ring.members) this.versions.set(name, start.program)
          }
        },
      }),
    },
  ],
})
