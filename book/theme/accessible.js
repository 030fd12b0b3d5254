// What mdBook's pages lack for those who use a keyboard or listen: places that scroll can be reached,
// the bar at the top is a landmark with real buttons, a link skips the contents, the match of a search
// is unfolded, any word can be searched for, and files that the text names are links.
;(() => {
  const scrollable = (element) =>
    element.scrollWidth > element.clientWidth || element.scrollHeight > element.clientHeight

  // A table that is too wide for the page shows each row as a block, with the heading before each cell.
  function stack(wrapper) {
    wrapper.classList.remove('stacked')
    if (wrapper.scrollWidth <= wrapper.clientWidth + 1) return
    const headings = wrapper.querySelectorAll('thead tr > *')
    for (const cell of wrapper.querySelectorAll('tbody td'))
      cell.dataset.heading = headings[cell.cellIndex]?.textContent ?? ''
    wrapper.classList.add('stacked')
  }

  function reach() {
    document.querySelectorAll('main .table-wrapper').forEach(stack)
    for (const element of document.querySelectorAll('main pre > code, main .table-wrapper')) {
      if (scrollable(element)) element.tabIndex = 0
      else element.removeAttribute('tabindex')
    }
  }

  // mdBook marks each word of a search wherever it occurs, so "a" would mark that letter in every word.
  // A letter stays marked only where it is a word, in a search for nothing longer, such as "R W".
  function unmarkLetters() {
    const words = (new URLSearchParams(location.search).get('highlight') ?? '').split(' ')
    const hasLongerWord = words.some((word) => word.length > 1)
    // Two marks in a row have an empty text between them.
    document.querySelector('main').normalize()
    const isInWord = ({ previousSibling, nextSibling }) =>
      /\w$/.test(previousSibling?.textContent ?? '') || /^\w/.test(nextSibling?.textContent ?? '')
    const unwanted = [...document.querySelectorAll('main mark')].filter(
      (mark) => mark.textContent.length === 1 && (hasLongerWord || isInWord(mark)),
    )
    for (const mark of unwanted) mark.replaceWith(...mark.childNodes)
  }

  // A search result leads to a section. Unfold only the first match of each word there, because
  // the other boxes may hold answers that the reader has not asked for.
  function revealMatches() {
    const heading = document.querySelector('main :target')
    const elements = [...document.querySelectorAll('main :is(h1, h2, h3, h4, mark)')]
    const seen = new Set()
    for (const element of elements.slice(elements.indexOf(heading) + 1)) {
      if (element.localName !== 'mark') break
      const word = element.textContent.toLowerCase()
      const box = element.closest('details:not([open])')
      if (box !== null && !seen.has(word) && element.closest('summary') === null) {
        box.open = true
        element.scrollIntoView({ block: 'center' })
      }
      seen.add(word)
    }
  }

  // mdBook searches only after a key is released, so not for a symbol that is pasted or picked.
  document
    .getElementById('mdbook-searchbar')
    .addEventListener('input', ({ target }) => target.dispatchEvent(new KeyboardEvent('keyup')))

  // The index has only ASCII words, and the text spells φ out.
  const { trimmer, Pipeline } = window.elasticlunr
  const spellOut = (word) => trimmer(word.replace(/[φϕ]/, 'phi'))
  Pipeline.registeredFunctions.trimmer = Object.assign(spellOut, { label: 'trimmer' })

  const bar = document.getElementById('mdbook-menu-bar')
  if (bar !== null) bar.setAttribute('role', 'banner')

  // mdBook opens the contents with a label, which takes no key and may have no role. A button
  // stands in its place and clicks it, so that mdBook's own listeners still do the work.
  const label = document.getElementById('mdbook-sidebar-toggle')
  const checkbox = label.control
  const toggle = document.createElement('button')
  for (const name of ['class', 'title', 'aria-label', 'aria-controls'])
    toggle.setAttribute(name, label.getAttribute(name))
  const showState = () => toggle.setAttribute('aria-expanded', String(checkbox.checked))
  toggle.type = 'button'
  toggle.append(...label.childNodes)
  toggle.addEventListener('click', () => label.click())
  checkbox.addEventListener('change', showState)
  // After "back", the browser would check it again without an event, which leaves a blank area.
  checkbox.autocomplete = 'off'
  showState()
  label.before(toggle)
  label.classList.add('hidden')

  // The contents come before the button, so Tab would go past them. A click by a key has no `detail`.
  const sidebar = document.getElementById('mdbook-sidebar')
  toggle.addEventListener('click', ({ detail }) => {
    const link = sidebar.querySelector('a.active') ?? sidebar.querySelector('a')
    if (detail === 0 && checkbox.checked) link.focus({ preventScroll: true })
  })

  // A link to a section of this page loads no page, so on a phone the contents would go on covering the text.
  sidebar.addEventListener('click', ({ target }) => {
    const isSection = target.closest('a')?.getAttribute('href')?.startsWith('#') === true
    if (isSection && checkbox.checked && sidebar.offsetWidth > innerWidth / 2) label.click()
  })

  const skipLink = document.createElement('a')
  skipLink.className = 'skip-link'
  skipLink.href = '#mdbook-content'
  skipLink.textContent = 'Skip to the text'
  document.body.prepend(skipLink)

  // mdBook turns the page on these keys, even where they should scroll.
  document.querySelector('main').addEventListener('keydown', (event) => {
    const isArrow = event.key === 'ArrowLeft' || event.key === 'ArrowRight'
    if (isArrow && event.target.closest('pre, .table-wrapper, button, summary') !== null)
      event.stopPropagation()
  })

  // Files of the repository that the text names. Read from a checkout, the page lies in its dist/book.
  const checkout = /^(file:.*\/)dist\/book\//.exec(location.href)?.[1]
  const repository = document.querySelector('a[title="Git repository"]')?.href
  const sources = checkout ?? (repository && `${repository.replace(/\/$/, '')}/blob/HEAD/`)
  const named = /^(src|simulations|test|bench|docs|examples|scripts)\/[\w./-]*\w\/?$/
  for (const code of document.querySelectorAll('main :not(pre, a) > code')) {
    if (sources === undefined || !named.test(code.textContent)) continue
    const link = document.createElement('a')
    link.href = sources + code.textContent
    code.replaceWith(link)
    link.append(code)
  }

  // In the table of contents, set each chapter's number apart from its title. A star marks the main path.
  for (const link of document.querySelectorAll('#mdbook-sidebar .chapter-item a')) {
    const [, title, label, star] =
      /^(.*) \((ch\. [\d.]+)\)( ★)?$/.exec(link.textContent.trim()) ?? []
    if (label === undefined) continue
    const number = document.createElement('span')
    number.className = 'chapter-number'
    number.textContent = star === undefined ? label : `★ ${label}`
    if (star !== undefined) link.title = 'On the main path'
    link.replaceChildren(title, ' ', number)
  }

  // The empty corner of a table heads nothing, but Markdown makes it a heading.
  for (const corner of document.querySelectorAll('main th:empty'))
    corner.replaceWith(document.createElement('td'))

  for (const code of document.querySelectorAll('main code.language-console'))
    code.classList.toggle('report', /^\$ npm run mine|^(\$ .*\n)+$/.test(code.textContent))

  addEventListener('load', unmarkLetters)
  addEventListener('load', revealMatches)
  addEventListener('load', reach)
  addEventListener('resize', reach)
})()
