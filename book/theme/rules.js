// Adds a switch that opens every box "The rule", for those who read without solving the exercises.
// The choice applies to the whole book.
;(() => {
  const STORAGE_KEY = 'murmuration-rules'
  const rules = [...document.querySelectorAll('main details')].filter(
    (box) => box.querySelector('summary')?.textContent === 'The rule',
  )
  if (rules.length === 0) return

  function show(isOpen) {
    for (const rule of rules) rule.open = isOpen
    // accessible.js then fits the newly visible tables and listings to the page.
    dispatchEvent(new Event('resize'))
  }

  function saveChoice(isOpen) {
    try {
      localStorage.setItem(STORAGE_KEY, isOpen ? 'open' : 'folded')
    } catch {
      // Storage is disabled, so the choice lasts for this page only.
    }
  }

  function readChoice() {
    try {
      return localStorage.getItem(STORAGE_KEY) === 'open'
    } catch {
      return false
    }
  }

  const toggle = document.createElement('input')
  // With `autocomplete`, "back" would restore the switch, but not the boxes.
  Object.assign(toggle, { type: 'checkbox', autocomplete: 'off', checked: readChoice() })
  toggle.setAttribute('role', 'switch')
  toggle.addEventListener('change', () => {
    show(toggle.checked)
    saveChoice(toggle.checked)
  })
  const label = document.createElement('label')
  label.className = 'open-rules'
  label.append(toggle, 'Open all rules, in every chapter')
  rules[0].before(label)
  if (toggle.checked) show(true)
})()
