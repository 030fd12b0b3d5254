/**
 * Tests terminal output: clipping and wrapping by visible width, and incremental screen updates.
 */
import { describe, expect, jest, test } from '@jest/globals'
import { clip, visibleLength, wrap } from '../../src/cli/terminal/clip.ts'
import { Screen, diffScreen } from '../../src/cli/terminal/screen.ts'
import { formatPaddedTable } from '../../src/cli/layout/table.ts'
import { renderLiveView } from '../../src/cli/layout/live-view.ts'
import { createProcessContext, NO_COLOURS } from '../../src/cli/command-context.ts'
import { FakeContext, clusterStatus, nodeStatus } from './fake-context.ts'

const RED = '\u001b[31m'
const RESET_COLOUR = '\u001b[39m'

describe('cutting lines', () => {
  test('ignores colour codes when measuring width', () => {
    expect(visibleLength(`${RED}DN${RESET_COLOUR}  n3`)).toBe(6)
    expect(clip(`${RED}DN${RESET_COLOUR}  n3`, 6)).toBe(`${RED}DN${RESET_COLOUR}  n3`)
  })

  test('ends a clipped line with an ellipsis and resets its colour', () => {
    expect(clip('abcdef', 4)).toBe('abc…')
    expect(clip(`${RED}abcdef${RESET_COLOUR}`, 4)).toBe(`${RED}abc…\u001b[0m`)
    expect(clip('abc', 0)).toBe('')
  })
})

describe('wide and zero-width characters', () => {
  test('are measured by display width and never split', () => {
    expect(visibleLength('東京-1')).toBe(6)
    expect(visibleLength('e\u0301a')).toBe(2)
    expect(clip('東京-1', 5)).toBe('東京…')
    expect(clip('東京-1', 4)).toBe('東…')
    expect(clip('🐦🐦🐦', 4)).toBe('🐦…')
  })

  test.each([
    ['a flag, which is two characters', '🇯🇵'],
    ['a vertical comma', '\ufe10'],
    ['an archaic kana', '\u{1b001}'],
    ['a squared ideograph', '\u{1f210}'],
  ])('%s takes two columns', (_, text) => {
    expect(visibleLength(text)).toBe(2)
  })

  test('stay aligned in a table', () => {
    expect(
      formatPaddedTable([
        ['東京', 'up'],
        ['n1', 'up'],
      ]),
    ).toEqual(['東京  up', 'n1    up'])
  })
})

describe('line wrapping', () => {
  test('breaks between words and reapplies the active colour', () => {
    expect(wrap('one two three', 8)).toEqual(['one two', 'three'])
    expect(wrap(`a ${RED}bb cc${RESET_COLOUR} d`, 4)).toEqual([
      `a ${RED}bb\u001b[0m`,
      `${RED}cc${RESET_COLOUR} d`,
    ])
    expect(wrap('abcdef', 4)).toEqual(['abc…'])
  })
})

describe('a screen', () => {
  test('writes only the lines that differ', () => {
    expect(diffScreen(['a', 'b', 'c'], ['a', 'x'], 80)).toBe(
      '\u001b[2;1Hx\u001b[K\u001b[3;1H\u001b[K',
    )
    expect(diffScreen(['a'], ['a'], 80)).toBe('')
  })

  test('does not erase after a full-width line, which would remove its last character', () => {
    const context = new FakeContext()
    context.out.resize(6, 2)
    new Screen(context).show(() => [`${RED}murmur${RESET_COLOUR}`])
    expect(context.out.chunks.at(-1)).toBe(`\u001b[1;1H${RED}murmur${RESET_COLOUR}`)
  })

  test('uses the alternate screen and restores the terminal on close', () => {
    const context = new FakeContext()
    const screen = new Screen(context)
    screen.show(() => ['one', 'two'])
    screen.close()
    screen.close()
    screen.show(() => ['too late'])
    expect(context.out.chunks[0]).toBe('\u001b[?1049h\u001b[?25l\u001b[2J')
    expect(context.out.chunks.at(-1)).toBe('\u001b[?25h\u001b[?1049l')
    expect(context.out.text).not.toContain('too late')
  })

  test('repaints within the new size after a resize', () => {
    const context = new FakeContext()
    const screen = new Screen(context)
    screen.show((columns, rows) => [`${columns} by ${rows}`, 'second', 'third'])
    const before = context.out.chunks.length
    context.out.resize(6, 2)
    const after = context.out.chunks.slice(before).join('')
    expect(after).toContain('\u001b[2J')
    expect(after).toContain('6 by 2')
    expect(after).toContain('second')
    expect(after).not.toContain('third')
    screen.close()
  })

  test('restores the terminal on Ctrl-Z and repaints on resume', () => {
    const context = new FakeContext()
    const screen = new Screen(context)
    screen.show(() => ['one'])
    const before = context.out.chunks.length
    context.halt(true)
    expect(context.out.chunks.slice(before)).toEqual(['\u001b[?25h\u001b[?1049l'])
    context.halt(false)
    expect(context.out.chunks.slice(before + 1).join('')).toBe(
      '\u001b[?1049h\u001b[?25l\u001b[2J\u001b[1;1Hone\u001b[K',
    )
    screen.close()
  })
})

