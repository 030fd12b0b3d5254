/**
 * The browser script of a report: it saves plots as SVG and PNG, and plays the animations. It is a
 * string because the CLI writes reports without a bundler.
 */
import { themeVariablesCss, lightThemeCss } from '../../../src/features/common/core/markup/theme.ts'
import { HEADING_HEIGHT_PX } from './figure.ts'
import { createPlayerScript } from './spread-player.ts'

export function createPageScript(): string {
  const colours = JSON.stringify({ svg: themeVariablesCss('svg'), png: lightThemeCss('svg') })
  return `(() => {
const colours = ${colours}, heading = ${HEADING_HEIGHT_PX}, sharp = 3
${SAVE_PLOT_SCRIPT}${createPlayerScript()}${ANIMATION_SCRIPT}${REPLAY_SCRIPT}${STEP_SCRIPT}})()`
}

const SAVE_PLOT_SCRIPT = `
/** The plot with its colours and its title, as a file needs them. */
function fileOf(figure, kind) {
  const panels = [...figure.querySelectorAll('.panels svg')]
  const [first, ...others] = panels.length > 0 ? panels : [figure.querySelector('svg')]
  const svg = first.cloneNode(true)
  let { width, height } = first.viewBox.baseVal
  // The further panels are the key to the colours of the first.
  for (const panel of others) {
    const box = panel.viewBox.baseVal
    const copy = svg.appendChild(panel.cloneNode(true))
    for (const [key, value] of Object.entries({ x: width, width: box.width, height: box.height })) copy.setAttribute(key, value)
    width += box.width
    height = Math.max(height, box.height)
  }
  const title = figure.parentElement.querySelector('h2').textContent
  const make = (name, text, given = {}) => {
    const made = document.createElementNS('http://www.w3.org/2000/svg', name)
    for (const key in given) made.setAttribute(key, given[key])
    made.textContent = text
    return made
  }
  const words = { x: 4, y: -12, 'text-anchor': 'start', 'font-size': 16, 'font-weight': 600, fill: 'var(--ink)' }
  svg.prepend(make('title', title), make('style', colours[kind] + 'svg{color:var(--ink)}'), make('text', title, words))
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
for (const film of document.querySelectorAll('.film:not([data-labels])')) {
  const [update, first, second, button, slider] = film.children
  const updates = JSON.parse(film.lastElementChild.textContent)
  const picture = film.nextElementSibling
  const player = createSpreadPlayer({ picture, button, slider })
  let isLoaded = false
  const load = () => {
    const shouldPlay = isLoaded ? button.textContent === 'Pause' : !matchMedia('(prefers-reduced-motion: reduce)').matches
    isLoaded = true
    const menus = [first, second].filter((menu) => !menu.hidden)
    picture.classList.toggle('single', menus.length === 1)
    player.load(menus.map((menu) => updates[update.selectedIndex][menu.selectedIndex]))
    if (shouldPlay) player.play()
  }
  first.onchange = second.onchange = load
  update.onchange = () => {
    const titles = updates[update.selectedIndex].map(({ title }) => title)
    for (const [i, menu] of [first, second].entries()) {
      const chosen = i > 0 && menu.value === first.value ? -1 : titles.indexOf(menu.value)
      menu.replaceChildren(...titles.map((title) => new Option(title)))
      menu.selectedIndex = chosen >= 0 ? chosen : i > 0 && first.selectedIndex === 0 ? 1 : 0
      menu.hidden = i >= titles.length
    }
    load()
  }
  update.onchange()
}
`

/** Plays frames that were drawn in advance, see `ring-replay.ts`. */
const REPLAY_SCRIPT = `
for (const film of document.querySelectorAll('.film[data-labels]')) {
  const [button, slider] = film.children
  const labels = JSON.parse(film.dataset.labels)
  const parts = film.nextElementSibling.querySelectorAll('[data-from]')
  let timer
  const show = (frame) => {
    for (const part of parts) {
      const isShown = Number(part.dataset.from) <= frame && frame < Number(part.dataset.until)
      part.setAttribute('display', isShown ? 'inline' : 'none')
    }
    slider.value = frame
    slider.setAttribute('aria-valuetext', labels[frame])
  }
  const pause = () => {
    clearInterval(timer)
    timer = undefined
    button.textContent = 'Play'
  }
  const play = () => {
    if (slider.value === slider.max) show(0)
    button.textContent = 'Pause'
    timer = setInterval(() => {
      show(Number(slider.value) + 1)
      if (slider.value === slider.max) pause()
    }, Math.min(350, 30000 / labels.length))
  }
  button.onclick = () => (timer === undefined ? play() : pause())
  slider.oninput = () => {
    pause()
    show(Number(slider.value))
  }
  show(labels.length - 1)
  if (labels.length > 1 && !matchMedia('(prefers-reduced-motion: reduce)').matches) play()
}
`

const STEP_SCRIPT = `
for (const button of document.querySelectorAll('[data-step]'))
  button.onclick = () => {
    const slider = button.parentElement.querySelector('input')
    slider.value = Number(slider.value) + Number(button.dataset.step)
    slider.dispatchEvent(new Event('input'))
  }
`
