/**
 * Turns each "Change it" box into an editor with a run button. The diff, the command and the expected
 * values come from the static content of the box.
 */
import { changeOf, COMMAND, failuresIn, type Change, type Printed } from './change.ts'
import { button, row } from './controls.ts'
import { outcomeOf } from './runner.ts'

/** A value that the reader predicts. */
interface Asked {
  readonly label: string
  readonly of: (printed: Printed) => string
}

/** After this time, the page offers to stop the run. */
const LONG = 10_000

function made<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  className: string,
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[Name] {
  const element = document.createElement(name)
  element.className = className
  element.append(...children)
  return element
}

const CHECKS: Asked = {
  label: 'The check that fails, and what it sees',
  of: ({ text }) =>
    failuresIn(text)
      .map(({ check, saw }) => `check ${check}: ${saw.replace(/;.*/, '')}`)
      .join('; ') || 'none fails',
}

/** Parses `<!-- changed: moved: remainder = 0.502 (Keys that move, %) -->`. A final % marks a fraction. */
function askedIn(box: HTMLElement): Asked[] {
  const claims = [...box.innerHTML.matchAll(/<!-- changed: .+?: (\w+) \S+ \S+ \((.+)\) -->/g)]
  if (claims.length === 0) return [CHECKS]
  return claims.map(([, measure = '', label = '']) => ({
    label,
    of: ({ measures }) => {
      const value = (measures[measure] ?? NaN) * (label.endsWith('%') ? 100 : 1)
      if (value === Infinity) return 'never'
      return Number.isNaN(value) ? 'no figure' : value.toLocaleString('en-US')
    },
  }))
}

/** Removes the common indentation, to fit narrow screens. */
function flush(lines: string): string {
  const indents = lines.match(/^ *(?=\S)/gm) ?? ['']
  const least = Math.min(...indents.map(({ length }) => length))
  return lines.replace(new RegExp(`^ {${least}}`, 'gm'), '').trimEnd()
}

/** Creates the editor that replaces the diff. */
function editor({ path, before, after }: Change): [HTMLElement, HTMLTextAreaElement] {
  const lines = made('textarea', '')
  lines.rows = 1
  lines.spellcheck = false
  lines.placeholder = '(nothing: the line is taken out)'
  for (const help of ['autocapitalize', 'autocomplete', 'autocorrect'])
    lines.setAttribute(help, 'off')
  const fit = (): void => {
    lines.style.height = 'auto'
    lines.style.height = `${lines.scrollHeight + 2}px`
  }
  const put = (text: string): void => {
    lines.value = flush(text)
    fit()
  }
  put(after)
  lines.addEventListener('input', fit)
  const element = made(
    'div',
    'editor',
    made('div', 'caption', 'Original code in ', made('span', 'path', path)),
    made('div', 'was', flush(before)),
    made('label', '', made('span', 'caption', 'Replacement (you can edit this)'), lines),
    row(
      button('Use the original', () => put(before)),
      button("The book's change", () => put(after)),
    ),
  )
  // The width changes with the window and with the sidebar.
  new ResizeObserver(() => requestAnimationFrame(fit)).observe(element)
  return [element, lines]
}

/** Shows the reader's prediction next to the result of the run. */
function prediction({ label, of }: Asked): {
  readonly element: HTMLElement
  /** @returns the comparison as a sentence */
  show(printed: Printed | undefined): string
} {
  const guess = made('input', '')
  guess.autocomplete = 'off'
  const result = made('span', 'result', '–')
  const element = made(
    'fieldset',
    '',
    made('legend', '', label),
    made('label', '', made('span', 'caption', 'Your prediction'), guess),
    made('div', '', made('span', 'caption', 'Your run'), result),
  )
  return {
    element,
    show(printed) {
      result.textContent = printed === undefined ? '–' : of(printed)
      const predicted = guess.value === '' ? '' : ` You predicted ${guess.value}.`
      return ` ${label}: ${result.textContent}.${predicted}`
    },
  }
}

function printout(command: string, { text, figure }: Printed): HTMLElement[] {
  const drawn = made('div', '')
  drawn.innerHTML = figure
  const code = made('code', 'language-console hljs', `$ ${command}\n${text}`)
  code.classList.toggle('report', command.startsWith('npm run mine'))
  return [made('pre', '', code), drawn]
}

function enliven(box: HTMLElement): void {
  const difference = box.querySelector('code.language-diff')
  const command = COMMAND.exec(box.textContent)?.[0]
  if (difference === null || command === undefined) return
  const change = changeOf(difference.textContent)
  const [edited, lines] = editor(change)
  const predictions = askedIn(box).map(prediction)
  const go = made('button', 'go', 'Run')
  const status = made('p', 'status')
  status.setAttribute('role', 'status')
  const shown = made('div', 'printed')
  const form = made('form', 'trial', ...predictions.map(({ element }) => element))
  form.append(row(go, status), shown)
  let running: AbortController | undefined

  async function run(typed: string): Promise<void> {
    running = new AbortController()
    go.textContent = 'Stop'
    status.className = 'status'
    status.textContent = 'Running …'
    for (const each of predictions) each.show(undefined)
    shown.replaceChildren()
    const hint = setTimeout(() => {
      status.textContent = 'Still running. You can wait, or press Stop.'
    }, LONG)
    const order = { ...change, after: `${lines.value}\n`, command: typed }
    const outcome = await outcomeOf(order, running.signal)
    clearTimeout(hint)
    running = undefined
    go.textContent = 'Run'
    if (outcome.kind === 'stopped') {
      status.className = 'status stopped'
      status.textContent = outcome.why
      return
    }
    const heard = predictions.map((each) => each.show(outcome))
    status.replaceChildren('Done.', made('span', 'heard', ...heard))
    shown.replaceChildren(...printout(typed, outcome))
  }

  form.addEventListener('submit', (event) => {
    event.preventDefault()
    if (running === undefined) void run(command)
    else running.abort()
  })
  lines.addEventListener('keydown', ({ key, ctrlKey, metaKey }) => {
    if (key === 'Enter' && (ctrlKey || metaKey)) form.requestSubmit()
  })
  difference.parentElement?.classList.add('on-paper')
  difference.parentElement?.after(edited)
  box.insertBefore(form, box.querySelector(':scope > details'))
}

for (const box of document.querySelectorAll<HTMLElement>('main .change')) enliven(box)
