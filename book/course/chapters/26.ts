/** The rows move too: whoever is to keep rows fetches them from those that had them. */
import type * as solution from '../solution/copying.js'
import type { Rows } from '../solution/rows.js'
import { chapterOf, type Check } from '../chapter.js'
import { Clients, wish } from '../clients.js'

const olds = ['n1', 'n2', 'n3']
const news = ['n4', 'n5', 'n6']

const switchedOff: Check = {
  promise: 'the ring moves to other nodes, and then the old ones may be switched off',
  question: 'A row counted when two of three had it. From how many must a new copy fetch?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(6, seed, { link: { loss: 0.1 } })
    const clients = new Clients(nodes, seed)
    clients.change('n1', olds)
    nodes.run(8000)
    clients.write(olds, 2000, 10)
    nodes.run(3000)
    clients.change('n1', news)
    nodes.run(10_000)
    nodes.fault({ kind: 'crash', nodes: olds })
    return clients.verdict(news, 0.8)
  },
}

const onlyItsOwn: Check = {
  promise: 'one of eight joins, and no other node fetches its rows again',
  question: 'Which rows does this node keep now that it did not keep before?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(8, seed)
    wish(nodes, 'n8', 'leave')
    nodes.run(8000)
    const clients = new Clients(nodes, seed)
    clients.write(nodes.names, 2000, 10)
    nodes.run(1000)
    const from = nodes.now
    wish(nodes, 'n8', 'join')
    nodes.run(8000)
    const sent = { it: 0, others: 0 }
    for (const { at, to, text } of nodes.messages)
      if (at >= from && text.startsWith('copying '))
        sent[to === 'n8' ? 'it' : 'others'] += Math.max(0, text.length - 60)
    const saw = `${(sent.it / 1000).toFixed(0)} kB to it, ${(sent.others / 1000).toFixed(0)} kB to the others`
    return { ok: sent.it > 1000 && sent.others < sent.it / 10, saw, at: nodes.now, node: 'n8' }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 26,
  title: 'Streaming data to new replicas',
  file: 'copying',
  part: {
    name: 'copying',
    line: 'copying: new Copying(start, rows)',
    make: ({ Copying }, start, { rows }) => new Copying(start, rows as Rows),
  },
  checks: [switchedOff, onlyItsOwn],
  planted: [
    {
      bug: 'a copy ends with the first fifty rows',
      breaks: 'the ring moves',
      plant: ({ Copying }) => ({
        Copying: class extends Copying {
          protected override isLast(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'one of the old copies is asked, and no other',
      breaks: 'the ring moves',
      plant: ({ Copying }) => ({
        Copying: class extends Copying {
          protected override isEnough(): boolean {
            return true
          }
        },
      }),
    },
    {
      bug: 'each node fetches all that it is to keep, also what it has',
      breaks: 'one of eight joins',
      plant: ({ Copying }) => ({
        Copying: class extends Copying {
          protected override isNewTo(member: string, key: string): boolean {
            return this.rows.keepersOf(key).new.includes(member)
          }
        },
      }),
    },
  ],
})
