/** Checks that a node is deterministic by running it twice, which works for any language. */
import type { Subject } from './chapter.ts'
import { Crash } from './given/cluster.ts'
import { endPrograms } from './given/program.ts'
import type { Message } from './given/record.ts'
import { SEED } from './report.ts'

/**
 * @returns a message for the reader if the two runs differ
 * @throws {Crash} if an external program crashes
 */
export function unseeded({ cluster }: Subject): string | undefined {
  const once = (): readonly Message[] => {
    // Some languages randomize the iteration order of hash maps per process.
    endPrograms()
    const nodes = cluster(6, SEED, { link: { loss: 0.1 } })
    for (const name of nodes.names) nodes.ask(name, 'facts', 'publish', 'zone', name)
    // Several requests at one coordinator, because it must retry them in a fixed order.
    for (const key of 'abcdefgh') nodes.ask('n1', 'rows', 'write', key, key, 'tea')
    nodes.fault({ kind: 'crash', nodes: ['n5', 'n6'] })
    nodes.run(15_000)
    return nodes.messages
  }
  let runs: (readonly Message[])[]
  try {
    runs = [once(), once()]
  } catch (thrown) {
    if (thrown instanceof Crash) throw thrown
    // The checks hit the same error, and report it in more detail.
    return undefined
  }
  const [one = [], other = []] = runs.sort((a, b) => b.length - a.length)
  const place = one.findIndex((message, i) => formatMessage(message) !== formatMessage(other[i]))
  const a = one[place]
  const b = other[place] ?? a
  if (a === undefined || b === undefined) return undefined
  const [part] = (a.at <= b.at ? a : b).text.split(' ')
  return `Two runs with one seed differ, first in a message of the module \`${part}\`. Use only seeded randomness and \`now\`, avoid global state, and sort the keys of a hash map before iterating.`
}

function formatMessage(message: Message | undefined): string {
  return message === undefined ? '' : `${message.at} ${message.from} ${message.to} ${message.text}`
}
