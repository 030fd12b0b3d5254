/** The drawings of chapter 21, on a ring of 1,000 positions. */
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { arc, arrow, centredAt, GREEN, label, node, onCircle } from '../../course/figures/shapes.ts'

type Entry = readonly [token: number, node: number]

const POSITIONS = 1000
const RADIUS = 92
const ENTRIES: readonly Entry[] = [
  [100, 1],
  [250, 2],
  [400, 1],
  [700, 3],
]

/** Draws each token, and in the same colour the range that ends at it. */
function renderRing(title: string, entries: readonly Entry[], inside: readonly string[]): string {
  const ranges = entries.flatMap(([token, owner], i) => {
    const end = token / POSITIONS
    const start = (entries.at(i - 1)?.[0] ?? 0) / POSITIONS - (i === 0 ? 1 : 0)
    const [x, y] = onCircle(end, RADIUS + 25)
    return [
      arc(start + 0.006, end, RADIUS, owner - 1),
      node([x, y], `n${owner}`, owner - 1),
      label([x + (x > 0 ? 36 : -36), y], String(token)),
    ]
  })
  const zero = label([0, -RADIUS - 19], '0')
  return renderSvgFrame(title, 400, 260, [centredAt([200, 122], [...ranges, zero, ...inside])])
}

export function drawTokenCircle(): string {
  return renderRing(
    'A circle with the tokens 100 of n1, 250 of n2, 400 of n1 and 700 of n3',
    ENTRIES,
    [
      arrow(onCircle(0.8, 150), onCircle(0.8, RADIUS + 10)),
      label([-152, -62], 'key at 800'),
      label([0, -18], 'a key goes'),
      label([0, 0], 'clockwise to the'),
      label([0, 18], 'next token'),
    ],
  )
}

export function drawTokenJoin(): string {
  return renderRing(
    'n4 joins with the token 500, and takes a part of one range',
    ENTRIES.toSpliced(3, 0, [500, 4]),
    [
      label([0, -9], 'only 401 to 500'),
      label([0, 9], 'change their owner'),
      arrow(onCircle(0.45, 28), onCircle(0.45, RADIUS - 12), { series: 3 }),
    ],
  )
}

export function drawRackWalk(): string {
  const walk = [
    { name: 'n1', rack: 'a' },
    { name: 'n3', rack: 'b' },
    { name: 'n1', rack: 'a', repeats: 'node' },
    { name: 'n4', rack: 'b', repeats: 'rack' },
    { name: 'n5', rack: 'c' },
  ]
  const steps = walk.flatMap(({ name, rack, repeats }, i) => {
    const x = 76 + i * 73
    const isTaken = repeats === undefined
    return [
      arrow([Math.max(14, x - 73), 44], [x, 44], { gap: 20 }),
      label([x, 12], `rack ${rack}`),
      node([x, 44], name, isTaken ? GREEN : undefined),
      ...(isTaken ? ['replica'] : ['same', repeats]).map((word, line) =>
        label([x, 76 + line * 17], word),
      ),
    ]
  })
  return renderSvgFrame(
    'The walk from a key skips a node or a rack that already has a replica',
    400,
    106,
    [label([16, 44], 'key'), ...steps],
  )
}
