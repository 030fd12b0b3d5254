/** No row is lost: the ring moves in stages, clients write meanwhile, and read all that was acknowledged. */
import type * as solution from '../solution/moving.js'
import type { Ring } from '../given/agreed.js'
import type { Ballot } from '../solution/ballot.js'
import type { Joining } from '../solution/joining.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import { Clients, wish } from '../clients.js'
import type { Cluster } from '../given/cluster.js'
import { namesIn, stageIn } from '../given/ring.js'

/** The ring of the highest epoch that anybody has told. */
function newest({ told }: Cluster): string {
  const rings = told.flatMap(({ event }) => (event.kind === 'ring' ? [event] : []))
  return rings.sort((a, b) => b.epoch - a.epoch)[0]?.members ?? ''
}

/** Where a move has not ended, a verdict that fails says so: its rows seem lost, and are only not read. */
function withStage(nodes: Cluster, verdict: Verdict): Verdict {
  const stage = stageIn(newest(nodes))
  if (verdict.ok || stage === undefined) return verdict
  return { ...verdict, saw: `the move still waits in stage ${stage}; ${verdict.saw}` }
}

const throughChanges: Check = {
  promise: 'through a join, a death and a cancelled join no acknowledged row is lost',
  question:
    'A row is written while its range moves. Which copies must have it before the client hears so?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(7, seed, { link: { loss: 0.01 } })
    const clients = new Clients(nodes, seed)
    const ask = (name: string, what: string): void => wish(nodes, name, what)
    const five = ['n1', 'n2', 'n3', 'n4', 'n5']
    ask('n6', 'leave')
    ask('n7', 'leave')
    nodes.run(8000)
    ask('n6', 'join')
    clients.write(five, 5000)
    nodes.fault({ kind: 'crash', nodes: ['n2'] })
    const living = ['n1', 'n3', 'n4', 'n5', 'n6']
    wish(nodes, 'n3', 'leave', nodes.addressOf('n2'))
    clients.write(living, 5000)
    ask('n7', 'join')
    clients.write(living, 600)
    nodes.fault({ kind: 'crash', nodes: ['n7'] })
    wish(nodes, 'n3', 'leave', nodes.addressOf('n7'))
    clients.write(living, 5000)
    return withStage(nodes, clients.verdict(living, 0.8))
  },
}

/** Far apart, so that copying takes its time. */
const FAR = { delay: { kind: 'uniform', from: 40, to: 80 } } as const
const olds = ['n1', 'n2', 'n3']
const news = ['n4', 'n5', 'n6']

const whileWritten: Check = {
  promise: 'all rows move to other nodes while clients write, and the old ones may be switched off',
  question: 'When does a new copy hold all that was written before it was one?',
  shipped: false,
  isSlow: true,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed, { link: FAR })
    const clients = new Clients(nodes, seed)
    clients.change('n1', olds)
    nodes.run(8000)
    clients.write(olds, 3000, 10)
    clients.change('n1', news)
    clients.write(olds, 6000)
    nodes.fault({ kind: 'crash', nodes: olds })
    return withStage(nodes, clients.verdict(news, 0.8))
  },
}

const waits: Check = {
  promise: 'while the newcomers hear only one old copy the move waits, and then it ends',
  question: 'They cannot have copied all rows. Who has said that they are done?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', olds)
    nodes.run(6000)
    nodes.fault({ kind: 'cut', from: ['n2', 'n3'], to: ['n4', 'n5'], span: 8000 })
    clients.change('n1', ['n1', 'n4', 'n5'])
    nodes.run(2000)
    // Left to gossip, they may ask for the ring where no answer comes from.
    for (const name of ['n4', 'n5']) nodes.ask('n1', 'ballot', 'show', nodes.addressOf(name))
    const saw = [6000, 6000]
      .map((span) => {
        nodes.run(span)
        const stage = stageIn(newest(nodes))
        return stage === undefined ? 'settled' : `stage ${stage}`
      })
      .join(', then ')
    return { ok: saw === 'stage 1, then settled', saw, node: 'n4' }
  },
}

const turnsBack: Check = {
  promise: 'a move waits for two dead newcomers, begins anew without them, and ends',
  question: 'In which stage may a move begin anew, and who has the rows then?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', olds)
    nodes.run(6000)
    clients.write(olds, 400)
    nodes.fault({ kind: 'crash', nodes: ['n4', 'n5'] })
    clients.change('n1', nodes.names)
    nodes.run(2000)
    if (stageIn(newest(nodes)) !== 1) return { ok: false, saw: 'no move waits in stage 1' }
    clients.change('n1', olds)
    nodes.run(4000)
    const { ok, saw } = clients.verdict(olds, 0.8)
    const ring = newest(nodes)
    const { length } = namesIn(ring)
    const isBack = stageIn(ring) === undefined && length === olds.length
    return withStage(nodes, { ok: ok && isBack, saw: `${length} members, ${saw}`, node: 'n1' })
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 27,
  title: 'Rebalancing under live traffic',
  file: 'moving',
  part: {
    name: 'moving',
    above: 'const moving = new Moving(start, ballot)',
    line: 'moving',
    make: ({ Moving }, start, { ballot }) => new Moving(start, ballot as Ballot),
    heldBy: {
      name: 'joining',
      was: 'new Joining(start, ballot)',
      is: 'new Joining(start, moving)',
      make: (file, start, { moving }) =>
        new (file as { Joining: typeof Joining }).Joining(start, moving as solution.Moving),
    },
  },
  checks: [throughChanges, whileWritten, waits, turnsBack],
  planted: [
    {
      bug: 'the ring changes in one step',
      breaks: 'all rows move',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          override propose(next: Ring, now: number): void {
            this.ballot.propose(next, now)
          }
        },
      }),
    },
    {
      bug: 'a move that begins anew looks for the rows where the last one was to bring them',
      breaks: 'a move waits for two',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          override propose(next: Ring, now: number): void {
            const first = file.toward(this.ring, next)
            if (first !== undefined) this.ballot.propose({ ...first, old: this.ring.members }, now)
          }
        },
      }),
    },
    {
      bug: 'the next stage begins before the rows are copied',
      breaks: 'while the newcomers',
      plant: (file) => ({
        ...file,
        Moving: class extends file.Moving {
          protected override hasDone(): boolean {
            return true
          }
        },
      }),
    },
  ],
})
