/**
 * A page can end its worker at any time, but a worker that runs out of memory takes the page with it. So
 * what fills the memory within seconds is counted: turns of the reader's loops, and events that wait.
 */
import { EventHeap } from '../../../simulations/heap.js'

/** Turns while the simulated clock stands still, and events in the simulator's queue. */
const MOST = 1_000_000

const ENDLESS =
  'A loop of yours has turned a million times in all, so the run was stopped. What would make it end? If it does end, the command above runs it in a terminal.'
const FLOOD =
  'A million messages and timers are waiting, so the run was stopped. Does each message cause more than one?'

let turns = 0
let tell: (why: string) => void

/** Tells first: the checks of a chapter catch what is thrown, and go on. */
function giveUp(why: string): never {
  tell(why)
  throw new Error(why)
}

/** Watches the queue of the simulator from now on. */
export function bound(stop: (why: string) => void): void {
  tell = stop
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its heap
  const { pop } = EventHeap.prototype
  EventHeap.prototype.pop = function () {
    turns = 0
    if (this.size > MOST) giveUp(FLOOD)
    return pop.call(this) as unknown
  }
}

export function turn(): void {
  if (++turns > MOST) giveUp(ENDLESS)
}

/** The lines with a call of `$turn` in each loop. */
export function counted(lines: string): string {
  const words =
    lines.match(/\/\/.*|\/\*[^]*?\*\/|(['"`])(?:\\.|(?!\1).)*\1|\.?[\w$]+|\s+|[^]/g) ?? []
  /** The word before each bracket that is open. */
  const open: string[] = []
  let last = ''
  let text = ''
  for (const word of words) {
    text += word
    if (word === '(') open.push(last)
    if (word === '(' && last === 'while') text += '$turn(), '
    // Whatever the body is, a block or one statement, it may follow an `else`.
    if (word === ')' && open.pop() === 'for') text += ' if ($turn()); else '
    if (word.trim() !== '') last = word
  }
  return text
}
