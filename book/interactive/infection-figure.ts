/**
 * An interactive epidemic: simulates two of the protocols of chapter 3, and shows who told whom in
 * the player of the simulator's reports.
 */
import { layOutSpread } from '../../simulations/command/report/spread-layout.ts'
import { createSpreadPlayer } from '../../simulations/command/report/spread-player.ts'
import {
  createRumorCluster,
  ROUND_MS,
  startRumor,
  type RumorOptions,
} from '../../simulations/lessons/toys/rumor-cluster.ts'
import { PropagationTracker } from '../../simulations/scenarios/measures/propagation.ts'
import { EPIDEMIC_MODES } from '../../simulations/protocols/epidemic.ts'
import { button, createControl, menu, placesFor, row, said, slider } from './controls.ts'

const NODES = 60
const MAX_ROUNDS = 60

function simulateRumor(options: RumorOptions, dead: number) {
  const kernel = createRumorCluster(options)
  for (const host of kernel.hosts.slice(NODES - dead)) kernel.crash(host)
  const audience = kernel.live.map(({ name }) => name)
  const tracker = new PropagationTracker('fact', 'n1', 0, audience)
  kernel.onEvent = ({ by, at }) => tracker.recordReceipt(by, at, kernel.sender?.name)
  startRumor(kernel)
  // Stop in the middle of a round, when its messages have arrived and the next has not begun.
  kernel.run(ROUND_MS / 2)
  kernel.until(() => tracker.isComplete, MAX_ROUNDS * ROUND_MS, ROUND_MS)
  const { mode } = options
  const rounds = `${tracker.isComplete ? '' : 'not done after '}${Math.ceil(kernel.now / ROUND_MS)}`
  const messages = kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0)
  // The colours of the chapter's plots.
  const colour = `var(--series-${EPIDEMIC_MODES.indexOf(mode)})`
  return {
    spread: layOutSpread(mode, colour, tracker.result),
    summary: `${mode}: ${rounds} rounds, ${messages} messages.`,
  }
}

function createFigure(into: HTMLElement): void {
  let seed = 1
  const picture = document.createElement('div')
  const playButton = document.createElement('button')
  const time = createControl('input')
  time.type = 'range'
  time.setAttribute('aria-label', 'Time')
  const player = createSpreadPlayer({ picture, button: playButton, slider: time })
  const status = said()
  const modes = [
    menu('First protocol', EPIDEMIC_MODES, 'push', simulate),
    menu('Second protocol', EPIDEMIC_MODES, 'push-pull', simulate),
  ]
  const fanout = slider('Fan-out', { min: 1, max: 4, step: 1, from: 1 }, '', simulate)
  const loss = slider('Lost', { min: 0, max: 90, step: 10, from: 0 }, ' %', simulate)
  const dead = slider('Dead', { min: 0, max: 40, step: 10, from: 0 }, ' nodes', simulate)
  const start = button('Start a new infection', () => {
    seed++
    simulate()
    player.play()
  })

  function simulate(): void {
    const options = { nodes: NODES, fanout: fanout.value, loss: loss.value / 100, rounds: 0, seed }
    const runs = modes.map(({ value: mode }) => simulateRumor({ ...options, mode }, dead.value))
    player.load(runs.map(({ spread }) => spread))
    status.say(runs.map(({ summary }) => summary).join(' '))
  }

  into.append(
    row(start, playButton, time),
    picture,
    status.element,
    row(...[...modes, fanout, loss, dead].map(({ element }) => element)),
  )
  simulate()
}

for (const each of placesFor('infection')) createFigure(each)
