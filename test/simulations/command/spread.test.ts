/** Tests the animation of who told whom, on hand-made traces. */
import { runInNewContext } from 'node:vm'
import { describe, expect, jest, test } from '@jest/globals'
import { layOutSpread } from '../../../simulations/command/report/spread-layout.ts'
import {
  createPlayerScript,
  listFrameTimes,
  type Spread,
} from '../../../simulations/command/report/spread-player.ts'
import {
  PropagationTracker,
  type UpdateKind,
} from '../../../simulations/scenarios/measures/propagation.ts'

type Receipt = readonly [receiver: string, time: number, sender?: string]

/** The update is about `a`, in a cluster of four. */
function createSpread(kind: UpdateKind, receipts: readonly Receipt[], title = 'test'): Spread {
  const tracker = new PropagationTracker(kind, 'a', 0, ['a', 'b', 'c', 'd'])
  for (const [receiver, time, sender] of receipts) tracker.recordReceipt(receiver, time, sender)
  return layOutSpread(title, 'red', tracker.result)
}

function listSenders({ nodes }: Spread): (string | undefined)[] {
  return nodes.map(({ states }) => states.at(-1)?.sender)
}

const fast = createSpread('fact', [
  ['b', 1, 'a'],
  ['c', 2, 'a'],
  ['d', 3, 'b'],
])
const incomplete = createSpread(
  'fact',
  [
    ['b', 200, 'a'],
    ['c', 900, 'b'],
  ],
  '<slow> & lossy',
)

describe('the layout', () => {
  test('puts each node one ring outside the node that told it', () => {
    expect(listSenders(fast)).toEqual([undefined, 'a', 'a', 'b'])
    const [inner = 0, outer = 0] = fast.rings
    expect(fast.nodes.map(({ x, y }) => Math.hypot(x, y))).toEqual(
      [0, inner, inner, outer].map((radius) => expect.closeTo(radius)),
    )
    expect(new Set(fast.nodes.map(({ x, y }) => `${x} ${y}`)).size).toBe(4)
  })

  test('credits neither a crashed node nor one that did not know yet', () => {
    const crash = createSpread('fall', [
      ['b', 1, 'a'],
      ['c', 2, 'd'],
      ['d', 3, 'c'],
    ])
    expect(listSenders(crash)).toEqual([undefined, undefined, undefined, 'c'])
  })
})

test('the frames show each hop of a fast spread beside a slow one, and end with the last receipt', () => {
  const times = listFrameTimes([incomplete, fast])
  expect(times).toEqual([...new Set(times)].sort((a, b) => a - b))
  expect(times).toEqual(expect.arrayContaining([1, 2, 3, 200, 450]))
  expect([times[0], times.at(-1)]).toEqual([0, 900])
})

describe("the player in a report's script", () => {
  /** Runs the script without the modules that it came from. */
  function openPlayer() {
    const listeners = new Map<string, () => void>()
    const addEventListener = listeners.set.bind(listeners)
    const picture = { innerHTML: '', clientWidth: 800 }
    const slider = { value: '', max: '', addEventListener, setAttribute: jest.fn() }
    const timers = new Set<() => void>()
    runInNewContext(`${createPlayerScript()}createSpreadPlayer(elements).load(spreads)`, {
      elements: { picture, slider, button: { addEventListener } },
      spreads: [fast, incomplete],
      setInterval: (tick: () => void) => (timers.add(tick), tick),
      clearInterval: timers.delete.bind(timers),
    })
    return {
      picture,
      slider,
      timers,
      fire: (event: string) => listeners.get(event)?.(),
      countInformed: () => picture.innerHTML.match(/class="knows"/g)?.length,
    }
  }

  test('counts a node that was missed, and escapes names', () => {
    const { picture } = openPlayer()
    expect(picture.innerHTML.match(/\d of \d/g)).toEqual(['4 of 4', '3 of 4', '2 of 3'])
    expect(picture.innerHTML).toContain('&#60;slow&#62; &#38; lossy')
  })

  test('plays from the start, pauses, resumes and stops at the end', () => {
    const { slider, timers, fire, countInformed } = openPlayer()
    fire('click')
    expect(countInformed()).toBe(2)
    for (const tick of timers) tick()
    fire('click')
    expect([slider.value, timers.size]).toEqual(['1', 0])
    fire('click')
    for (let frame = 1; frame < Number(slider.max); frame++) for (const tick of timers) tick()
    expect([countInformed(), timers.size]).toEqual([7, 0])
  })

  test('pauses at the time that the slider selects', () => {
    const { slider, timers, fire, countInformed } = openPlayer()
    fire('click')
    slider.value = String(listFrameTimes([fast, incomplete]).indexOf(3))
    fire('input')
    expect([countInformed(), timers.size]).toEqual([5, 0])
  })
})
