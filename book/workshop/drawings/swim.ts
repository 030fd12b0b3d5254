/** The drawings of chapter 18. */
import { renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import {
  arrow,
  BLUE,
  box,
  GREEN,
  label,
  node,
  ORANGE,
  type Point,
} from '../../course/figures/shapes.ts'

export function drawIndirectProbe(): string {
  const requester: Point = [30, 36]
  const target: Point = [370, 36]
  const paths = ['n2', 'n4', 'n5'].flatMap((name, i) => {
    const relay: Point = [200, 84 + i * 46]
    return [
      node(relay, name),
      arrow(requester, relay, { gap: 20 }),
      arrow(relay, target, { gap: 26 }),
    ]
  })
  return renderSvgFrame(
    'The ping from n1 to n3 is lost, so n1 asks three others to ping n3',
    400,
    226,
    [
      node(requester, 'n1', BLUE),
      node(target, 'n3', GREEN),
      arrow(requester, [260, 36], { series: ORANGE, gap: 20, isLost: true }),
      label([150, 18], '1. ping, lost'),
      ...paths,
      label([76, 126], '2. relay'),
      label([324, 126], '3. ping'),
      label([200, 212], '4. each ack returns the way its ping came'),
    ],
  )
}

export function drawIncarnations(): string {
  const states = [
    ['alive', GREEN],
    ['suspect', BLUE],
    ['dead', ORANGE],
  ] as const
  const rows = [0, 1].flatMap((incarnation) => {
    const y = 58 + incarnation * 96
    return [
      ...states.map(([state, series], i) =>
        box([48 + i * 152, y], [90, 30], `${3 * incarnation + i}: ${state}`, series),
      ),
      arrow([96, y], [152, y]),
      arrow([248, y], [304, y], { series: ORANGE }),
    ]
  })
  return renderSvgFrame(
    'Others move a member from alive to suspect to dead. Only the member starts a new incarnation',
    400,
    200,
    [
      ...rows,
      label([200, 10], 'incarnation 0', { 'font-weight': 'bold' }),
      label([200, 186], 'incarnation 1', { 'font-weight': 'bold' }),
      label([124, 31], 'a probe fails'),
      label([276, 31], '5 s pass'),
      arrow([180, 76], [48, 135], { series: GREEN }),
      arrow([330, 76], [84, 135], { series: GREEN }),
      label([300, 116], 'the member refutes'),
    ],
  )
}
