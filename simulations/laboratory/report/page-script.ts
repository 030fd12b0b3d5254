/**
 * The browser script of a report: it saves plots as SVG and PNG, and plays the animation. It is a
 * string because the CLI writes reports without a bundler.
 */
import { themeVariablesCss, lightThemeCss } from '../../../src/features/common/core/markup/theme.js'
import { HEADING_HEIGHT_PX } from './figure.js'

export function createPageScript(): string {
  const colours = JSON.stringify({ svg: themeVariablesCss('svg'), png: lightThemeCss('svg') })
  return `(() => {
const colours = ${colours}, heading = ${HEADING_HEIGHT_PX}, sharp = 3
${SAVE_PLOT_SCRIPT}${ANIMATION_SCRIPT}})()`
}

const SAVE_PLOT_SCRIPT = `
/** The plot with its colours and its title, as a file needs them. */
function fileOf(figure, kind) {
  const svg = figure.querySelector('svg').cloneNode(true)
  const { width, height } = figure.querySelector('svg').viewBox.baseVal
  const title = figure.parentElement.querySelector('h2').textContent
  const make = (name, text, given = {}) => {
    const made = document.createElementNS('http://www.w3.org/2000/svg', name)
    for (const key in given) made.setAttribute(key, given[key])
    made.textContent = text
    return made
  }
  const words = { x: 0, y: -12, 'text-anchor': 'start', 'font-size': 16, 'font-weight': 600, fill: 'var(--ink)' }
  svg.prepend(make('title', title), make('style', colours[kind]), make('text', title, words))
  const tall = height + heading
  svg.setAttribute('viewBox', [0, -heading, width, tall].join(' '))
  svg.setAttribute('width', width)
  svg.setAttribute('height', tall)
  const text = new XMLSerializer().serializeToString(svg)
  return { blob: new Blob([text], { type: 'image/svg+xml' }), width, height: tall }
}

async function pictureOf({ blob, width, height }) {
  const image = new Image()
  image.src = URL.createObjectURL(blob)
  await image.decode()
  const canvas = document.createElement('canvas')
  canvas.width = width * sharp
  canvas.height = height * sharp
  const pen = canvas.getContext('2d')
  pen.fillStyle = '#fff'
  pen.fillRect(0, 0, canvas.width, canvas.height)
  pen.drawImage(image, 0, 0, canvas.width, canvas.height)
  return new Promise((done) => canvas.toBlob(done, 'image/png'))
}

for (const button of document.querySelectorAll('[data-save]'))
  button.onclick = async () => {
    const kind = button.dataset.save
    const file = fileOf(button.closest('figure'), kind)
    const link = document.createElement('a')
    link.href = URL.createObjectURL(kind === 'png' ? await pictureOf(file) : file.blob)
    link.download = button.parentElement.firstChild.download.replace(/csv$/, kind)
    link.click()
  }
`

const ANIMATION_SCRIPT = `
for (const film of document.querySelectorAll('.film')) {
  const [choice, play, slider] = film.children
  const films = JSON.parse(film.dataset.film)
  const svg = film.parentElement.querySelector('svg')
  const clock = svg.querySelector('text')
  const dots = new Map([...svg.querySelectorAll('circle')].map((dot) => [+dot.dataset.node, dot]))
  let steps = [], timer
  const show = () => {
    const { name, about, audience, known } = films[choice.value]
    const now = steps[slider.value]
    for (const dot of dots.values()) dot.setAttribute('fill', 'var(--line)')
    dots.get(about)?.setAttribute('fill', 'var(--bad)')
    const knowing = known.filter(([, at]) => at <= now)
    for (const [node] of knowing) dots.get(node)?.setAttribute('fill', 'var(--accent)')
    const time = now < 1000 ? now.toFixed(1) + ' ms' : (now / 1000).toFixed(2) + ' s'
    clock.textContent = name + ', ' + time + ' after it: ' + knowing.length + ' of ' + audience + ' nodes know'
    slider.setAttribute('aria-valuetext', clock.textContent)
  }
  const load = () => {
    steps = [...new Set([0, ...films[choice.value].known.map(([, at]) => at)])].sort((a, b) => a - b)
    slider.max = steps.length - 1
    slider.value = steps.length >> 1
    show()
  }
  const stop = () => {
    clearInterval(timer)
    timer = undefined
    play.textContent = 'Play'
  }
  choice.onchange = load
  slider.oninput = () => (stop(), show())
  play.onclick = () => {
    if (timer) return stop()
    if (+slider.value === steps.length - 1) slider.value = 0
    play.textContent = 'Pause'
    timer = setInterval(() => {
      slider.value = +slider.value + 1
      show()
      if (+slider.value === steps.length - 1) stop()
    }, Math.max(30, 5000 / steps.length))
  }
  addEventListener('keydown', (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key]
    if (by === undefined || event.target !== document.body) return
    event.preventDefault()
    slider.value = +slider.value + by
    slider.oninput()
  })
  load()
}
`
