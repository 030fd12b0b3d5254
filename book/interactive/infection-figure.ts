/**
 * An interactive epidemic: the protocols of chapter 3 in the simulator, at one round per
 * second of real time.
 */
import type { CustomProtocolNode } from '../../simulations/custom/custom-node.js'
import {
  createRumorCluster,
  ROUND_MS,
  startRumor,
  type RumorCluster,
} from '../../simulations/lessons/toys/rumor-cluster.js'
import type { SentMessage } from '../../simulations/network.js'
import { EPIDEMIC_MODES } from '../../simulations/protocols/epidemic.js'
import { button, drawing, placesFor, row, said, shape, slider } from './controls.js'

const NODES = 60
const SIZE = 340
const RADIUS = 145
const STEP = 40
const SHOWN = 350
const NEWLINE = 10
const LABEL = `${NODES} nodes in a circle; those that know the rumor are filled, the dead are crossed out`

const still = matchMedia('(prefers-reduced-motion: reduce)')

function place(index: number): { cx: number; cy: number } {
  const angle = (index / NODES) * 2 * Math.PI - Math.PI / 2
  return { cx: SIZE / 2 + RADIUS * Math.cos(angle), cy: SIZE / 2 + RADIUS * Math.sin(angle) }
}

class Infection {
  private readonly picture = drawing(SIZE, SIZE, LABEL)
  private readonly words = said()
  private readonly lines = shape('g', {})
  /** One per node. */
  private readonly dots: readonly SVGElement[]
  private readonly fanOut
  private readonly loss
  private readonly way = document.createElement('select')
  private seed = 1
  private kernel: RumorCluster
  /** The names of the nodes that have the rumor; bounded by the nodes. */
  private readonly informed = new Set<string>()
  private running: ReturnType<typeof setInterval> | undefined

  constructor(into: HTMLElement) {
    this.fanOut = slider('Tells', { min: 1, max: 4, step: 1, from: 1 }, ' a round', () =>
      this.reset(),
    )
    this.loss = slider('Lost', { min: 0, max: 90, step: 10, from: 0 }, ' %', () => this.reset())
    for (const name of EPIDEMIC_MODES) this.way.append(new Option(name, name))
    this.way.value = 'push-pull'
    this.way.addEventListener('change', () => this.reset())
    this.dots = Array.from({ length: NODES }, (_, i) => shape('circle', { ...place(i), r: 6 }))
    this.picture.append(this.lines, ...this.dots)
    this.kernel = this.fresh()
    const ways = document.createElement('label')
    const name = document.createElement('span')
    name.textContent = 'Way'
    ways.append(name, this.way)
    into.append(
      this.picture,
      this.words.element,
      row(
        button('Start an infection', () => this.start()),
        button('Kill a third', () => this.kill()),
        button('Reset', () => this.reset()),
      ),
      row(this.fanOut.element, this.loss.element, ways),
    )
    this.reset()
  }

  private fresh(): RumorCluster {
    const kernel = createRumorCluster({
      mode: EPIDEMIC_MODES.find((mode) => mode === this.way.value) ?? 'push-pull',
      nodes: NODES,
      fanout: this.fanOut.value,
      loss: this.loss.value / 100,
      rounds: 0,
      seed: this.seed++,
    })
    kernel.onEvent = ({ by }) => void this.informed.add(by)
    kernel.network.onSent = (sent) => this.sent(sent)
    return kernel
  }

  private reset(): void {
    this.stop()
    this.kernel = this.fresh()
    this.informed.clear()
    this.paint()
    this.words.say('No node has the rumor yet.')
  }

  private start(): void {
    if (this.running !== undefined) return
    // A new rumor starts from scratch, but dead nodes stay dead.
    const dead = this.kernel.hosts.filter(({ node }) => node === undefined)
    this.reset()
    for (const { name } of dead) this.kernel.crash(this.kernel.host(name))
    startRumor(this.kernel)
    this.informed.add('n1')
    this.running = setInterval(() => this.step(), STEP)
    this.words.say('One node knows.')
  }

  private kill(): void {
    this.kernel.live.forEach((host, i) => {
      if (i % 3 === 1) this.kernel.crash(host)
    })
    this.paint()
    this.words.say(
      `${this.kernel.live.length} of ${NODES} nodes are left; the others do not know who.`,
    )
  }

  private step(): void {
    this.kernel.run(STEP)
    this.paint()
    const { live } = this.kernel
    const known = live.filter(({ name }) => this.informed.has(name)).length
    const rounds = Math.ceil(this.kernel.now / ROUND_MS)
    const messages = this.kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0)
    const done = known === live.length
    const text = `${known} of ${live.length} know after ${rounds} rounds; ${messages} messages.`
    this.words.say(text, done)
    if (done || rounds > 60) this.stop()
  }

  private stop(): void {
    clearInterval(this.running)
    this.running = undefined
  }

  private paint(): void {
    this.kernel.hosts.forEach(({ name, node }, i) => {
      const state = node === undefined ? 'dead' : this.informed.has(name) ? 'knows' : 'ignorant'
      this.dots[i]?.setAttribute('class', `node ${state}`)
    })
  }

  /** Draws a line for each recent message. Red lines carry the rumor. */
  private sent({ from, to, bytes }: SentMessage<CustomProtocolNode>): void {
    const target = this.kernel.network.at(to)
    if (still.matches || target === undefined || this.running === undefined) return
    const start = place(from.index)
    const end = place(target.index)
    // Rumors follow the kind of the message, each on its own line.
    const rumor = bytes.includes(NEWLINE)
    const line = shape('line', {
      x1: start.cx,
      y1: start.cy,
      x2: end.cx,
      y2: end.cy,
      class: `message ${rumor ? 'rumor' : 'question'}`,
    })
    this.lines.append(line)
    setTimeout(() => line.remove(), SHOWN)
  }
}

for (const each of placesFor('infection')) new Infection(each)
