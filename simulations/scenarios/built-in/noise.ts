/**
 * Noise: a sixth of the nodes pause now and then, or have links with heavy-tailed delay. After some
 * minutes, one host loses power. This measures both sides of the failure detector's trade-off.
 * Pauses that move between hosts are the case in which a member's history predicts nothing.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { drawDelay, type Delay } from '../../engine/delay.ts'
import type { FaultStep } from '../../engine/fault.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

const PAUSE: Delay = { kind: 'lognormal', median: 2500, sigma: 0.4 }
const TIME_BETWEEN_PAUSES: Delay = { kind: 'uniform', from: 10_000, to: 30_000 }
/** One period in ten has a delay above 1.4 s, and one in a hundred above 6.5 s. */
const HEAVY_TAILED_DELAY: Delay = { kind: 'lognormal', median: 200, sigma: 1.5 }
const MIN_DELAY_PERIOD_MS: Millis = 2000

export const noiseScenario = defineScenario({
  name: 'noise',
  question: 'are irregular nodes tolerated, and dead hosts detected?',
  figure: 'detection',
  measures: ['troubledCalledDown', 'detectionMedianMs', 'falseAlarms'],
  compare: ['swim', 'lifeguard'],
  settings: ['phiThreshold', 'phiWindow', 'slowMemberTimeout'],
  options: {
    nodes: nodesOption(12, 3),
    noise: {
      kind: 'choice',
      default: 'pauses',
      choices: ['pauses', 'jitter', 'moving-pauses'],
      why: 'What a sixth of the nodes suffer. With moving-pauses, each pause hits a random node.',
    },
    victim: {
      kind: 'choice',
      default: 'regular',
      choices: ['regular', 'noisy'],
      why: 'Which host finally dies.',
    },
    span: {
      kind: 'number',
      unit: 'ms',
      default: 300_000,
      min: 1000,
      max: 86_400_000,
      why: 'Duration of the noise.',
    },
  },
  make: ({ nodes: count, noise, victim, span }, random) => {
    const nodes = createNodes(count)
    const names = listNodeNames(nodes)
    const noisy = names.slice(0, Math.ceil(count / 6))
    const end = WARM_UP_MS + span
    const steps = noisy.flatMap((name) => {
      if (noise === 'jitter') return drawDelays(name, end, random)
      return drawPauses(() => (noise === 'pauses' ? name : random.pick(names)), end, random)
    })
    const dead = victim === 'noisy' ? names.slice(0, 1) : names.slice(-1)
    steps.push({ at: end, fault: { kind: 'outage', nodes: dead } })
    return createScenario('noise', { nodes, steps, faultPhase: end, recoveryPhase: 60_000 })
  },
})

/** Draws a series of pauses, all of which are over by `end`. */
function drawPauses(pickNode: () => string, end: Millis, random: Random): FaultStep[] {
  const steps: FaultStep[] = []
  for (let at = WARM_UP_MS; ;) {
    at += Math.round(drawDelay(TIME_BETWEEN_PAUSES, random))
    const span = Math.round(drawDelay(PAUSE, random))
    if (at + span >= end) return steps
    steps.push({ at, fault: { kind: 'stall', nodes: [pickNode()], span } })
    at += span
  }
}

/**
 * Draws successive delays for all that one node sends. Each holds for a period at least as long as
 * itself, as in a queue. With independent delays, some message would always arrive in time.
 */
function drawDelays(name: string, end: Millis, random: Random): FaultStep[] {
  const steps: FaultStep[] = []
  for (let at = WARM_UP_MS; ;) {
    const delay = Math.round(drawDelay(HEAVY_TAILED_DELAY, random))
    const span = Math.max(MIN_DELAY_PERIOD_MS, delay)
    if (at + span >= end) return steps
    const link = { delay: { kind: 'constant', of: delay } } as const
    steps.push({ at, fault: { kind: 'link', from: [name], link, span } })
    at += span
  }
}
