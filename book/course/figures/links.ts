/** The figures of chapter 34: what each link of a faulty cluster has delivered. */
import { observeFault } from '../chapters/34.ts'
import type { MakeCluster } from '../given/cluster.ts'
import { lanes } from './draw.ts'
import { BLUE, ORANGE, PURPLE } from './shapes.ts'

const SYMPTOMS = {
  'inbound-blocked': 'nothing reaches n3',
  partition: 'n3 and n5 reach only each other',
  'packet-loss': 'the links to and from n3 lose about half',
}

export function drawLinks(
  cluster: MakeCluster,
  seed: number,
  cause: keyof typeof SYMPTOMS,
): string {
  const reports = observeFault(cluster, seed, cause)
  return lanes({
    title: `Messages received and sent on each link between six nodes: ${SYMPTOMS[cause]}`,
    states: ['received/sent', 'dead link', 'lossy link'],
    series: [BLUE, ORANGE, PURPLE],
    lanes: reports.map((from) => [
      from.name,
      reports.map((to, at) => {
        const sent = from.sent.get(to.name) ?? 0
        const received = to.received.get(from.name) ?? 0
        const state = from === to ? undefined : classifyLink(sent, received)
        return { at, state, label: `${received}/${sent}` }
      }),
    ]),
    to: reports.length,
    axis: reports.map(({ name }) => `to ${name}`),
  })
}

function classifyLink(sent: number, received: number): string {
  if (received < 0.1 * sent) return 'dead link'
  return received < 0.7 * sent ? 'lossy link' : 'received/sent'
}
