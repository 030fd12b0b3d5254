/** The drawings of chapter 25: the replicas that a write and a later read have reached. */
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { BLUE, box, label, node, ORANGE } from '../../course/figures/shapes.ts'

/** Adjacent replicas, by their numbers. */
interface ReplicaSet {
  readonly first: number
  readonly last: number
  readonly caption: string
}

function renderSets(title: string, count: number, write: ReplicaSet, read: ReplicaSet): string {
  const spacing = 390 / count
  const x = (replica: number): number => 5 + (replica - 0.5) * spacing
  const enclose = ({ first, last, caption }: ReplicaSet, side: -1 | 1, series: number): string => {
    const middle = x((first + last) / 2)
    const width = (last - first + 1) * spacing - 6
    return (
      box([middle, 66 + side * 14], [width, 96], '', series) +
      label([middle, 66 + side * 48], caption)
    )
  }
  const replicas = Array.from({ length: count }, (_, i) => i + 1).flatMap((replica) => [
    node([x(replica), 55], `n${replica}`),
    label([x(replica), 84], replica >= write.first && replica <= write.last ? 'fresh' : 'stale'),
  ])
  return renderSvgFrame(title, 400, 132, [
    enclose(write, -1, BLUE),
    enclose(read, 1, ORANGE),
    ...replicas,
  ])
}

export function drawMissedWrite(): string {
  return renderSets(
    'A write to n1 and a read from n3 share no replica',
    3,
    { first: 1, last: 1, caption: 'write' },
    { first: 3, last: 3, caption: 'read' },
  )
}

export function drawOverlap(): string {
  return renderSets(
    'A write to n1 and n2 and a read from n2 and n3 overlap in n2',
    3,
    { first: 1, last: 2, caption: 'write, W = 2' },
    { first: 2, last: 3, caption: 'read, R = 2' },
  )
}

export function drawTwoEpochs(): string {
  return renderSets(
    'A write under the old ring and a read under the new ring share no replica',
    6,
    { first: 1, last: 3, caption: 'n7 writes at epoch 1' },
    { first: 4, last: 6, caption: 'others read at epoch 2' },
  )
}
