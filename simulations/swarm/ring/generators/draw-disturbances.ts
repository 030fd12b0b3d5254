/**
 * Draws node and link faults for ring-change scenarios. Most affect only one or two nodes, because
 * a quorum protocol reveals its bugs when the remaining nodes keep making progress.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { Disturbance } from '../../../engine/disturbance.ts'

type NodeFault = 'stall' | 'slow' | 'clock jump' | 'slow disk'
type LinkFault = 'partition' | 'cut' | 'lag' | 'duplicate' | 'lossy'

/** @param names the nodes to draw from */
export function drawDisturbance(
  random: Random,
  names: readonly string[],
  kind: NodeFault | LinkFault,
  span: Millis,
): Disturbance {
  switch (kind) {
    case 'stall':
      return { kind, nodes: random.sample(names, random.pick([1, 1, 2])), span }
    case 'slow':
      return { kind, nodes: random.sample(names, 2), perInput: random.pick([1, 10]), span }
    case 'clock jump': {
      const jump = random.pick([-600_000, -3000, 500, 20_000])
      return { kind, nodes: random.sample(names, 1), jump }
    }
    case 'slow disk':
      return {
        kind,
        nodes: random.sample(names, random.pick([1, 1, 2, 9])),
        maxLatency: random.pick([50, 400, 1500]),
        span,
      }
    default:
      return drawLinkFault(random, names, kind, span)
  }
}

/** Makes one node slow for the whole run: its disk, or its links in one direction. */
export function drawPersistentSlowdown(
  random: Random,
  names: readonly string[],
  span: Millis,
): Disturbance {
  const [slow = '', ...others] = random.sample(names, names.length)
  const maxLatency = random.pick([500, 1500])
  const by = random.pick([500, 1500])
  const some = random.sample(others, random.pick([1, others.length]))
  return random.pick<Disturbance>([
    { kind: 'slow disk', nodes: [slow], maxLatency, span },
    { kind: 'slow disk', nodes: [slow], maxLatency, span },
    { kind: 'lag', from: some, to: [slow], by, span },
    { kind: 'lag', from: [slow], to: some, by, span },
  ])
}

function drawLinkFault(
  random: Random,
  names: readonly string[],
  kind: LinkFault,
  span: Millis,
): Disturbance {
  switch (kind) {
    case 'partition': {
      const order = random.sample(names, names.length)
      const splitIndex = 1 + random.int(names.length - 1)
      return { kind, sides: [order.slice(0, splitIndex), order.slice(splitIndex)], span }
    }
    case 'cut':
      return {
        kind,
        from: random.sample(names, 2),
        to: random.sample(names, random.pick([1, 3])),
        span,
      }
    case 'lag': {
      const one = random.sample(names, 1)
      const others = random.sample(names, random.pick([1, 2, names.length]))
      const [from, to] = random.int(2) === 0 ? [one, others] : [others, one]
      return { kind, from, to, by: random.pick([30, 400, 1500, 2500]), span }
    }
    case 'duplicate':
      return {
        kind,
        nodes: random.sample(names, random.pick([1, 3, 9])),
        share: random.pick([0.1, 0.5]),
        late: random.pick([20, 1000, 6000]),
        span,
      }
    case 'lossy': {
      const share = random.pick([0.2, 0.6])
      return {
        kind,
        nodes: random.sample(names, random.pick([1, 3])),
        way: random.pick(['in', 'out', 'both']),
        share,
        span,
      }
    }
  }
}