test('a terminal of unknown size is treated as 80 by 24', () => {
  const { isTTY, columns, rows } = process.stdout
  Object.assign(process.stdout, { isTTY: true, columns: 0, rows: 0 })
  try {
    expect(createProcessContext().out).toMatchObject({ columns: 80, rows: 24 })
  } finally {
    Object.assign(process.stdout, { isTTY, columns, rows })
  }
})

test('a dumb terminal is treated like a pipe', () => {
  const { isTTY } = process.stdout
  const env = jest.replaceProperty(process, 'env', { ...process.env, TERM: 'xterm' })
  Object.assign(process.stdout, { isTTY: true })
  try {
    expect(createProcessContext().out.terminal).toBe(true)
    env.replaceValue({ ...process.env, TERM: 'dumb' })
    expect(createProcessContext().out.terminal).toBe(false)
  } finally {
    Object.assign(process.stdout, { isTTY })
    env.restore()
  }
})

describe('the live status view', () => {
  const status = clusterStatus([nodeStatus(1), nodeStatus(2)])
  const time = new Date(2026, 2, 1, 12).toISOString()
  const events = Array.from({ length: 40 }, (_, i) => ({ time, event: `e${i + 1}` }))
  const cluster = { status, agentAddress: 'a:1', events, error: undefined }
  const view = {
    title: 'T',
    cluster,
    showNames: true,
    footer: ['Try this:', 'one', 'Ctrl-C ends.'],
  }

  test('fills the spare rows with the newest events and keeps the footer', () => {
    const lines = renderLiveView(view, 100, 30, NO_COLOURS)
    expect(lines.length).toBe(30)
    expect(lines[0]).toBe('T')
    expect(lines.at(-1)).toBe('Ctrl-C ends.')
    expect(lines.at(-5)).toContain('e40')
    expect(lines.some((line) => line.includes('Host ID  '))).toBe(true)
  })

  test('drops the hints if rows are scarce, and shortens host IDs if columns are', () => {
    const lines = renderLiveView(view, 68, 10, NO_COLOURS)
    expect(lines.length).toBeLessThanOrEqual(10)
    expect(lines.at(-1)).toBe('Ctrl-C ends.')
    expect(lines).not.toContain('one')
    expect(lines.find((line) => line.includes('UN'))).toContain('11111111  rack1')
  })

  test.each([1, 5, 6, 7])('shows %i nodes and the hints of `local up` in 80 by 24', (count) => {
    const nodes = Array.from({ length: count }, (_, i) => nodeStatus(i + 1))
    const footer = Array.from({ length: 8 }, (_, i) => `hint ${i}`)
    const shown = { ...view, footer, cluster: { ...cluster, status: clusterStatus(nodes) } }
    const lines = renderLiveView(shown, 80, 24, NO_COLOURS)
    expect(lines.length).toBeLessThanOrEqual(24)
    expect(lines.filter((line) => line.startsWith('UN'))).toHaveLength(count)
    expect(lines.slice(-footer.length)).toEqual(footer)
  })

  test('shows if it is out of date, and a waiting message before the first response', () => {
    const outdated = { ...view, cluster: { ...cluster, error: 'no agent is running' } }
    expect(renderLiveView(outdated, 100, 40, NO_COLOURS)).toContain(
      'Out of date: no agent is running',
    )
    const beforeFirstResponse = {
      ...view,
      placeholder: 'Starting n1 ...',
      cluster: { ...cluster, status: undefined },
    }
    expect(renderLiveView(beforeFirstResponse, 100, 40, NO_COLOURS)).toContain('Starting n1 ...')
  })
})
