/** Two of three: a write counts when a majority of its copies has it, and none acts by an older ring. */
import type * as solution from '../solution/rows.js'
import { chapterOf, type Check } from '../chapter.js'
import { Clients } from '../clients.js'
import type { Row } from '../given/row.js'

const oneDies: Check = {
  promise: 'a write is acknowledged, one node dies, and the row is found',
  question: 'How many of the three copies have a row when the client hears that it is written?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed, { link: { loss: 0.2 } })
    const clients = new Clients(nodes, seed)
    clients.write(nodes.names, 2000, 10)
    nodes.fault({ kind: 'crash', nodes: ['n2'] })
    return clients.verdict(
      nodes.names.filter((name) => name !== 'n2'),
      0.8,
    )
  },
}

const newest: Check = {
  promise: 'a row is written again, and every read finds the last value',
  question: 'Two copies answer, each with another version. Which one does the client get?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(5, seed, { link: { loss: 0.2 } })
    for (let round = 1; round <= 20; round++)
      for (const key of ['a', 'b', 'c']) {
        nodes.ask('n1', 'rows', 'write', `${key}${round}`, key, `${round} of 20`)
        nodes.run(300)
      }
    const heard = nodes.told.length
    for (const by of nodes.names)
      for (const key of ['a', 'b', 'c']) nodes.ask(by, 'rows', 'read', `${by}-${key}`, key)
    nodes.run(4000)
    const found = nodes.told
      .slice(heard)
      .flatMap(({ event }) => (event.kind === 'read' ? [event.value] : []))
    const right = found.filter((value) => value === '20 of 20').length
    return { ok: right === 15, saw: `${right} of 15 reads do` }
  },
}

const disks: Check = {
  promise: 'one disk of three hangs, and a write counts; two hang, and it fails',
  question: 'When may a copy answer? And what does the node that asked tell after 3 s?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed)
    const told = ['n3', 'n2'].map((name) => {
      const heard = nodes.told.length
      nodes.fault({ kind: 'disk', nodes: [name], storing: 'hangs', span: 8000 })
      nodes.ask('n1', 'rows', 'write', `w-${name}`, `k-${name}`, 'tea')
      nodes.run(4000)
      const words = nodes.told.slice(heard).flatMap(({ event }) => {
        if (event.kind === 'acked' || event.kind === 'failed') return [event.kind]
        if (event.kind !== 'missed') return []
        return [`missed by ${nodes.names.find((each) => nodes.addressOf(each) === event.copy)}`]
      })
      // Of a write that failed, `missed` may be told too: a copy may have it all the same.
      return (words[0] === 'failed' ? words[0] : words.join(' and ')) || 'nothing'
    })
    const saw = told.join(', then ')
    return { ok: saw === 'acked and missed by n3, then failed', saw, node: 'n1' }
  },
}

const olds = ['n1', 'n2', 'n3']
const news = ['n4', 'n5', 'n6']

const late: Check = {
  promise: 'a write that arrives when the ring has moved is refused, or kept',
  question:
    'It comes to the copies of last time. How do these know that nobody reads them any more?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(7, seed)
    const clients = new Clients(nodes, seed)
    clients.change('n1', olds)
    nodes.run(8000)
    nodes.fault({ kind: 'lag', from: ['n7'], to: olds, by: 2400, span: 500 })
    clients.write(['n7'], 400)
    // It hears the answers before it hears of the ring.
    nodes.fault({ kind: 'stall', nodes: ['n7'], span: 2500 })
    clients.change('n1', news)
    nodes.run(4000)
    clients.write(['n7'], 2000)
    return clients.verdict(news, 0.8)
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 25,
  title: 'Quorum reads and writes',
  file: 'rows',
  part: {
    name: 'rows',
    above: 'const rows = new Rows(start)',
    line: 'rows',
    make: ({ Rows }, start) => new Rows(start),
  },
  checks: [oneDies, newest, disks, late],
  planted: [
    {
      bug: 'a write counts when one copy has it',
      breaks: 'a write is acknowledged',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override isEnough(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'a copy takes requests of an older epoch',
      breaks: 'a write that arrives',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          protected override isFenced(): boolean {
            return false
          }
        },
      }),
    },
    {
      bug: 'a copy answers before its disk has the row',
      breaks: 'one disk of three',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          override keep(row: Row, then?: () => void): void {
            super.keep(row)
            then?.()
          }
        },
      }),
    },
    {
      bug: 'the first answer is believed, not the newest',
      breaks: 'a row is written again',
      plant: ({ Rows }) => ({
        Rows: class extends Rows {
          protected override newestOf(answers: readonly Row[]): Row {
            return answers[0] ?? super.newestOf(answers)
          }
        },
      }),
    },
  ],
})
